internal import DequeModule
internal import MartletController
internal import MartletGroups
internal import MartletModel
internal import MartletNodeRuntime
internal import MartletStreams

/// Applies the topics' retention and compaction settings to the partitions of one shard.
///
/// Each leader periodically proposes a new log start offset or compaction point. These are commands, so all
/// replicas delete the same records.
final class RetentionScheduler: RequestHandler {
    private typealias Scan = (group: GroupID, topic: TopicID)

    /// The retention and compaction work that a partition needs.
    private struct Cleanup {
        var commands: [PartitionCommand] = []
        var advancesLogStart = false

        /// Whether only a scan of the oldest segment can tell if more records have expired.
        var needsScan = false
    }

    /// A check of all partitions, which takes several ticks on a shard with many.
    private struct Pass {
        let start: Instant
        let topics: SortedRecords<TopicRecord>

        /// The next partition to check.
        var next = (topic: 0, partition: 0)
        var partitionCount = 0
        var storedBytes = 0
    }

    private static let retentionTimes = ["ms", "minutes", "hours"].map { "log.retention.\($0)" }

    unowned let context: HandlerContext
    private var pass: Pass?
    private var nextCheck = Instant.zero
    private var pace = CleanupPace()

    /// Partitions whose oldest segment needs a scan, each once; one scan runs at a time.
    private var scans: Deque<Scan> = []
    private var scannedGroups: Set<GroupID> = []
    private var runningScan: Scan?

    /// Partitions that need cleaning according to this node's metadata, which may be stale.
    private var dueCleanups: [GroupID: TopicID] = [:]

    /// Whether a read of the control group is under way for partitions taken from `dueCleanups`.
    private var isConfirming = false

    /// The state for which roll policies were last handed to the shard.
    private var configured = (
        topics: SortedRecords<TopicRecord>([]), defaultPolicy: RollPolicy(), groupCount: 0
    )

    init(context: HandlerContext) { self.context = context }

    /// The time between two checks, which grows with the partition count so that idle ones cost little.
    static func interval(partitionCount: Int, minimum: UInt64) -> UInt64 {
        let interval = UInt64(partitionCount) * Limits.retentionCheckNanosecondsPerPartition
        return max(minimum, min(interval, Limits.retentionCheckNanosecondsMax))
    }

    func tick() {
        configureNewReplicas()
        advanceScans()
        if pass == nil, now >= nextCheck {
            pace.beginCheck(under: clusterSettings, at: now)
            pass = Pass(start: now, topics: allTopics.records)
        }
        advancePass()
        confirmDueCleanups()
    }

    func forget(_ groups: [GroupID]) { pace.forget(groups) }

    /// The groups of a topic that belong to this shard.
    private func ownGroups(of topic: TopicRecord) -> [GroupID] {
        topic.partitions.map(\.group).filter {
            context.router.owner(of: $0) == context.router.shard
        }
    }

    /// How many partitions this tick may check; cleanups that await confirmation count, as they start together.
    private var checkBudget: Int {
        let count = min(shard.groupCount, shard.metadata?.partitionCount ?? 0)
        guard count > Limits.partitionsCheckedAtOnceMax else { return .max }
        return min(
            Limits.partitionsCheckedPerTick,
            Limits.partitionsCheckedAtOnceMax - dueCleanups.count
        )
    }

    private func advancePass() {
        guard var pass = pass.take() else { return }
        let wallTime = context.wallTime
        var budget = checkBudget
        while pass.next.topic < pass.topics.count {
            // The topic may have been changed or deleted since the pass began.
            if let entry = allTopics.entry(of: pass.topics[pass.next.topic]) {
                if entry.settings.remote.isEnabled { context.tiering?.prepare() }
                for partition in entry.topic.partitions.dropFirst(pass.next.partition) {
                    guard budget > 0 else { return self.pass = pass }
                    pass.next.partition += 1
                    guard context.router.owner(of: partition.group) == context.router.shard else {
                        continue
                    }
                    budget -= 1
                    check(partition.group, of: entry, wallTime)
                    pass.storedBytes += shard.recordBytes(of: partition.group)
                }
                pass.partitionCount += entry.topic.partitions.count
            }
            pass.next = (pass.next.topic + 1, 0)
        }
        finish(pass)
    }

    private func finish(_ pass: Pass) {
        context.counters.storedRecordBytes = pass.storedBytes
        let minimum = min(
            settings.retentionCheckNanoseconds,
            clusterSettings.nanoseconds(.retentionCheckInterval),
            clusterSettings.nanoseconds(.cleanerBackoff)
        )
        let interval = Self.interval(partitionCount: pass.partitionCount, minimum: minimum)
        // The last cleanups need time to be confirmed under this pass's pace.
        nextCheck = max(pass.start + interval, now + minimum)
    }

