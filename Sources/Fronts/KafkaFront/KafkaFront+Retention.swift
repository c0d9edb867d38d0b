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

    /// Partitions that need cleaning according to this node's metadata, which may be stale.
    fileprivate var due: [GroupID: TopicID] = [:]

    /// Whether a read of the control group is under way for partitions taken from `due`.
    fileprivate var isConfirming = false

    /// The metadata version and the number of groups when roll policies were last handed to the shard.
    fileprivate var configured: (version: UInt64, groupCount: Int) = (0, 0)

    fileprivate mutating func enqueue(_ scan: Scan) {
        if queued.insert(scan.group).inserted { waiting.append(scan) }
    }
}

/// The retention and compaction work that a partition needs.
private struct LogCleanup {
    var commands: [PartitionCommand] = []
    var advancesLogStart = false

    /// Whether only a scan of the oldest segment can tell if more records have expired.
    var needsScan = false
}

// What topics let go: each leader looks from time to time how old and how large its partitions are, and
// proposes a new start of the log. That is a command, so all replicas let go the same.
extension KafkaFront {
    func passTimeForRetention() {
        configureNewReplicas()
        advanceRetentionScans()
        if now >= retention.nextCheck { checkAllPartitions() }
        confirmDueCleanups()
    }

    private func checkAllPartitions() {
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
        shard.setRollPolicy(entry.settings.rollPolicy, of: group)
        shard.maintainRecords(of: group, now: wallTime)
        let cleanup = cleanup(of: group, entry.settings, wallTime)
        if !cleanup.commands.isEmpty { retention.due[group] = entry.topic.id }
        if cleanup.needsScan { retention.enqueue((group, entry.topic.id)) }
    }

    /// What the settings call for in a partition; nothing unless this node leads it.
    private func cleanup(
        of group: GroupID,
        _ settings: TopicSettings,
        _ wallTime: Int64
    ) -> LogCleanup {
        var cleanup = LogCleanup()
        guard shard.servingTerm(group) != nil else { return cleanup }
        if settings.isCompacted,
            let end = shard.compactionEnd(of: group, settings.compaction, now: wallTime)
        {
            let milliseconds = settings.compaction.tombstoneMilliseconds
            cleanup.commands.append(.compact(before: end, tombstoneMilliseconds: milliseconds))
        }
        guard settings.isTrimmed else { return cleanup }
        let rules = RetentionRules(
            oldest: settings.retentionMilliseconds.map { wallTime - $0 },
            bytesMax: settings.retentionBytes.map { Int(clamping: $0) }
        )
        let decision = shard.retention(of: group, rules)
        if let start = decision.logStart { cleanup.commands.append(.deleteRecords(before: start)) }
        cleanup.needsScan = decision.needsScan
        cleanup.advancesLogStart = decision.logStart != nil
        return cleanup
    }

    /// Cleans the due partitions after a linearizable read of the cluster metadata.
    ///
    /// A node can lead a partition while its metadata is behind, after a restart for example, and must not
    /// delete by settings that have been changed since. If the read fails, the next check tries again.
    private func confirmDueCleanups() {
        guard !retention.due.isEmpty, !retention.isConfirming else { return }
        let due = retention.due.sorted { $0.key < $1.key }
        // Taken before the read, so that a delayed result deletes only what had already expired.
        let wallTime = wallTime
        retention.due = [:]
        retention.isConfirming = true
        catchUpWithControl { front, isCurrent in
            front.retention.isConfirming = false
            guard isCurrent else { return }
            for (group, topic) in due { front.clean(group, of: topic, wallTime) }
        }
    }

    private func clean(_ group: GroupID, of topic: TopicID, _ wallTime: Int64) {
        guard let settings = topics[topic]?.settings else { return }
        shard.setRollPolicy(settings.rollPolicy, of: group)
        let cleanup = cleanup(of: group, settings, wallTime)
        for command in cleanup.commands { change(group, command) }
        if cleanup.needsScan, cleanup.advancesLogStart { retention.enqueue((group, topic)) }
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
        if cleanup(of: scan.group, entry.settings, wallTime).advancesLogStart {
            retention.due[scan.group] = scan.topic
        }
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
