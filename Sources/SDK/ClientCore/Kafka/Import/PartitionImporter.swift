public import MartletRecords
internal import DequeModule
internal import MartletBytes
internal import MartletKafkaWire
internal import MartletModel
internal import NIOCore

/// Appends another log's batches at their original offsets to a partition of a Martlet topic.
///
/// The topic must have the setting ``KafkaClient/importSourceSetting``. Writes are pipelined and
/// idempotent, so a new importer resumes at ``endOffset`` without other state. After an error, use a
/// new importer.
public actor PartitionImporter {
    private struct Write {
        let offsets: Range<Int64>
        let batches: [RecordBatch]
        let byteCount: Int

        /// Yields the response; nil until the write is sent.
        var response: (answer: AsyncStream<KafkaSession.Answer>, version: Int16)?
    }

    /// The size of one request, unless a batch is larger.
    private static let writeBytesWanted = 1 << 20

    /// Unacknowledged bytes and requests above which `write` waits.
    private static let windowBytes = 8 << 20
    private static let windowWrites = 64

    /// Offsets after which a write takes no further batch; its last batch then still fits the server's limit.
    private static let writeOffsetsWanted = RecordLimits.importedOffsetsMax / 2

    private let client: KafkaClient
    private let partition: TopicPartition
    private let source: ByteSlice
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
        _ client: KafkaClient,
        _ partition: TopicPartition,
        source: String,
        logStart: Int64
    ) async throws(KafkaClientError) {
        let end = try await client.perform(
            .begin(logStart: Offset(logStart)),
            on: partition,
            source: ByteSlice(source)
        )
        self.client = client
        self.partition = partition
        self.source = ByteSlice(source)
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
            guard let batch = try whole.importable(from: nextOffset) else { continue }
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
        while offset - nextOffset > Self.writeOffsetsWanted {
            try await enqueue([], upTo: nextOffset + Self.writeOffsetsWanted)
        }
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
        guard pending.contains(where: { $0.response == nil }) else { return }
        let leader = try await client.leader(of: partition)
        let connection = try await client.connection(toNode: leader)
        let version = try connection.version(of: .produce)
        for index in pending.indices where pending[index].response == nil {
            let write = pending[index]
            let command = ImportCommand.write(
                offsets: Offset(write.offsets.lowerBound)..<Offset(write.offsets.upperBound),
                batches: write.batches
            )
            let (answer, continuation) = AsyncStream.makeStream(of: KafkaSession.Answer.self)
            let request = client.request(command, for: partition, source: source)
            connection.send(request, version) { continuation.yield($0) }
            pending[index].response = (answer, version)
        }
    }

    /// Waits for the oldest write.
    ///
    /// If it fails, it is sent again with all later ones.
    private func settleOldest() async throws(KafkaClientError) {
        let deadline = NIODeadline.now() + .seconds(client.access.timeoutSeconds)
        while true {
            do throws(KafkaClientError) {
                try await sendPending()
                guard let (answer, version) = pending.first?.response else { return }
                let frame = await answer.first { _ in true } ?? .failure(.connectionLost)
                let response: ProduceResponse = try BrokerConnection.response(
                    in: frame.get(),
                    version
                )
                endOffset = max(endOffset, try response.importedEnd(of: partition))
                pendingBytes -= pending.removeFirst().byteCount
                return
            } catch {
                for index in pending.indices { pending[index].response = nil }
                if case .refused(.messageTooLarge, _) = error, splitOldest() { continue }
                await client.forgetLeader(of: partition)
                guard error.isRetriable, NIODeadline.now() < deadline, await Pause.beforeNextTry()
                else { throw error }
            }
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
