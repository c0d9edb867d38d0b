internal import MartletController
internal import MartletGroups
internal import MartletStorage
internal import MartletStreams

extension SimulationOptions {
    /// A streams run in which the flushed files of all three nodes are damaged, and one node is lost.
    ///
    /// Disks have no other faults, and partitions stay where they are, so that `DamageSweep` can tell
    /// that a good copy is left.
    public init(damageSeed seed: UInt64) {
        self.init(streamsSeed: seed)
        var random = SeededGenerator(seed: seed, subsystem: "damage")
        damagesAllNodes = true
        (nodes, founders, level) = (3, 3, .newest)
        leavesSomeBroken = true
        encrypts = random.happens(permille: 300)
        let kept: [FaultClass] = [
            .loss, .duplicates, .disorder, .partitions, .kill, .powerLoss, .quickRestart, .pause,
            .transfers, .faultPoints, .compaction, .slowValueReads,
        ]
        faults.removeAll { !kept.contains($0) }
        faultSeconds = random.between(UInt64(5)...12)
        faultPause = 2_000_000_000
        (keyspaces, keyspacePause, clients, clientPause) = (1, 0, 1, 50_000_000)
        (streams.replicas, streams.replicasMin, streams.movePause) = (3, 3, 0)
        (streams.members, streams.consumers, streams.hastyProducers) = (0, 0, 0)
        streams.segments.segmentBytes = random.pick([500, 2_000])
        streams.segments.restBytesMax = 0
        // Two replicas that are damaged for longer than this could each need the other to compact first.
        streams.compaction.tombstoneMilliseconds = 3_600_000
        shard.recordMemoryBytes = random.pick([4_000, 10_000])
        shard.snapshotEntries = random.pick([10, 40])
        shard.scrubBytesPerSecond = 10 << 20
        shard.scrubPauseTicks = 20
        journalFileBytes = random.pick([4_096, 16_384])
    }
}
