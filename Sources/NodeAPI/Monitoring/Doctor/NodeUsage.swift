internal import MartletFormats

/// How full a member is; whatever it has not reported is nil.
public struct NodeUsage: Codable, Sendable {
    /// The member's ID in hexadecimal.
    public let id: String
    public let name: String

    /// Of the data directory's file system, which other programs may use too.
    public let diskTotalBytes: UInt64?
    public let diskUsedBytes: UInt64?
    public let diskFreeBytes: UInt64?

    /// The free space that topics may not use.
    public let diskReserveBytes: UInt64?

    /// The memory that its keyspaces take, and may take.
    public let keyBytes: UInt64?
    public let keyLimitBytes: UInt64?
    public let memoryBytes: UInt64?

    /// Why there is no report.
    public let error: String?

    /// Reads the section `host` of an answer.
    public init(_ answer: MemberAnswer) {
        let host = answer.report?.host
        let disk = host?.disk
        (id, name) = (String(answer.id, radix: 16), answer.name)
        (diskTotalBytes, diskFreeBytes) = (disk?.totalBytes, disk?.freeBytes)
        diskUsedBytes = disk.map { $0.totalBytes - min($0.totalBytes, $0.freeBytes) }
        diskReserveBytes = disk?.reserveBytes
        (keyBytes, keyLimitBytes) = (host?.keyMemory?.usedBytes, host?.keyMemory?.limitBytes)
        memoryBytes = host?.memoryBytes
        error = answer.report == nil ? answer.error : nil
    }
}
