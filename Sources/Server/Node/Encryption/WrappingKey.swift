internal import FoundationEssentials
public import MartletNodeSettings
public import MartletStorage
internal import MartletSystemEnvironment

/// The key that wraps a data directory's keyring: in a file, or in Vault.
public struct WrappingKey: Sendable {
    enum Location {
        case file(path: String, LocalWrappingKey)
        case vault(VaultTransit)
    }

    let location: Location

    /// Reads the key file, or Vault's token and CA files; it does not contact Vault.
    public init(_ source: WrappingKeySource, dataDirectory: String?) throws(CLIError) {
        switch source {
        case .file(let path):
            location = .file(path: path, try Self.key(in: path))
            if let dataDirectory { try Self.check(path, isOutside: dataDirectory) }
        case .vault(let settings):
            location = .vault(try VaultTransit(settings))
        }
    }

    /// Wraps the keyring, and verifies that it can be unwrapped again.
    ///
    /// Keys that are not in `listed` are recorded as created now.
    public func wrap(
        _ keyring: Keyring,
        listed: [KeyringFile.DataKey]
    ) async throws(CLIError) -> KeyringFile {
        let now = Date().formatted(.iso8601)
        let dataKeys = keyring.ids.map { id in
            listed.first { $0.id == id } ?? KeyringFile.DataKey(id: id, created: now)
        }
        switch location {
        case .file(_, let key):
            return KeyringFile(
                wrapper: .keyFile,
                wrappingKey: key.fingerprint,
                dataKeys: dataKeys,
                wrapped: key.wrap(keyring.encoded, random: SystemRandomSource())
            )
        case .vault(let vault):
            return KeyringFile(
                wrapper: .vault,
                wrappingKey: vault.keyPath,
                dataKeys: dataKeys,
                wrapped: try await vault.wrap(keyring.encoded)
            )
        }
    }

    func unwrap(_ file: KeyringFile, of directory: String) async throws(CLIError) -> Keyring {
        let secret: [UInt8]?
        switch location {
        case .file(let path, let key):
            secret = key.unwrap(file.wrapped)
            if secret == nil, file.wrappingKey != key.fingerprint {
                throw Self.wrongKey(
                    "\(path), with fingerprint \(key.fingerprint),",
                    file,
                    directory
                )
            }
        case .vault(let vault):
            guard file.wrapper == .vault else {
                throw Self.wrongKey("Vault key \(vault.keyPath)", file, directory)
            }
            secret = try await vault.unwrap(file.wrapped, wrappedBy: file.wrappingKeyDescription)
        }
        guard let keyring = secret.flatMap(Keyring.init(decoding:)) else {
            throw KeyringFile.corrupt(in: directory)
        }
        return keyring
    }

    private static func wrongKey(
        _ given: String,
        _ file: KeyringFile,
        _ directory: String
    ) -> CLIError {
        CLIError(
            failure: "\(given) is the wrong key for \(directory)",
            cause: "the directory's data keys are wrapped by \(file.wrappingKeyDescription)",
            fix: "use that key; to change keys, see 'martlet encryption rewrap --help'"
        )
    }

    private static func key(in path: String) throws(CLIError) -> LocalWrappingKey {
        try TextFile.checkSecretPath(path)
        let bytes = try TextFile.bytes(path)
        if let key = LocalWrappingKey(text: TextFile.decode(bytes)) ?? LocalWrappingKey(raw: bytes)
        {
            return key
        }
        throw CLIError(
            failure: "\(path) is not an encryption key",
            cause: "expected 32 random bytes, as 64 hexadecimal digits, in base64 or in binary",
            fix: "check the path, or create a new key: openssl rand -hex -out NEW_FILE 32"
        )
    }

    private static func check(_ path: String, isOutside directory: String) throws(CLIError) {
        guard try TextFile.isPath(path, inside: directory) else { return }
        throw CLIError(
            failure: "the key file \(path) is inside the data directory",
            cause: "anyone with a copy of the directory could decrypt it",
            fix: "move the key file to another volume"
        )
    }
}
