internal import MartletNodeRuntime
public import MartletNodeSettings
public import MartletStorage
public import MartletSystemEnvironment

/// A data directory's keyring in the clear, together with its wrapped form.
public struct UnlockedKeys: Sendable {
    public let keyring: Keyring
    public let file: KeyringFile

    public init(keyring: Keyring, file: KeyringFile) {
        self.keyring = keyring
        self.file = file
    }

    /// Unlocks the keys of a used directory, or creates keys for a new one; nil without encryption.
    ///
    /// Nothing is written. `DataDirectory.open` stores new keys, and rejects an encrypted directory
    /// for which there are none.
    static func forNode(_ node: NodeConfiguration) async throws(CLIError) -> UnlockedKeys? {
        guard let source = node.wrappingKey else { return nil }
        let key = try WrappingKey(source, dataDirectory: node.dataDirectory)
        guard let used = try recordedKey(in: node.dataDirectory) else {
            return try await create(wrappedBy: key)
        }
        return try await unlock(node.dataDirectory, requiring: used, with: key)
    }

    public static func create(wrappedBy key: WrappingKey) async throws(CLIError) -> UnlockedKeys {
        let keyring = Keyring(random: SystemRandomSource())
        return UnlockedKeys(keyring: keyring, file: try await key.wrap(keyring, listed: []))
    }

    /// `used` is the data key that `node.json` records.
    public static func unlock(
        _ directory: String,
        requiring used: String,
        with key: WrappingKey
    ) async throws(CLIError) -> UnlockedKeys {
        let file = try KeyringFile.read(in: directory)
        let keyring = try await key.unwrap(file, of: directory)
        guard keyring.ids.contains(used) else {
            throw DataDirectoryError.dataKeyMissing(directory, id: used).complaint
        }
        return UnlockedKeys(keyring: keyring, file: file)
    }

    /// Returns nil if no node has used the directory, and throws if it is not encrypted.
    public static func recordedKey(in directory: String) throws(CLIError) -> String? {
        do throws(DataDirectoryError) {
            return try DirectoryKeys.recordedKey(in: directory)
        } catch {
            throw error.complaint
        }
    }

    public var cipher: DataCipher { DataCipher(keyring, random: SystemRandomSource()) }

    public var directoryKeys: DirectoryKeys {
        DirectoryKeys(active: keyring.activeID, known: keyring.ids, keyring: file.text)
    }

    var logRecord: LogRecord {
        LogRecord(
            .info,
            "the data directory is encrypted",
            [.text("data_key", keyring.activeID), .text("wrapped_by", file.wrappingKeyDescription)]
        )
    }
}
