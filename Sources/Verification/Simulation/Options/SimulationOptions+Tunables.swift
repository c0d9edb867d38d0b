internal import MartletGroups
internal import MartletKeyspace
internal import MartletRaftCore

// Tunables that are drawn each by a generator of its own: a new one leaves the rest of a seed as it was.
extension SimulationOptions {
    mutating func drawTunables() {
        var heartbeats = SeededGenerator(seed: seed, subsystem: "heartbeats")
        // With clocks as unequal as in some runs, an election takes less than twice as long.
        let rarest = max(1, shard.raft.electionTicks / 5)
        shard.raft.heartbeatTicks = min(heartbeats.pick([1, 1, 2, 4]), rarest)
        var reads = SeededGenerator(seed: seed, subsystem: "reads that wait")
        shard.raft.readsWaitingMax = reads.pick([1, 3, 20, shard.raft.readsWaitingMax])
        var lags = SeededGenerator(seed: seed, subsystem: "disks that lag")
        shard.appendLagTicks = lags.pick([1, shard.appendLagTicks, 400])
        var snapshots = SeededGenerator(seed: seed, subsystem: "snapshots' rate")
        shard.snapshotBytesPerSecond = snapshots.pick([
            shard.snapshotBytesPerSecond, slowSnapshotBytesPerSecond,
            slowSnapshotBytesPerSecond / 8,
        ])
        var slots = SeededGenerator(seed: seed, subsystem: "snapshots' slots")
        snapshotSlotBytesMax = slots.pick([snapshotSlotBytesMax, snapshotSlotBytesMax, 4_096, 0])
        var spares = SeededGenerator(seed: seed, subsystem: "spare files")
        journalSparesMax = spares.pick([journalSparesMax, journalSparesMax, 1, 0])
        drawWatchPace()
    }

    private mutating func drawWatchPace() {
        var random = SeededGenerator(seed: seed, subsystem: "watches' pace")
        let usual = WatchPace()
        watchPace.eventsPerPassMax = random.pick([usual.eventsPerPassMax, 20, 1])
        watchPace.ridersPerPassMax = random.pick([usual.ridersPerPassMax, 1])
        watchPace.comparisonsPerCollectMax = random.pick([usual.comparisonsPerCollectMax, 50, 1])
        watchPace.bytesPerCollectMax = random.pick([usual.bytesPerCollectMax, 500])
        watchPace.bytesPerStreamMax = random.pick([usual.bytesPerStreamMax, 500])
        watchPace.bytesPerDeliveryMax = random.pick([usual.bytesPerDeliveryMax, 500, 1])
    }

    /// By which some chunks leave a node in a tick, or one in two: a snapshot takes long, but not longer
    /// than a cluster may take to heal.
    private var slowSnapshotBytesPerSecond: Int {
        let chunks = snapshotChunkBytes < 10_000 ? 32 : 4
        return chunks * ShardLimits.snapshotChunkBytes
            * Int(1_000_000_000 / shard.tickNanoseconds)
    }
}
