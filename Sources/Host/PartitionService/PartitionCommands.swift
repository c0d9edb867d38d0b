public import MartletBytes
public import MartletReplication
internal import MartletStreams

extension CommandKind {
    /// A record batch, as its producer sent it.
    public static let append = CommandKind(64)

    /// Any other `PartitionCommand`.
    public static let changePartition = CommandKind(65)

    /// An `ImportCommand`.
    public static let importRecords = CommandKind(69)

    /// A `RemoteLogCommand`.
    public static let changeRemoteLog = CommandKind(66)

    /// A `ShareCommand`.
    public static let changeShare = CommandKind(67)
}

extension CommandHeader {
    /// The CRC-32C of a large `append` payload, derived from the batch's own checksum; otherwise nil.
    ///
    /// The front has verified that checksum before it proposed the batch.
    public static func knownChecksum(of payload: ByteSlice) -> UInt32? {
        guard payload.count >= PartitionLimits.knownChecksumBytesMin, kind(payload[0]) == .append
        else {
            return nil
        }
        let body = body(of: payload)
        var checksum = CRC32C()
        checksum.add(payload[0..<payload.count - body.count])
        checksum.add(checkedBatch: body)
        return checksum.value
    }
}
