internal import MartletClientCore
internal import MartletCompression
internal import MartletModel
internal import Synchronization

/// The records that the application is working through, and how far it has come.
///
/// Progress and interruption are atomics, so returning a record takes no lock.
final class DecodedFetch: Sendable {
    /// Consecutive records of one partition.
    private struct Segment {
        var indices: Range<Int>

        /// The offset after the segment, which is also after its trailing transaction markers.
        var end: PartitionOffset
    }

    /// Decoding stops after the batch that reaches this size, however well the batches compress.
    private static let decompressedBytesMax = 4 << 20

    let records: [ConsumerRecord]
    private let segments: [Segment]

    /// How many records the application has finished with.
    let processedCount = Atomic(0)

    /// How many records it has been given.
    let returnedCount = Atomic(0)

    /// Set when the remaining records must not be returned without consulting the consumer's state.
    let isInterrupted = Atomic(false)

    /// Decodes whole batches from the start of `fetches`, until it has `recordCount` records.
    init(_ fetches: [CompletedFetch], recordCount: Int) throws(KafkaClientError) {
        var records: [ConsumerRecord] = []
        var segments: [Segment] = []
        var byteCount = 0
        var isFull = false
        for fetch in fetches where !isFull {
            var decoded: [Record] = []
            var end = fetch.start
            end.offset = fetch.nextOffset
            for batch in fetch.batches {
                let base = batch.header.baseOffset.number
                guard !isFull, base < fetch.nextOffset else {
                    end.offset = min(base, fetch.nextOffset)
                    break
                }
                if decoded.isEmpty {
                    decoded.reserveCapacity(min(Int(batch.header.recordCount), batch.bytes.count))
                }
                byteCount += try batch.decodeRecords(
                    at: fetch.start.offset..<fetch.nextOffset,
                    into: &decoded,
                    codecs: .system
                )
                isFull =
                    records.count + decoded.count >= recordCount
                    || byteCount >= Self.decompressedBytesMax
            }
            let storage = ConsumerRecord.Storage(partition: end.partition, records: decoded)
            let first = records.count
            records += decoded.indices.lazy.map { ConsumerRecord(storage: storage, index: $0) }
            segments.append(Segment(indices: first..<records.count, end: end))
        }
        self.records = records
        self.segments = segments
    }

    /// Where each partition continues after the first `count` records, in ascending order.
    ///
    /// Partitions that have no part in the records from `first` on are left out.
    func offsets(after count: Int, from first: Int = 0) -> [PartitionOffset] {
        segments.compactMap { segment in
            let indices = segment.indices
            guard indices.upperBound > first || indices.lowerBound >= first else { return nil }
            if indices.upperBound <= count { return segment.end }
            guard indices.lowerBound < count else { return nil }
            var next = segment.end
            next.offset = records[count].offset
            return next
        }
    }
}
