public import MartletModel

/// The replicated list of a partition's segments in the object store (KIP-405).
///
/// The segments cover the log from its start to ``endOffset`` without overlap. Every command that
/// adds a segment ends the current generation, so an upload of an earlier generation that is not
/// listed never will be. Any replica can therefore tell garbage from its own state, however stale.
public struct RemoteLog: Sendable, Equatable {
    /// The most segments of one partition: 6 TiB at the largest segment size.
    public static let segmentsMax = 100_000

    /// Sorted by offset.
    public internal(set) var segments: [RemoteSegment] = []

    /// Only rises; zero until the partition first prepares to use the store.
    public internal(set) var generation: UInt64 = 0

    /// Replicas keep no records before this offset, which is between two batches.
    var localStart = Offset.zero

    /// How far the segments have been compacted, and when.
    var compactions = CompactionHistory()

    /// The offset after the last uploaded record; nil if there is no segment.
    public var endOffset: Offset? { segments.last?.endOffset }

    /// The offset up to which the segments have been compacted.
    public var compactedEnd: Offset { compactions.compaction.end }

    /// The segments that end after `offset`.
    public func segments(from offset: Offset) -> ArraySlice<RemoteSegment> {
        var (low, high) = (0, segments.count)
        while low < high {
            let middle = (low + high) / 2
            if segments[middle].endOffset <= offset { low = middle + 1 } else { high = middle }
        }
        return segments[low...]
    }

    /// Those of `uploads` that are not referenced and never will be.
    public func garbage(among uploads: Set<RemoteSegment.ID>) -> Set<RemoteSegment.ID> {
        var garbage = uploads.filter { $0.generation < generation }
        for segment in segments where !garbage.isEmpty { garbage.remove(segment.id) }
        return garbage
    }

    mutating func forget(before offset: Offset) {
        let count = segments(from: offset).startIndex
        if count > 0 { segments.removeFirst(count) }
    }
}

// Snapshot chunks: one for the state, and any number for the segments.
extension RemoteLog {
    func encodeState(into writer: inout ByteWriter) {
        writer.integer(generation)
        writer.integer(localStart.number)
        PartitionCodec.encode(compactions, into: &writer)
    }

    mutating func decodeState(from reader: inout ByteReader, logEnd: Offset) throws(DecodeError) {
        guard generation == 0 else { throw .malformed("duplicate remote log") }
        generation = try reader.integer()
        localStart = Offset(try reader.integer())
        compactions = try PartitionCodec.compactions(from: &reader)
        guard generation > 0, (.zero...logEnd).contains(localStart), compactedEnd <= localStart
        else { throw .malformed("invalid local start offset \(localStart)") }
    }

    mutating func decodeSegment(from reader: inout ByteReader, logEnd: Offset) throws(DecodeError) {
        let segment = try RemoteSegment(&reader)
        guard segments.count < Self.segmentsMax else {
            throw .tooLarge("more than \(Self.segmentsMax) remote segments")
        }
        guard segment.baseOffset >= endOffset ?? .zero, segment.endOffset <= logEnd,
            segment.id.generation < generation
        else { throw .malformed("remote segments out of order") }
        segments.append(segment)
    }
}
