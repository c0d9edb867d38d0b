internal import MartletClientCore
internal import MartletKafkaWire
internal import Synchronization

/// What the tasks of a mirror share about one partition.
final class PartitionTracker: Sendable {
    /// A source partition's leader and high watermark.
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

        /// The offset of the last known position.
        var lastCopied: Int64?
        var isCompacted: Bool

        /// The source's topic at the last refresh.
        var original: TopicDescription
        var notes = TopicNotes()

        /// It outlives the mirror, and only a match of the last copied record clears it.
        var hasDiverged = false

        /// Whether copying has paused for longer than the source keeps tombstones, and has not caught up since.
        var hasLapsed = false
        var mayLackTombstones = false
        var isStopped = false

        /// The settings by which the target has rejected old records, until the copy has caught up.
        var liftedSettings: Set<String> = []
    }

    let partition: TopicPartition
    let sourceID: KafkaUUID
    let targetID: KafkaUUID

    /// Yields when the copier may have work, and ends when it must stop.
    let wakeUps: AsyncStream<Void>

    private let continuation: AsyncStream<Void>.Continuation
    private let protected: Mutex<State>

    init(
        _ partition: TopicPartition,
        of source: TopicDescription,
        copy: TopicDescription,
        resuming status: PartitionStatus?
    ) {
        self.partition = partition
        sourceID = source.metadata.topicID
        targetID = copy.metadata.topicID
        (wakeUps, continuation) = AsyncStream.makeStream(
            of: Void.self,
            bufferingPolicy: .bufferingNewest(1)
        )
        var state = State(isCompacted: source.isCompacted, original: source)
        state.observedAt = status?.time ?? 0
        state.hasDiverged = status?.hasDiverged ?? false
        state.mayLackTombstones = status?.mayLackTombstones ?? false
        protected = Mutex(state)
    }

    var state: State { protected.withLock { $0 } }

    var subject: MirrorMonitor.Subject { MirrorMonitor.Subject(.topic, partition.topic) }

    func observe(_ source: Source) {
        let hasWork = protected.withLock { state in
            let isChanged = state.source != source
            state.source = source
            let now = wallTime()
            if state.isCompacted, state.observedAt > 0,
                now - state.observedAt > MirrorLimits.lapseMillisecondsMin,
                let kept = state.original["delete.retention.ms"].flatMap({ Int64($0) }),
                now - state.observedAt > kept
            {
                state.hasLapsed = true
            }
            state.observedAt = now
            return isChanged || state.position?.copied != source.end
        }
        if hasWork { continuation.yield() }
    }

    /// Also wakes an idle copier, which may have to renew its checkpoint.
    func refresh(_ original: TopicDescription, _ notes: TopicNotes) {
        protected.withLock {
            $0.isCompacted = $0.isCompacted || original.isCompacted
            ($0.original, $0.notes) = (original, notes)
        }
        continuation.yield()
    }

    func update(_ position: CopyPosition?) {
        protected.withLock {
            ($0.position, $0.lastCopied) = (position, position?.copied ?? $0.lastCopied)
        }
    }

    /// Notes offsets without records, and returns true if they are the first that may have held tombstones.
    func observeGap() -> Bool {
        protected.withLock { state in
            guard state.hasLapsed, !state.mayLackTombstones else { return false }
            state.mayLackTombstones = true
            return true
        }
    }

    func markCaughtUp() {
        protected.withLock {
            $0.liftedSettings = []
            if $0.position?.copied == $0.source?.end { $0.hasLapsed = false }
        }
    }

    func lift(_ setting: String) { protected.withLock { _ = $0.liftedSettings.insert(setting) } }

    func markVerified() { protected.withLock { $0.hasDiverged = false } }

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

    /// The settings that any partition needs lifted, by topic.
    var liftedSettings: [String: Set<String>] {
        Dictionary(all.map { ($0.partition.topic, $0.state.liftedSettings) }) { $0.union($1) }
    }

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
