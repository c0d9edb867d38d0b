internal import MartletKeyspace
internal import MartletModel

/// The identity of a forwarded batch that may write, by which it takes effect once however often it is sent.
///
/// A sender has one batch at a time in each of its slots (as in NFS 4.1, RFC 8881, section 2.10.6). The round that
/// executes a batch overwrites the slot's *receipt* row with the batch's number and result.
public struct Delivery: Sendable, Equatable {
    /// Receipts stay for at least this long, and a batch is sent again for half of it.
    public static let retentionNanoseconds: UInt64 = 30_000_000_000

    /// The result of a repeated batch whose keys have moved, and that has never run here and never will.
    public static let neverExecuted = BatchResult.replies(lengths: [], bytes: .empty)

    /// With the rest of its round, a receipt fits a log entry.
    private static let resultBytesMax = 20 << 20

    /// Random for each shard and start.
    private let sender: UInt64
    private let slot: UInt64

    /// Greater than that of the slot's earlier batches.
    private let number: UInt64

    /// Such a batch leaves a receipt even if it changes nothing, so that its original cannot run after it.
    public var isRepeated = false

    public init(sender: UInt64, slot: Int, number: UInt64) {
        (self.sender, self.slot, self.number) = (sender, UInt64(slot), number)
    }

    init(from reader: inout ByteReader) throws(DecodeError) {
        (sender, slot, number) = try (reader.integer(), reader.varint(), reader.varint())
        isRepeated = try reader.byte() != 0
    }

    func write(to writer: inout ByteWriter) {
        writer.integer(sender)
        writer.varints(slot, number)
        writer.byte(isRepeated ? 1 : 0)
    }

    /// Nil if the batch has yet to run; `unknown` if its result was too large, or its sender has moved on.
    func recordedResult(in rows: RowSet) -> BatchResult? {
        guard let row = rows[key] else { return nil }
        var reader = ByteReader(rows.value(of: row))
        guard let last = try? reader.varint(), last >= number else { return nil }
        return last == number ? (try? BatchResult(from: &reader)) ?? .unknown : .unknown
    }

    func record(_ result: BatchResult, in rows: RowSet) {
        func receipt(of result: BatchResult) -> ByteSlice {
            var writer = ByteWriter(capacity: 128)
            writer.varint(number)
            result.write(to: &writer)
            return writer.slice
        }
        let whole = receipt(of: result)
        rows.setUnchecked(
            key,
            to: whole.count > Self.resultBytesMax ? receipt(of: .unknown) : whole
        )
    }

    private var key: ByteSlice {
        var writer = ByteWriter(capacity: 24)
        writer.byte(RowTag.receipt.rawValue)
        writer.integer(sender)
        writer.varint(slot)
        return writer.slice
    }
}
