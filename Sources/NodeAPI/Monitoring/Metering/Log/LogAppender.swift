internal import MartletEnvironment
internal import MartletGroups
internal import MartletModel
internal import MartletNodeRuntime
internal import MartletStreams

/// Appends the nodes' submissions to one log, on the shard that leads its partition.
///
/// It keeps no state about the log. Each batch is derived from the committed tail and carries the next
/// sequence number of an idempotent producer that all leaders share, so the partition accepts it only
/// directly after that tail. A batch that a former leader proposed late can therefore neither fork the
/// hash chain nor repeat a submission (docs/design/access-control.md).
final class LogAppender {
    private enum State {
        case idle

        /// The tail of a log that ends at this offset is being read from disk.
        case reading(end: Offset)
        case proposing
    }

    /// Clients cannot write to the topics, so no client's ID can collide with it.
    private static let producer = ProducerID(.max)

    private let log: SystemLog
    private let context: FrontContext
    private let waiter: Waiter
    private let acknowledge: (SubmissionID, NodeID) -> Void
    private var state = State.idle

    /// At most one submission per node, in order of arrival.
    private var waiting: [(node: NodeID, submission: Submission)] = []

    /// The shard's completions for `waiter` must be passed to ``complete(_:)``.
    init(
        _ log: SystemLog,
        context: FrontContext,
        waiter: Waiter,
        acknowledge: @escaping (SubmissionID, NodeID) -> Void
    ) {
        self.log = log
        self.context = context
        self.waiter = waiter
        self.acknowledge = acknowledge
    }

    /// Takes a submission, which is acknowledged once it is committed, or dropped on any failure.
    func submit(_ submission: Submission, from node: NodeID) {
        if let index = waiting.firstIndex(where: { $0.node == node }) {
            if waiting[index].submission.id < submission.id { waiting[index] = (node, submission) }
        } else if waiting.count < MeteringLimits.sourcesMax {
            waiting.append((node, submission))
        }
        if case .idle = state { proceed() }
    }

    func complete(_ result: CompletionResult) {
        let finished = state
        state = .idle
        switch (finished, result) {
        case (.reading(let end), .streams(.records(.batches(let batch, _)))):
            proceed(from: (LogTail(after: batch), end))
        case (.reading(let end), .streams(.records)): proceed(from: (LogTail(), end))
        // A success may be another leader's batch with the same sequence numbers; only the tail tells.
        case (.proposing, .streams(.partition(.success))): proceed()
        default: waiting = []
        }
    }

    /// Starts the next read or proposal; `loaded` is a tail that was read from disk.
    private func proceed(from loaded: (tail: LogTail, end: Offset)? = nil) {
        guard !waiting.isEmpty else { return }
        let shard = context.shard
        guard let group = shard.metadata.flatMap(log.group(in:)), shard.servingTerm(group) != nil,
            let partition = shard.partition(group)
        else { return waiting = [] }
        let end = partition.highWatermark
        context.host.requestTurn()
        guard let tail = loaded?.end == end ? loaded?.tail : Self.tailInMemory(of: partition) else {
            state = .reading(end: end)
            let last = BatchQuery(from: Offset(end.number - 1), bytesMax: 1, before: end)
            return shard.read(.batches(last), of: group, for: waiter)
        }
        let committed = waiting.filter { tail.contains($0.submission.id, from: $0.node) }
        waiting.removeAll { tail.contains($0.submission.id, from: $0.node) }
        if let (node, submission) = waiting.first {
            let now = context.wallClock.milliseconds
            var builder = tail.batch(of: submission, from: node, in: log, at: end, timestamp: now)
            let last = partition.producer(Self.producer)?.lastSequence ?? -1
            builder.sign(Self.producer, ProducerEpoch(0), baseSequence: last == .max ? 0 : last + 1)
            state = .proposing
            shard.propose(.append, body: builder.batch, to: group, for: waiter)
        }
        for (node, submission) in committed { acknowledge(submission.id, node) }
    }

    /// Nil if the last batch is only on disk.
    private static func tailInMemory(of partition: Partition) -> LogTail? {
        guard partition.highWatermark > partition.logStartOffset else { return LogTail() }
        let last = Offset(partition.highWatermark.number - 1)
        let read = try? partition.read(from: last, bytesMax: 1, isolation: .readUncommitted)
        return read.map { $0.batches.first.map { LogTail(after: $0.received) } ?? LogTail() }
    }
}
