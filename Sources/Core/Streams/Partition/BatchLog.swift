internal import MartletModel

/// A partition's in-memory batches, in offset order and possibly with gaps.
///
/// Batches are stored in chunks, so an append after a copy duplicates only the last chunk's
/// batches.
struct BatchLog: Sendable {
    /// The chunks; those before `firstChunk` are empty placeholders, and only the last grows.
    private(set) var chunks: [BatchChunk] = []
    private(set) var firstChunk = 0
    private(set) var byteCount = 0

    var isEmpty: Bool { firstChunk == chunks.count }

    var firstOffset: Offset? { isEmpty ? nil : chunks[firstChunk].firstOffset }

    /// `start` is before the batch if it ends a jump; no other batch has the offsets in between.
    mutating func append(_ batch: StoredBatch, from start: Offset) {
        byteCount += batch.byteCount
        if isEmpty || chunks[chunks.count - 1].isFull {
            chunks.append(BatchChunk([batch], from: start))
        } else {
            chunks[chunks.count - 1].append(batch)
        }
    }

    /// Closes the current chunk, so that all batches so far can be released regardless of later
    /// appends.
    mutating func endChunk() {
        if !isEmpty { chunks[chunks.count - 1].isEnded = true }
    }

    /// Drops whole chunks that end before `offset`, retaining about `kept` bytes unless that would
    /// hold over twice as many.
    mutating func forget(before offset: Offset, keeping kept: Int = 0) {
        // A copy that needs none of the batches does not have to copy thousands of chunks first.
        if kept == 0, let last = chunks.last, last.lastOffset < offset { self = BatchLog() }
        while !isEmpty, chunks[firstChunk].lastOffset < offset,
            byteCount - chunks[firstChunk].byteCount >= kept || byteCount > 2 * kept
        {
            byteCount -= chunks[firstChunk].byteCount
            chunks[firstChunk] = .forgotten
            firstChunk += 1
        }
        guard firstChunk >= StreamLimits.chunksForgottenMin, firstChunk * 2 >= chunks.count else {
            return
        }
        chunks.removeFirst(firstChunk)
        firstChunk = 0
    }

    /// Drops all batches that end before `offset`, splitting a chunk if necessary.
    mutating func cut(before offset: Offset) {
        forget(before: offset)
        guard !isEmpty, let first = chunks[firstChunk].batches.first, first.lastOffset < offset
        else { return }
        let chunk = chunks[firstChunk]
        let index = chunk.index(of: offset)
        let start = chunk.batches[index - 1].lastOffset.next
        var rest = BatchChunk(chunk.batches[index...], from: start)
        rest.isEnded = chunk.isEnded
        byteCount -= chunk.byteCount - rest.byteCount
        chunks[firstChunk] = rest
    }

    /// Returns the size of the in-memory batches from `offset` on, rounded up to whole chunks.
    func byteCount(from offset: Offset) -> Int {
        chunks[place(of: offset).chunk...].reduce(0) { $0 + $1.byteCount }
    }

    /// Locates the first batch that ends at or after `offset`.
    func place(of offset: Offset) -> BatchIndex {
        var low = firstChunk
        var high = chunks.count
        while low < high {
            let middle = (low + high) / 2
            if chunks[middle].lastOffset < offset { low = middle + 1 } else { high = middle }
        }
        guard low < chunks.count else { return BatchIndex(chunk: low, index: 0) }
        return BatchIndex(chunk: low, index: chunks[low].index(of: offset))
    }

    /// Returns the batch at `place` and advances it; nil at the end.
    func batch(at place: inout BatchIndex) -> StoredBatch? {
        guard place.chunk < chunks.count else { return nil }
        let batches = chunks[place.chunk].batches
        let batch = batches[place.index]
        place.index += 1
        if place.index == batches.count { place = BatchIndex(chunk: place.chunk + 1, index: 0) }
        return batch
    }
}

/// An index into a `BatchLog`, valid until the log changes.
struct BatchIndex: Sendable, Equatable {
    var chunk: Int
    var index: Int
}

/// A run of consecutive batches, the unit of copying and release.
struct BatchChunk: Sendable {
    private(set) var batches: [StoredBatch]
    private(set) var byteCount: Int
    private(set) var maxTimestamp: Int64

    /// The first offset that is read from this chunk.
    private(set) var firstOffset = Offset.zero
    private(set) var lastOffset: Offset
    private(set) var hasUndatedBatches = false

    /// Whether the chunk is closed regardless of its size.
    var isEnded = false

    static let forgotten = BatchChunk()

    private init() {
        batches = []
        byteCount = 0
        maxTimestamp = .min
        lastOffset = Offset(-1)
    }

    init(_ batches: ArraySlice<StoredBatch>, from start: Offset) {
        self.init()
        firstOffset = start
        for batch in batches { append(batch) }
    }

    var isFull: Bool {
        isEnded || batches.count >= StreamLimits.batchesPerChunkMax
            || byteCount >= StreamLimits.chunkBytesWanted
    }

    mutating func append(_ batch: StoredBatch) {
        batches.append(batch)
        byteCount += batch.byteCount
        maxTimestamp = max(maxTimestamp, batch.knownTimestamp)
        if batch.isUndated { hasUndatedBatches = true }
        lastOffset = batch.lastOffset
    }

    /// Returns the index of the first batch that ends at or after `offset`, which must exist.
    func index(of offset: Offset) -> Int {
        precondition(!batches.isEmpty, "searching a released chunk")
        var low = 0
        var high = batches.count - 1
        while low < high {
            let middle = (low + high) / 2
            if batches[middle].lastOffset < offset { low = middle + 1 } else { high = middle }
        }
        return low
    }
}
