#if canImport(Glibc)
internal import Glibc
#else
internal import Darwin
#endif

/// What stat(2) says about a file.
///
/// Two values differ if the file was written, replaced or given other permissions in between.
public struct FileStatus: Sendable, Equatable {
    public enum Kind: Sendable {
        case regular
        case directory

        /// A pipe, socket or device, or a symbolic link that was not followed.
        case other
    }

    public let kind: Kind
    public let byteCount: Int
    public let device: UInt64
    public let inode: UInt64
    public let owner: UInt32
    public let group: UInt32
    public let permissions: UInt32
    let linkCount: Int

    /// When the contents were last written, in milliseconds since 1970.
    public let modifiedMilliseconds: Int64

    /// The exact times at which the contents and the metadata last changed.
    private let changeTimes: [Int]

    init(_ status: stat) {
        #if canImport(Glibc)
        let (modified, changed) = (status.st_mtim, status.st_ctim)
        #else
        let (modified, changed) = (status.st_mtimespec, status.st_ctimespec)
        #endif
        kind =
            switch status.st_mode & S_IFMT {
            case S_IFREG: .regular
            case S_IFDIR: .directory
            default: .other
            }
        byteCount = Int(status.st_size)
        device = UInt64(truncatingIfNeeded: status.st_dev)
        inode = UInt64(status.st_ino)
        linkCount = Int(status.st_nlink)
        owner = status.st_uid
        group = status.st_gid
        permissions = UInt32(status.st_mode & 0o7777)
        modifiedMilliseconds =
            Int64(modified.tv_sec) &* 1_000 &+ Int64(modified.tv_nsec / 1_000_000)
        changeTimes = [modified.tv_sec, modified.tv_nsec, changed.tv_sec, changed.tv_nsec]
    }
}

/// The size of a file system, from statvfs(3); some, such as ramfs, report a total of zero.
public struct FileSystemSpace: Sendable, Equatable {
    public let totalBytes: Int

    /// The free space, without the part that only the superuser may fill.
    public let availableBytes: Int

    init(_ status: statvfs) {
        let blockBytes = UInt128(status.f_frsize)
        totalBytes = Int(clamping: UInt128(status.f_blocks) * blockBytes)
        availableBytes = Int(clamping: UInt128(status.f_bavail) * blockBytes)
    }
}
