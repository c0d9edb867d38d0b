internal import MartletModel
internal import MartletStorage
internal import MartletStreams

/// Turns batches into the objects of one remote segment, holding at most one part of them.
struct SegmentBuilder: Sendable {
    /// An object that is ready to be written.
    struct Object: Sendable {
        /// Nil for the index.
        let part: Int?
        let bytes: ByteSlice
    }

    /// Complete only after ``finish(now:)``.
    private(set) var segment: RemoteSegment
    private var index = RemoteIndex()
    private let blockBytes: Int
    private let partBytes: Int
    private var pending: [StoredBatch] = []
    private var pendingBytes = 0
    private var hasUndatedBatches = false

    /// The aborted transactions so far, by the offset of their marker.
    private var aborted: [Offset: AbortedTransaction] = [:]

    init(id: RemoteSegment.ID, encryptionKey: ByteSlice?, blockBytes: Int, partBytes: Int) {
        segment = RemoteSegment(id: id, baseOffset: .zero, encryptionKey: encryptionKey)
        self.blockBytes = blockBytes
        self.partBytes = partBytes
    }

    var isEmpty: Bool { segment.byteCount == 0 }

    mutating func add(aborted transactions: [AbortedTransaction]) {
        for transaction in transactions { aborted[transaction.lastOffset] = transaction }
    }

    /// Adds batches after the earlier ones, and returns the parts that became full.
    mutating func add(_ batches: [StoredBatch]) -> [Object] {
        var objects: [Object] = []
        for stored in batches {
            precondition(stored.baseOffset >= segment.endOffset, "a batch is uploaded twice")
            let batch = stored.resolvingMaxTimestamp()
            if !pending.isEmpty, pendingBytes + batch.byteCount > partBytes {
                objects.append(sealPart())
            }
            if isEmpty { segment.baseOffset = batch.baseOffset }
            segment.endOffset = batch.lastOffset.next
            segment.byteCount += batch.byteCount
            segment.maxTimestamp = max(segment.maxTimestamp, batch.maxTimestamp)
            if batch.isUndated { hasUndatedBatches = true }
            pending.append(batch)
            pendingBytes += batch.byteCount
        }
        return objects
    }

    /// Returns the last part and the index; `now` is a time by which all batches had arrived.
    mutating func finish(now: Int64) -> [Object] {
        precondition(!pending.isEmpty, "a remote segment is never empty")
        let part = sealPart()
        precondition(
            index.blocks.last?.endOffset == segment.endOffset,
            "the index must reach the segment's end, or readers reject it"
        )
        index.aborted = aborted.sorted { $0.key < $1.key }.map(\.value)
        let bytes = SegmentCipher(segment).seal(index.encoded, block: nil)
        segment.indexChecksum = CRC32C.of(bytes)
        segment.retentionTimestamp = max(segment.maxTimestamp, hasUndatedBatches ? now : -1)
        return [part, Object(part: nil, bytes: bytes)]
    }

    private mutating func sealPart() -> Object {
        let part = index.partCount
        var object = ByteWriter(capacity: pendingBytes + 1_024)
        var rest = pending[...]
        while !rest.isEmpty {
            var size = 0
            let batches = rest.prefix { batch in
                defer { size += batch.byteCount }
                return size == 0 || size + batch.byteCount <= blockBytes
            }
            append(block: batches, to: &object, part: part)
            rest = rest.dropFirst(batches.count)
        }
        (pending, pendingBytes) = ([], 0)
        return Object(part: part, bytes: object.slice)
    }

    private mutating func append(
        block batches: ArraySlice<StoredBatch>,
        to object: inout ByteWriter,
        part: Int
    ) {
        let start = object.count
        if segment.encryptionKey == nil {
            Self.write(batches, into: &object)
        } else {
            var plain = ByteWriter(capacity: batches.reduce(0) { $0 + $1.byteCount })
            Self.write(batches, into: &plain)
            object.slice(SegmentCipher(segment).seal(plain.slice, block: index.blocks.count))
        }
        index.blocks.append(
            RemoteIndex.Block(
                endOffset: batches[batches.endIndex - 1].lastOffset.next,
                maxTimestamp: batches.reduce(-1) { max($0, $1.maxTimestamp) },
                part: part,
                range: start..<object.count,
                checksum: CRC32C.of(object.slice[start..<object.count])
            )
        )
    }

    private static func write(_ batches: ArraySlice<StoredBatch>, into writer: inout ByteWriter) {
        for batch in batches {
            batch.encodeStamp(into: &writer)
            writer.slice(batch.unstamped)
        }
    }
}
