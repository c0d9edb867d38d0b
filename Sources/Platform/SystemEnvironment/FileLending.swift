internal import MartletEnvironment
internal import MartletHost

/// Keeps holes out of the bytes that are being sent with sendfile(2) (docs/design/streams.md).
///
/// A shared lock protects them until they are in the socket. The socket then refers to the cached pages,
/// in which a hole would zero them. The kernel does not evict such pages, so evicted ones are safe.
enum FileLending {
    /// The magic numbers of ext4 and XFS (statfs(2)); tmpfs, for one, evicts nothing.
    private static let fileSystems = [0xEF53, 0x5846_5342]

    /// See `Disk.lend`; the loan ends when `file` and its duplicates are closed.
    static func begin(on file: OpenFile) throws(FileError) -> Bool {
        guard try isSupported(on: file) else { return false }
        return try file.lockShared()
    }

    /// See `Disk.recall`.
    static func recall(_ file: OpenFile, ranges: [Range<Int>]) throws(FileError) -> FileUse {
        guard try isSupported(on: file) else { return .unused }
        guard try file.lock(waits: false) else { return .lent }
        guard try file.isCached(anyOf: ranges) else { return .unused }
        // A range can begin inside a large folio, which is only evicted whole.
        try file.dropCache()
        return try file.isCached(anyOf: ranges) ? .pinned : .unused
    }

    private static func isSupported(on file: OpenFile) throws(FileError) -> Bool {
        guard OpenFile.canInspectCache else { return false }
        return fileSystems.contains(try file.fileSystemType())
    }
}
