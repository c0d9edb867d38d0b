import MartletModel
import MartletStreams
import Testing

@testable import MartletNodeRuntime

/// A store that tests of pure components never call.
struct UnusedStore: RemoteStore {
    func submit(
        _ request: StoreRequest,
        completion: @escaping @Sendable (Result<StoreReply, TieringError>) -> Void
    ) {
        Issue.record("unexpected request \(request)")
    }
}

func segment(_ offsets: Range<Int64>, generation: UInt64, nonce: UInt64 = 0) -> RemoteSegment {
    var segment = RemoteSegment(
        id: RemoteSegment.ID(generation: generation, nonce: nonce),
        baseOffset: Offset(offsets.lowerBound)
    )
    segment.endOffset = Offset(offsets.upperBound)
    segment.byteCount = 100 * offsets.count
    segment.retentionTimestamp = offsets.upperBound
    return segment
}

extension Partition {
    /// A partition of `count` batches, each with one record whose timestamp is its offset.
    init(records count: Int) throws {
        self.init()
        for _ in 0..<count { try add(key: "key", value: "secret value") }
    }

    mutating func add(key: ByteSlice, value: ByteSlice?) throws {
        var builder = BatchBuilder()
        builder.add(key: key, value: value, timestamp: highWatermark.number)
        _ = try append(builder.batch, epoch: LeaderEpoch(1), at: .zero).get()
    }

    var batches: [StoredBatch] {
        (try? read(from: memoryStartOffset, bytesMax: .max, isolation: .readUncommitted))?.batches
            ?? []
    }

    /// Applies a command as decoded from the log; returns whether it was accepted.
    @discardableResult
    mutating func accepts(_ command: RemoteLogCommand, at time: Int64 = 0) -> Bool {
        #expect((try? RemoteLogCommand(decoding: command.encoded)) == command)
        return (try? apply(command, at: GroupTime(time)).get()) != nil
    }

    /// Commits an upload of the records up to `end`.
    @discardableResult
    mutating func upload(to end: Int64) -> Bool {
        let start = uploadStartOffset
        let uploaded = segment(start.number..<end, generation: remote.generation)
        return accepts(.append(uploaded, from: start, tombstonesEnd: compaction.tombstonesEnd))
    }

    /// The partition as restored from its snapshot.
    func reloaded() throws -> Partition {
        var (chunks, assembler) = (PartitionChunks(self), PartitionAssembler())
        while let chunk = chunks.next() { try assembler.receive(chunk) }
        return try assembler.finished()
    }
}

/// A remote segment with its objects.
struct BuiltSegment {
    let segment: RemoteSegment
    var parts: [ByteSlice]
    var storedIndex: ByteSlice

    init(_ batches: [StoredBatch], key: ByteSlice? = nil, generation: UInt64 = 0) {
        var builder = SegmentBuilder(
            id: RemoteSegment.ID(generation: generation, nonce: 7),
            encryptionKey: key,
            blockBytes: 200,
            partBytes: 400
        )
        var objects = builder.add(batches)
        builder.add(aborted: [
            AbortedTransaction(producerID: ProducerID(3), offsets: Offset(1)...Offset(2))
        ])
        objects += builder.finish(now: 5_000)
        segment = builder.segment
        storedIndex = objects.removeLast().bytes
        parts = objects.map(\.bytes)
    }

    func index() throws -> RemoteIndex { try RemoteIndex(stored: storedIndex, of: segment) }

    func blocks() throws -> [RemoteBlock] {
        let index = try index()
        return try index.blocks.enumerated().map { number, block in
            try RemoteBlock(stored: parts[block.part][block.range], number, of: segment, index)
        }
    }
}
