public import MartletNodeSettings
internal import MartletStorage
internal import MartletSystemEnvironment

// A keyring file keeps the key files that wrapped it earlier, so that its node can still read what they
// wrapped elsewhere. Each is wrapped by the current key.
extension WrappingKey {
    /// The earlier keys that `file`, which this key wraps, remembers; oldest first.
    func formerKeys(in file: KeyringFile) async throws(CLIError) -> [LocalWrappingKey] {
        var keys: [LocalWrappingKey] = []
        for wrapped in file.formerKeys ?? [] {
            let secret: [UInt8]? =
                switch location {
                case .file(_, let key): key.unwrap(wrapped)
                case .vault(let vault):
                    try await vault.unwrap(wrapped, wrappedBy: file.wrappingKeyDescription)
                }
            if let key = secret.flatMap(LocalWrappingKey.init(secret:)) { keys.append(key) }
        }
        return keys
    }

    /// Makes `file`, which this key wraps, remember `old` and the former keys of its predecessor `oldFile`.
    public func remember(
        _ old: WrappingKey,
        of oldFile: KeyringFile,
        in file: inout KeyringFile
    ) async throws(CLIError) {
        var keys = try await old.formerKeys(in: oldFile)
        if case .file(_, let key) = old.location { keys.append(key) }
        var wrapped: [String] = []
        for former in keys.suffix(Keyring.keysMax) where former.fingerprint != file.wrappingKey {
            switch location {
            case .file(_, let key):
                wrapped.append(key.wrap(former.secret, random: SystemRandomSource()))
            case .vault(let vault): wrapped.append(try await vault.wrap(former.secret))
            }
        }
        file.formerKeys = wrapped.isEmpty ? nil : wrapped
    }
}
