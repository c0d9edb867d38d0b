public import MartletModel

/// The group times that a shard's replicas have reached in their sleep; one block of the file that keeps them.
///
///     block    length of body: UInt32 · CRC-32C of body: UInt32 · body
///     body     format: UInt8 · elapsed milliseconds: varint · records
///     record   group, index, term, time: varint · is running: UInt8
public struct SleepReport: Sendable, Equatable {
    public struct Record: Sendable, Equatable {
        public var group: GroupID

        /// The last entry before the sleep; any later command voids the record.
        public var index: LogIndex
        public var term: Term
        public var time: GroupTime

        /// Whether the replica still sleeps, so that later blocks advance `time` without repeating it.
        public var isRunning: Bool
    }

    private static let format: UInt8 = 1

    /// The shard's running time.
    public var elapsedMilliseconds: Int64
    public var records: [Record]

    /// Whether it has all replicas and starts a new file, rather than only the changes.
    public var isComplete: Bool

    public var encoded: ByteSlice {
        var body = ByteWriter()
        body.byte(Self.format)
        body.varint(UInt64(elapsedMilliseconds))
        for record in records {
            body.varint(record.group.number)
            record.encodeSleep(into: &body)
        }
        var block = ByteWriter()
        block.integer(UInt32(body.count))
        block.integer(CRC32C.of(body.slice))
        block.slice(body.slice)
        return block.slice
    }

    /// Returns each group's time at the end of a file, stopped there and sorted by group.
    ///
    /// The file ends at its first invalid block, which can only make leases expire later.
    public static func replay(_ file: ByteSlice) -> [Record] {
        var reader = ByteReader(file)
        var latest: [GroupID: (record: Record, at: Int64)] = [:]
        var end: Int64 = 0
        while let block = try? decode(&reader), block.elapsedMilliseconds >= end {
            end = block.elapsedMilliseconds
            for record in block.records { latest[record.group] = (record, end) }
        }
        return latest.keys.sorted().compactMap { group in
            guard var (record, at) = latest[group] else { return nil }
            if !record.isRunning { at = end }
            guard end - at <= ReplicationLimits.groupTimeMax - record.time.number else {
                return nil
            }
            // Both readings were rounded down, so their difference may be a millisecond too long.
            record.time = record.time + max(0, end - at - 1)
            record.isRunning = false
            return record
        }
    }

    private static func decode(_ reader: inout ByteReader) throws(DecodeError) -> SleepReport {
        let length: UInt32 = try reader.integer()
        let checksum: UInt32 = try reader.integer()
        let bytes = try reader.slice(Int(length))
        guard CRC32C.of(bytes) == checksum else { throw .malformed("invalid checksum") }
        var body = ByteReader(bytes)
        guard try body.byte() == format else { throw .malformed("unknown format") }
        let elapsed = try milliseconds(&body)
        var records: [Record] = []
        while !body.isAtEnd {
            let group = GroupID(try body.varint())
            records.append(try Record(of: group, decoding: &body))
        }
        return SleepReport(elapsedMilliseconds: elapsed, records: records, isComplete: false)
    }

    fileprivate static func milliseconds(_ reader: inout ByteReader) throws(DecodeError) -> Int64 {
        let number = try reader.varint()
        guard number <= ReplicationLimits.groupTimeMax else {
            throw .malformed("time \(number) is out of range")
        }
        return Int64(number)
    }
}

// The fields after the group, which the file and a peer note share.
extension SleepReport.Record {
    public init(of group: GroupID, decoding reader: inout ByteReader) throws(DecodeError) {
        self.group = group
        index = LogIndex(try reader.varint())
        term = Term(try reader.varint())
        time = GroupTime(try SleepReport.milliseconds(&reader))
        isRunning = try reader.byte() == 1
    }

    public func encodeSleep(into writer: inout ByteWriter) {
        writer.varints(index.number, term.number)
        writer.varint(UInt64(time.number))
        writer.byte(isRunning ? 1 : 0)
    }
}
