internal import Glibc
internal import MartletCPosix

/// The exclusive right to replace a data directory's keyring.
///
/// It is independent of the node's own lock, because a node reads the keyring only when it starts.
public final class KeyringLock: Sendable {
    private let path: String
    private let descriptor: Int32

    public init(in path: String) throws(DataDirectoryError) {
        let descriptor = martlet_open(path, O_RDONLY | O_DIRECTORY, 0)
        guard descriptor >= 0 else { throw .inaccessible(path, PathProblem(at: path, code: errno)) }
        guard flock(descriptor, LOCK_EX | LOCK_NB) == 0 else {
            let code = errno
            close(descriptor)
            throw code == EWOULDBLOCK
                ? .locked(DirectoryKeys.keyringPath(in: path))
                : .inaccessible(path, PathProblem(at: path, code: code))
        }
        self.path = path
        self.descriptor = descriptor
    }

    deinit { close(descriptor) }

    /// The keyring's owner if that is another user, who could not read a replacement.
    public var otherOwner: UInt32? {
        var status = stat()
        guard stat(DirectoryKeys.keyringPath(in: path), &status) == 0 else { return nil }
        return status.st_uid == geteuid() ? nil : status.st_uid
    }

    /// Replaces the keyring atomically, and waits for the disk.
    public func replace(with keyring: String) throws(DataDirectoryError) {
        try DirectoryKeys.write(keyring: keyring, in: path)
    }
}
