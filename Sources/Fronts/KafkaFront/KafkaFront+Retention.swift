internal import Bytes
internal import Controller
internal import Groups
internal import Model
internal import Streams

/// The state of a front's periodic retention checks.
struct RetentionSchedule {
    fileprivate typealias Scan = (group: GroupID, topic: TopicID)

    fileprivate var nextCheck = Instant.zero

    /// Partitions whose oldest segment needs a scan, each once.
    ///
    /// One scan runs at a time.
    fileprivate var waiting: ArraySlice<Scan> = []
    fileprivate var queued: Set<GroupID> = []
    fileprivate var running: Scan?

    /// The metadata version and the number of groups when roll policies were last handed to the shard.
    fileprivate var configured: (version: UInt64, groupCount: Int) = (0, 0)

    fileprivate mutating func enqueue(_ scan: Scan) {
        if queued.insert(scan.group).inserted { waiting.append(scan) }
    }
}

// What topics let go: each leader looks from time to time how old and how large its partitions are, and
// proposes a new start of the log. That is a command, so all replicas let go the same.
extension KafkaFront {
    func passTimeForRetention() {
        configureNewReplicas()
        advanceRetentionScans()
        guard now >= retention.nextCheck else { return }
        refreshIndexes()
        let count = topics.entries.reduce(0) { $0 + $1.topic.partitions.count }
        retention.nextCheck = now + Self.retentionPause(partitionCount: count)
        let wallTime = wallTime
        var held = 0
        for entry in topics.entries {
            for partition in entry.topic.partitions {
                checkRetention(of: partition.group, entry, wallTime)
                held += shard.recordBytes(of: partition.group)
            }
        }
        heldRecordBytes = held
    }

    /// Nanoseconds until the next look: later where there is more to look at, so that partitions at rest cost
    /// next to nothing.
    static func retentionPause(partitionCount: Int) -> UInt64 {
        let pause = UInt64(partitionCount) * Limits.retentionCheckNanosecondsPerPartition
        return min(
            max(pause, Limits.retentionCheckNanoseconds),
            Limits.retentionCheckNanosecondsMax
        )
    }

    /// Replicas need their roll policy before their first flush, so that all of them end their segments at
    /// the same offsets and a lagging one can be sent only what it lacks.
    private func configureNewReplicas() {
        guard retention.configured != (shard.metadataVersion, shard.groupCount) else { return }
        retention.configured = (shard.metadataVersion, shard.groupCount)
        refreshIndexes()
        for entry in topics.entries where entry.settings.rollPolicy != RollPolicy() {
            for partition in entry.topic.partitions {
                shard.setRollPolicy(entry.settings.rollPolicy, of: partition.group)
            }
        }
    }

    private func checkRetention(of group: GroupID, _ entry: TopicIndex.Entry, _ wallTime: Int64) {
        let settings = entry.settings
        shard.setRollPolicy(settings.rollPolicy, of: group)
        shard.maintainRecords(of: group, now: wallTime)
        guard shard.servingTerm(group) != nil else { return }
        if settings.isCompacted,
            let end = shard.compactionEnd(of: group, settings.compaction, now: wallTime)
        {
            let milliseconds = settings.compaction.tombstoneMilliseconds
            change(group, .compact(before: end, tombstoneMilliseconds: milliseconds))
        }
        if deleteExpired(of: group, settings, wallTime).needsScan {
            retention.enqueue((group, entry.topic.id))
        }
    }

    private func deleteExpired(
        of group: GroupID,
        _ settings: TopicSettings,
        _ wallTime: Int64
    ) -> RetentionDecision {
        guard settings.isTrimmed, shard.servingTerm(group) != nil else {
            return RetentionDecision()
        }
        let rules = RetentionRules(
            oldest: settings.retentionMilliseconds.map { wallTime - $0 },
            bytesMax: settings.retentionBytes.map { Int(clamping: $0) }
        )
        let decision = shard.retention(of: group, rules)
        if let start = decision.logStart { change(group, .deleteRecords(before: start)) }
        return decision
    }

    /// Finishes or starts one scan per tick.
    ///
    /// A partition that makes progress is queued again at once.
    private func advanceRetentionScans() {
        guard let scan = retention.running else {
            guard let next = retention.waiting.popFirst() else { return }
            retention.running = next
            shard.scanForRetention(next.group)
            return requestTurn()
        }
        guard !shard.isScanningForRetention(scan.group) else { return }
        retention.running = nil
        retention.queued.remove(scan.group)
        guard let entry = topics[scan.topic] else { return }
        let decision = deleteExpired(of: scan.group, entry.settings, wallTime)
        if decision.needsScan, decision.logStart != nil { retention.enqueue(scan) }
    }

    private func change(_ group: GroupID, _ command: PartitionCommand) {
        shard.propose(
            .changePartition,
            body: command.encoded,
            to: group,
            for: .ofStreams(Self.ownConnection, request: 0)
        )
        requestTurn()
    }
}
