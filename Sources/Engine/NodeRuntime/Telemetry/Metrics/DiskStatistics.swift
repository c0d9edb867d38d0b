internal import MartletHost

/// The file system that a path is on.
public struct DiskStatistics: Sendable, Equatable {
    public let totalBytes: UInt64

    /// Without what only the superuser may fill.
    public let usableBytes: UInt64

    /// Nil if the size is unknown, which reports show as such.
    ///
    /// Takes as long as the file system does, which may be long.
    public init?(of path: String) {
        guard let space = try? FileSystem.space(at: path) else { return nil }
        totalBytes = UInt64(space.totalBytes)
        usableBytes = UInt64(space.availableBytes)
    }
}
