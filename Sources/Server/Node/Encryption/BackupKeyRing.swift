internal import MartletBackup
internal import MartletNodeSettings
internal import MartletStorage

/// Opens a backup with the node's wrapping key, a key that its keyring remembers, or an old key file.
struct BackupKeyRing: KeyUnwrapper {
    let current: WrappingKeySource?
    let oldKeyFiles: [String]
    let dataDirectory: String

    /// If no key fits, it throws the error of the first.
    func unwrap(_ key: WrappedKey, of backup: String) async throws -> [UInt8] {
        var failure: (any Error)?
        for source in [current].compactMap(\.self) + oldKeyFiles.map(WrappingKeySource.file) {
            do {
                return try await BackupKeyWrapper(source).unwrap(key, of: backup)
            } catch {
                failure = failure ?? error
            }
        }
        for former in (try? await formerKeys()) ?? [] {
            if let secret = former.unwrap(key.wrapped) { return secret }
        }
        guard let failure else { preconditionFailure("a key ring has at least one key") }
        throw failure
    }

    private func formerKeys() async throws -> [LocalWrappingKey] {
        guard let current else { return [] }
        return try await WrappingKey(current, dataDirectory: nil).formerKeys(
            in: KeyringFile.read(in: dataDirectory)
        )
    }
}
