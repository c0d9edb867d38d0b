public import MartletHost

extension DataDirectory {
    /// Whether the file system is known to free a hole's space at once: ext4, XFS or tmpfs (statfs(2)).
    ///
    /// Btrfs keeps a whole extent as long as any part of it is in use.
    public func holesFreeSpace() throws(FileError) -> Bool {
        [0xEF53, 0x5846_5342, 0x0102_1994].contains(try Self.fileSystem.fileSystemType(at: path))
    }
}
