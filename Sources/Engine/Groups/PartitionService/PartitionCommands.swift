public import MartletModel
public import MartletStorage
public import MartletStreams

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

    /// An `ImportCommand` for which `hasHighOffsets` is true.
    public static let importHighRecords = CommandKind(70)

    /// A `ShareCommand` for which `hasHighOffsets` is true.
    public static let changeHighShare = CommandKind(68)

    /// An `ImportCommand` for which `isJump` is true.
    public static let importJump = CommandKind(119)

    /// A `ClockOffset`.
    public static let dateRecords = CommandKind(71)

    public var isRecordImport: Bool {
        self == .importRecords || self == .importHighRecords || self == .importJump
    }

    public var isShareChange: Bool { self == .changeShare || self == .changeHighShare }
}

extension ImportCommand {
    public var commandKind: CommandKind {
        isJump ? .importJump : hasHighOffsets ? .importHighRecords : .importRecords
    }
}

extension ShareCommand {
    public var commandKind: CommandKind { hasHighOffsets ? .changeHighShare : .changeShare }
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