    /// Replicas need their roll policy before their first flush, so that all of them end their segments at
    /// the same offsets and a lagging one can be sent only what it lacks.
    private func configureNewReplicas() {
        let index = allTopics
        let former = configured
        configured = (index.records, index.defaults.rollPolicy, shard.groupCount)
        let changed = index.records.changes(since: former.topics).compactMap(\.new)
        if changed.contains(where: { index[$0.id]?.settings.remote.isEnabled == true }) {
            context.tiering?.prepare()
        }
        guard !index.keysWithRollPolicy.isEmpty else { return }
        // Replicas also open without a change of their topic, after a restart for example.
        let explained = changed.reduce(0) { $0 + ownGroups(of: $1).count }
        let needsAll =
            configured.groupCount - former.groupCount > explained
            || configured.defaultPolicy != former.defaultPolicy
        let entries = (needsAll ? Array(index.records) : changed).compactMap(index.entry)
        for entry in entries where entry.settings.rollPolicy != RollPolicy() {
            for group in ownGroups(of: entry.topic) {
                shard.setRollPolicy(entry.settings.rollPolicy, of: group)
            }
        }
    }

    private func check(_ group: GroupID, of entry: TopicIndex.Entry, _ wallTime: Int64) {
        shard.setRollPolicy(entry.settings.rollPolicy, of: group)
        shard.maintainRecords(of: group, now: wallTime)
        context.shares.adopt(group)
        pace.note(highWatermark: shard.partition(group)?.highWatermark ?? .zero, of: group, at: now)
        let cleanup = cleanup(of: group, entry, wallTime)
        if !cleanup.commands.isEmpty, !entry.topic.isDeleted { dueCleanups[group] = entry.topic.id }
        if cleanup.needsScan { enqueue((group, entry.topic.id)) }
        context.tiering?.check(group, isTiered: entry.settings.remote.isEnabled)
    }

    /// What the settings call for in a partition; nothing unless this node leads it.
    private func cleanup(of group: GroupID, _ entry: TopicIndex.Entry, _ wallTime: Int64) -> Cleanup
    {
        var cleanup = Cleanup()
        guard shard.servingTerm(group) != nil, let partition = shard.partition(group) else {
            return cleanup
        }
        let expiration = clusterSettings[.producerExpiration]
        if let wanted = shard.partitions.configuration(of: group, producerExpiration: expiration) {
            cleanup.commands.append(.configure(wanted))
        }
        guard shard.metadata?.deletionPause(of: entry.topic) == nil else { return cleanup }
        let settings = entry.settings
        // A record stays until it has been copied to its dead-letter topic.
        let kept = context.shares.firstDeadLetter(in: group) ?? Offset(.max)
        if settings.isCompacted, pace.allowsCompaction(settings), clusterSettings.compactsTopics,
            let end = shard.compactionEnd(of: group, settings.compaction, now: wallTime),
            end <= kept
        {
            let milliseconds = settings.compaction.tombstoneMilliseconds
            cleanup.commands.append(.compact(before: end, tombstoneMilliseconds: milliseconds))
        }
        guard settings.isTrimmed,
            !RetentionHandover.applies(to: entry.topic, importedFrom: settings.importSource)
        else { return cleanup }
        let rules = RetentionRules(
            oldest: settings.retentionMilliseconds.map { wallTime - $0 },
            bytesMax: settings.retentionBytes.map { Int(clamping: $0) }
        )
        let decision = shard.retention(of: group, rules)
        // Only a retention that somebody has set deletes what a queue has not finished.
        let isChosen =
            settings.retentionBytes != nil
            || entry.topic.settings.contains { $0.name == "retention.ms" }
            || clusterSettings.stored.contains { Self.retentionTimes.contains($0.name) }
        let unfinished = isChosen ? nil : context.shares.firstUnfinished(in: group)
        let limit = min(unfinished ?? kept, pace.retentionEnd(of: group, settings))
        if let start = decision.logStart, start > limit {
            if limit > partition.logStartOffset {
                cleanup.commands.append(.deleteRecords(before: limit))
            }
            return cleanup
        }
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
        guard !dueCleanups.isEmpty, !isConfirming else { return }
        let due = dueCleanups.sorted { $0.key < $1.key }
        // Taken before the read, so that a delayed result deletes only what had already expired.
        let wallTime = context.wallTime
        dueCleanups = [:]
        isConfirming = true
        context.syncMetadata { [self] isCurrent in
            isConfirming = false
            guard isCurrent else { return }
            for (group, topic) in due { clean(group, of: topic, wallTime) }
        }
    }

    private func clean(_ group: GroupID, of topic: TopicID, _ wallTime: Int64) {
        guard let entry = allTopics[topic] else { return }
        shard.setRollPolicy(entry.settings.rollPolicy, of: group)
        let cleanup = cleanup(of: group, entry, wallTime)
        for command in cleanup.commands {
            let waiter = context.waiter { _ in }
            shard.propose(.changePartition, body: command.encoded, to: group, for: waiter)
        }
        if cleanup.needsScan, cleanup.advancesLogStart { enqueue((group, topic)) }
    }

    private func enqueue(_ scan: Scan) {
        if scannedGroups.insert(scan.group).inserted { scans.append(scan) }
    }

    /// Finishes or starts one scan per tick; a partition that makes progress is cleaned again at once.
    private func advanceScans() {
        guard let scan = runningScan else {
            runningScan = scans.popFirst()
            if let runningScan { shard.scanForRetention(runningScan.group) }
            return
        }
        guard !shard.isScanningForRetention(scan.group) else { return }
        runningScan = nil
        scannedGroups.remove(scan.group)
        guard let entry = allTopics[scan.topic] else { return }
        if cleanup(of: scan.group, entry, context.wallTime).advancesLogStart {
            dueCleanups[scan.group] = scan.topic
        }
    }
}
