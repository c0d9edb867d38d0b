internal import MartletClientCore
internal import MartletKafkaWire
internal import Synchronization

/// What the tasks of a mirror share about one partition.
final class PartitionTracker: Sendable {
    /// A source partition's leader and committed end.
    struct Source: Sendable, Equatable {
        var leader: Int32
        var epoch: Int32
        var end: Int64
    }

    struct State: Sendable {
        var source: Source?

        /// When the source last responded, in milliseconds since 1970.
        var observedAt: Int64 = 0

        /// Nil until the copy has been compared with the source, and after they have diverged.
        var position: CopyPosition?
        var isCompacted: Bool
        var hasDiverged = false
        var isStopped = false
    }

    let partition: TopicPartition
    let sourceID: KafkaUUID

    /// Yields when the copier may have work, and ends when it must stop.
    let wakeUps: AsyncStream<Void>

    private let continuation: AsyncStream<Void>.Continuation
    private let protected: Mutex<State>

    init(_ partition: TopicPartition, of source: TopicDescription) {
        self.partition = partition
        sourceID = source.metadata.topicID
        (wakeUps, continuation) = AsyncStream.makeStream(
            of: Void.self,
            bufferingPolicy: .bufferingNewest(1)
        )
        protected = Mutex(State(isCompacted: source.isCompacted))
    }

    var state: State { protected.withLock { $0 } }

    var subject: MirrorMonitor.Subject { MirrorMonitor.Subject(.topic, partition.topic) }

    func observe(_ source: Source) {
        let hasWork = protected.withLock { state in
            let isChanged = state.source != source
            state.source = source
            state.observedAt = wallTime()
            return isChanged || state.position?.copied != source.end
        }
        if hasWork { continuation.yield() }
    }

    /// Also wakes an idle copier, which may have to renew its checkpoint.
    func refresh(isCompacted: Bool) {
        protected.withLock { $0.isCompacted = $0.isCompacted || isCompacted }
        continuation.yield()
    }

    func update(_ position: CopyPosition?) { protected.withLock { $0.position = position } }

    func markDiverged() { protected.withLock { ($0.position, $0.hasDiverged) = (nil, true) } }

    func stop() {
        protected.withLock { $0.isStopped = true }
        continuation.finish()
    }
}

/// The partitions that are being copied.
final class PartitionTrackers: Sendable {
    private let trackers = Mutex<[TopicPartition: PartitionTracker]>([:])

    var all: [PartitionTracker] { trackers.withLock { Array($0.values) } }

    subscript(partition: TopicPartition) -> PartitionTracker? {
        trackers.withLock { $0[partition] }
    }

    func add(_ tracker: PartitionTracker) { trackers.withLock { $0[tracker.partition] = tracker } }

    func stop(topic: String) {
        let stopped = all.filter { $0.partition.topic == topic }
        trackers.withLock { for tracker in stopped { $0[tracker.partition] = nil } }
        for tracker in stopped { tracker.stop() }
    }
}
