#if canImport(Glibc)
import Glibc
#endif

/// The file system that a path is on.
public struct DiskStatistics: Sendable, Equatable {
    public let totalBytes: UInt64

    /// Without what only the superuser may fill.
    public let usableBytes: UInt64

    /// Nil if there is no such path.
    ///
    /// Takes as long as the file system does, which may be long.
    public init?(of path: String) {
        var statistics = statvfs()
        guard statvfs(path, &statistics) == 0 else { return nil }
        totalBytes = UInt64(statistics.f_blocks) * UInt64(statistics.f_frsize)
        usableBytes = UInt64(statistics.f_bavail) * UInt64(statistics.f_frsize)
    }
}
