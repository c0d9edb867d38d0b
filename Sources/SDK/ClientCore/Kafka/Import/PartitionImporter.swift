internal import DequeModule
internal import MartletKafkaWire
public import MartletModel
internal import MartletResilience

/// Appends another log's batches at their original offsets to a partition of a Martlet topic.
///
/// The topic must have the setting ``sourceSetting``. Writes are pipelined and
/// idempotent, so a new importer resumes at ``endOffset`` without other state. After an error, use a
/// new importer.
public actor PartitionImporter {
    private struct Write {
        let offsets: Range<Int64>
        let batches: [RecordBatch]
        let byteCount: Int

        /// Nil until the write is sent.
        var response: PendingResponse<ProduceResponse>?
    }

    /// The topic setting that names the source of an import and makes the topic read-only for producers.
    public static let sourceSetting = "import.source"

    /// The size of one request, unless a batch is larger.
    private static let writeBytesWanted = 1 << 20

    /// Unacknowledged bytes and requests above which `write` waits.
    private static let windowBytes = 8 << 20
    private static let windowWrites = 64

    /// Offsets after which a write takes no further batch; its last batch then still fits the server's limit.
    private static let writeOffsetsWanted = RecordLimits.importedOffsetsMax / 2

    private let target: ImportTarget
    private let codecs: any BatchCodecs
    private var pending: Deque<Write> = []
    private var pendingBytes = 0
    private var pendingBytesMax = PartitionImporter.windowBytes

    /// Where the next write begins.
    private var nextOffset: Int64

    /// The acknowledged end of the partition.
    public private(set) var endOffset: Int64

    /// Begins or resumes the import.
    ///
    /// An empty partition starts at `logStart`.
    ///
    /// - Throws: `refused(.producerFenced, _)` if the topic was promoted, has records of its own or names
    ///   another source.
    public init(
        _ cluster: any KafkaCluster,
        _ partition: TopicPartition,
        source: String,
        logStart: Int64,
        codecs: any BatchCodecs
    ) async throws(KafkaClientError) {
        self.codecs = codecs
        target = ImportTarget(cluster: cluster, partition: partition, source: ByteSlice(source))
        let end = try await target.perform(.begin(logStart: Offset(logStart)))
        nextOffset = end
        endOffset = end
    }

    /// Shrinks the window of unacknowledged bytes, so that `count` importers together use one.
    public func shareWindow(among count: Int) {
        pendingBytesMax = max(Self.windowBytes / max(1, count), 2 * Self.writeBytesWanted)
    }

    /// Sends everything that the source has between the previous write's end and `end`.
    ///
    /// Offsets that are in no batch become gaps, and records before the previous end are skipped. It
    /// returns before the batches are acknowledged, unless too many are not.
    public func write(_ batches: [RecordBatch], upTo end: Int64) async throws(KafkaClientError) {
        var run: [RecordBatch] = []
        var byteCount = 0
        for whole in batches where whole.endOffset.number > nextOffset {
            guard let batch = try whole.importable(from: nextOffset, codecs: codecs) else {
                continue
            }
            if let last = run.last,
                byteCount + batch.bytes.count > Self.writeBytesWanted
                    || run.count == RecordLimits.importedBatchesMax
                    || batch.header.baseOffset.number - nextOffset > Self.writeOffsetsWanted
            {
                try await enqueue(run, upTo: last.endOffset.number)
                (run, byteCount) = ([], 0)
            }
            if run.isEmpty { try await shortenGap(before: batch.header.baseOffset.number) }
            run.append(batch)
            byteCount += batch.bytes.count
        }
        let last = max(end, run.last?.endOffset.number ?? end)
        guard last > nextOffset else { return }
        if last - nextOffset > Self.writeOffsetsWanted {
            if let batch = run.last { try await enqueue(run, upTo: batch.endOffset.number) }
            run = []
            try await shortenGap(before: last)
        }
        if last > nextOffset { try await enqueue(run, upTo: last) }
    }

    /// Sends empty writes until one more write can reach `offset`.
    private func shortenGap(before offset: Int64) async throws(KafkaClientError) {
        if offset - nextOffset > RecordLimits.importedOffsetsMax { try await jump(to: offset) }
        while offset - nextOffset > Self.writeOffsetsWanted {
            try await enqueue([], upTo: nextOffset + Self.writeOffsetsWanted)
        }
    }

    /// Does nothing in a cluster below feature level 16.
    private func jump(to offset: Int64) async throws(KafkaClientError) {
        try await flush()
        let offsets = Offset(nextOffset)..<Offset(offset)
        do throws(KafkaClientError) {
            endOffset = try await target.perform(.write(offsets: offsets, batches: []))
            nextOffset = offset
        } catch {
            guard error.code == .invalidRecord || error.code == .unsupportedVersion else {
                throw error
            }
        }
    }

    /// Ends the import above the offsets that its source may have assigned to records that it lacks.
    ///
    /// Call it after the last write. `milliseconds` is the time since 1970.
    public func skipLostOffsets(at milliseconds: Int64) async throws(KafkaClientError) {
        let end = Offset(max(nextOffset, endOffset)).resumed(at: milliseconds)
        try await write([], upTo: end.number)
        try await flush()
    }

    /// Waits until every write is acknowledged.
    public func flush() async throws(KafkaClientError) {
        while !pending.isEmpty { try await settleOldest() }
    }

    private func enqueue(_ batches: [RecordBatch], upTo end: Int64) async throws(KafkaClientError) {
        while pendingBytes >= pendingBytesMax || pending.count >= Self.windowWrites {
            try await settleOldest()
        }
        pending.append(Self.write(of: batches, nextOffset..<end))
        pendingBytes += pending[pending.count - 1].byteCount
        nextOffset = end
        // If this fails, `settleOldest` sends it again and reports the error.
        try? await sendPending()
    }

    private static func write(of batches: [RecordBatch], _ offsets: Range<Int64>) -> Write {
        Write(
            offsets: offsets,
            batches: batches,
            byteCount: batches.reduce(0) { $0 + $1.bytes.count }
        )
    }

    private func sendPending() async throws(KafkaClientError) {
        for index in pending.indices where pending[index].response == nil {
            let write = pending[index]
            let command = ImportCommand.write(
                offsets: Offset(write.offsets.lowerBound)..<Offset(write.offsets.upperBound),
                batches: write.batches
            )
            let response = try await target.send(command)
            pending[index].response = response
        }
    }

    /// Waits for the oldest write.
    ///
    /// If it fails, it is sent again with all later ones.
    private func settleOldest() async throws(KafkaClientError) {
        try await Retry.run(
            for: target.cluster.timeout,
            backoff: KafkaRetries.backoff,
            while: { $0.isRetriable }
        ) { () async throws(KafkaClientError) in
            try await self.awaitOldest()
        }
    }

    private func awaitOldest() async throws(KafkaClientError) {
        do throws(KafkaClientError) {
            try await sendPending()
            guard let response = try await pending.first?.response?.get() else { return }
            endOffset = max(endOffset, try target.endOffset(in: response))
            pendingBytes -= pending.removeFirst().byteCount
        } catch {
            for index in pending.indices { pending[index].response = nil }
            if error.code == .messageTooLarge, splitOldest() { return try await awaitOldest() }
            target.cluster.leaders.forget(target.partition)
            throw error
        }
    }

    /// Halves a write whose batches decompress to more than a broker validates at once.
    private func splitOldest() -> Bool {
        guard let write = pending.first, write.batches.count > 1 else { return false }
        let half = write.batches.count / 2
        let middle = write.batches[half].header.baseOffset.number
        pending[0] = Self.write(
            of: Array(write.batches[half...]),
            middle..<write.offsets.upperBound
        )
        pending.prepend(
            Self.write(of: Array(write.batches[..<half]), write.offsets.lowerBound..<middle)
        )
        return true
    }
}
