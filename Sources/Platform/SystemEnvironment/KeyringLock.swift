internal import Glibc
internal import MartletHost

/// The exclusive right to replace a data directory's keyring.
///
/// It is independent of the node's own lock, because a node reads the keyring only when it starts.
public final class KeyringLock: Sendable {
    private let path: String
    private let directory: OpenFile

    /// The keyring's owner if that is another user, who could not read a replacement; nil for root.
    public let otherOwner: UInt32?

    public init(in path: String) throws(DataDirectoryError) {
        let keyring = DirectoryKeys.keyringPath(in: path)
        ServiceFiles.protect(path, ownedLike: keyring)
        let (directory, isLocked, owner) = try DataDirectory.checked(in: path) {
            () throws(FileError) -> (OpenFile, Bool, UInt32?) in
            let directory = try OpenFile(path, .directory)
            let isLocked = try directory.lock(waits: false)
            return (directory, isLocked, try FileSystem.status(of: keyring)?.owner)
        }
        guard isLocked else { throw .locked(keyring) }
        self.path = path
        self.directory = directory
        otherOwner = owner == geteuid() || geteuid() == 0 ? nil : owner
    }

    /// Replaces the keyring atomically, and waits for the disk.
    public func replace(with keyring: String) throws(DataDirectoryError) {
        try DirectoryKeys.write(keyring: keyring, in: path)
    }
}
