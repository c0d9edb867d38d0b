public import MartletModel
public import MartletStorage
internal import MartletStreams

/// A peer note with which replicas of a partition exchange damaged records.
///
///     kind · group, request ID: UInt64 · type: UInt8 · then, with offsets as Int64:
///     0 request  start, end
///     1 copy     start, end · compaction end, tombstones end · last stable offset ·
///                count: UInt32, base offsets of aborted batches · stamped batches
///     2 absent   end
///     3 unknown
public struct CopyMessage: Sendable, Equatable {
    public enum Body: Sendable, Equatable {
        case request(Range<Offset>)
        case answer(CopyAnswer)
    }

    public let group: GroupID
    public let id: UInt64
    public let body: Body

    public init(group: GroupID, id: UInt64, _ body: Body) {
        self.group = group
        self.id = id
        self.body = body
    }

    public var encoded: ByteSlice {
        var writer = GroupMessage.recordCopy.writer(for: group)
        writer.integer(id)
        func write(_ type: UInt8, _ offsets: Offset...) {
            writer.byte(type)
            for offset in offsets { writer.integer(offset.number) }
        }
        switch body {
        case .request(let range): write(0, range.lowerBound, range.upperBound)
        case .answer(.copy(let copy)):
            guard let compaction = copy.compaction, let outcomes = copy.outcomes else {
                preconditionFailure("a replica knows its compaction and its transactions")
            }
            let range = copy.offsets
            write(1, range.lowerBound, range.upperBound, compaction.end, compaction.tombstonesEnd)
            writer.integer(outcomes.stableEnd.number)
            writer.integer(UInt32(outcomes.aborted.count))
            for offset in outcomes.aborted { writer.integer(offset.number) }
            copy.writeBatches(to: &writer)
        case .answer(.absent(let end)): write(2, end)
        case .answer(.unknown): write(3)
        }
        return writer.slice
    }

    /// Decodes a note, and verifies the batches in it.
    public init(decoding note: ByteSlice) throws(DecodeError) {
        var reader = ByteReader(note)
        group = try GroupMessage.recordCopy.group(from: &reader)
        id = try reader.integer()
        switch try reader.byte() {
        case 0: body = .request(try Self.range(from: &reader))
        case 1:
            let offsets = try Self.range(from: &reader)
            let end = Offset(try reader.integer())
            let compaction = Compaction(end: end, tombstonesEnd: Offset(try reader.integer()))
            let stableEnd = Offset(try reader.integer())
            let count = try reader.integer(UInt32.self)
            var aborted: [Offset] = []
            for _ in 0..<count { aborted.append(Offset(try reader.integer())) }
            let bytes = try reader.slice(reader.remaining)
            guard var copy = RecordCopy(offsets: offsets, stamped: bytes, compaction: compaction)
            else { throw .malformed("invalid batches in a copy of records") }
            copy.outcomes = TransactionOutcomes(stableEnd: stableEnd, aborted: aborted)
            body = .answer(.copy(copy))
        case 2: body = .answer(.absent(until: Offset(try reader.integer())))
        case 3: body = .answer(.unknown)
        case let type: throw .malformed("unknown copy message \(type)")
        }
        guard reader.isAtEnd else { throw .malformed("trailing bytes after a copy message") }
    }

    private static func range(from reader: inout ByteReader) throws(DecodeError) -> Range<Offset> {
        let (start, end) = (Offset(try reader.integer()), Offset(try reader.integer()))
        guard start >= .zero, start < end else { throw .malformed("invalid range of offsets") }
        return start..<end
    }
}
