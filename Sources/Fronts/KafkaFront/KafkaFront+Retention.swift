internal import Bytes
internal import Controller
internal import Groups
internal import Model
internal import Streams

// What topics let go: each leader looks from time to time how old and how large its partitions are, and
// proposes a new start of the log. That is a command, so all replicas let go the same.
extension KafkaFront {
    func passTimeForRetention() {
        guard now >= nextRetention else { return }
        refreshIndexes()
        let count = topics.entries.reduce(0) { $0 + $1.topic.partitions.count }
        nextRetention = now + Self.retentionPause(partitionCount: count)
        let wallTime = wallTime
        var held = 0
        for entry in topics.entries {
            for partition in entry.topic.partitions {
                held += retain(partition.group, entry.settings, wallTime)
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

    /// What this node holds of a partition; a leader lets go what is too old or too much, and has old
    /// values of keys compacted away.
    private func retain(_ group: GroupID, _ settings: TopicSettings, _ wallTime: Int64) -> Int {
        guard shard.servingTerm(group) != nil else { return shard.recordBytes(of: group) }
        if settings.isCompacted,
            let end = shard.compactionEnd(of: group, settings.compaction, now: wallTime)
        {
            let milliseconds = settings.compaction.tombstoneMilliseconds
            change(group, .compact(before: end, tombstoneMilliseconds: milliseconds))
        }
        guard settings.isTrimmed,
            let offset = shard.retentionOffset(
                of: group,
                oldest: settings.retentionMilliseconds.map { wallTime - $0 },
                bytesMax: settings.retentionBytes.map { Int(clamping: $0) }
            )
        else { return shard.recordBytes(of: group) }
        change(group, .deleteRecords(before: offset))
        return shard.recordBytes(of: group)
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
