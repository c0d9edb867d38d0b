public import MartletBackup
public import MartletNodeSettings
internal import MartletStorage
internal import MartletSystemEnvironment

/// Wraps a backup's data key as a data directory's is, so the key file or Vault key alone opens it.
public struct BackupKeyWrapper: KeyWrapper {
    private let key: WrappingKey

    public init(_ source: WrappingKeySource) throws(CLIError) {
        key = try WrappingKey(source, dataDirectory: nil)
    }

    public func makeSecret() -> [UInt8] { Keyring(random: SystemRandomSource()).encoded }

    public func wrap(_ secret: [UInt8]) async throws -> WrappedKey {
        guard let keyring = Keyring(decoding: secret) else {
            preconditionFailure("every secret is an encoded keyring")
        }
        let file = try await key.wrap(keyring, listed: [])
        return WrappedKey(
            wrapper: file.wrapper.rawValue,
            wrappingKey: file.wrappingKey,
            wrapped: file.wrapped
        )
    }

    public func unwrap(_ wrapped: WrappedKey, of backup: String) async throws -> [UInt8] {
        let file = KeyringFile(
            wrapper: KeyringFile.Wrapper(rawValue: wrapped.wrapper) ?? .keyFile,
            wrappingKey: wrapped.wrappingKey,
            dataKeys: [],
            wrapped: wrapped.wrapped
        )
        do throws(CLIError) {
            return try await key.unwrap(file, of: "backup \(backup)").encoded
        } catch {
            if case .vault = key.location, file.wrapper == .vault {
                throw error
            }
            throw CLIError(
                failure: "this is the wrong key for backup \(backup)",
                cause: "its data key is wrapped by \(file.wrappingKeyDescription)",
                fix:
                    "use that key, which a node also takes as --backup-old-key-file, or change the "
                    + "backup's key with 'martlet backup rewrap'"
            )
        }
    }
}
