internal import MartletCPosix
internal import MartletHost

/// Decides whether `syncfs` can replace an `fsync` of each file without hiding write errors.
///
/// Linux reports writeback errors from `syncfs` since 5.8, and errors of the file system's own commit
/// since 5.17. Stacked, FUSE and network file systems may not pass on the call or its errors.
enum SyncfsSupport {
    /// The magic numbers of ext4 and XFS (statfs(2)).
    private static let fileSystems = [0xEF53, 0x5846_5342]

    static func isReliable(on file: OpenFile) throws(FileError) -> Bool {
        var (major, minor): (Int32, Int32) = (0, 0)
        martlet_kernel_version(&major, &minor)
        return isReliable(kernel: (major, minor), fileSystem: try file.fileSystemType())
    }

    static func isReliable(kernel: (Int32, Int32), fileSystem: Int) -> Bool {
        kernel >= (5, 17) && fileSystems.contains(fileSystem)
    }
}
