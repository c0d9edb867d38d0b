internal import MartletController
internal import MartletGroups
internal import MartletRaftCore

extension SimulationOptions {
    /// A run with Kafka clients in which the three founders are replaced while transfers are slow.
    ///
    /// Disks lose no synced data, because a topic may have a single replica.
    public init(replacementSeed seed: UInt64) {
        self.init(streamsSeed: seed)
        var random = SeededGenerator(seed: seed, subsystem: "replacements")
        replacesNodes = true
        founders = 3
        nodes = random.pick([5, 6, 6])
        level = .newest
        leavesSomeBroken = false
        faults.removeAll { [.bitRot, .versions, .keyspaces].contains($0) }
        faultSeconds = random.between(UInt64(8)...20)
        faultPause = random.pick([300_000_000, 2_000_000_000])
        memberPause = random.pick([100_000_000, 500_000_000])
        keyspaces = 1
        keyspacePause = 0
        clients = 1
        clientPause = 50_000_000
        streams.replicas = random.pick([1, 3, 3])
        streams.replicasMin = 1
        streams.movePause = 0
        // New replicas need a snapshot, and snapshots are throttled.
        shard.snapshotEntries = random.pick([10, 40])
        shard.raft.catchUpEntries = 10
        shard.snapshotBytesPerSecond = random.pick([100_000, 1_000_000])
        // A keyspace's chunk is charged in full, so with tiny chunks it would grow faster than it is sent.
        if shard.snapshotBytesPerSecond < 1_000_000 {
            snapshotChunkBytes = max(snapshotChunkBytes, 10_000)
        }
    }

    /// A run that combines Kafka clients, node replacements and authentication on both ports.
    public init(combinedSeed seed: UInt64) {
        self.init(replacementSeed: seed)
        var random = SeededGenerator(seed: seed, subsystem: "combined")
        faults.append(.access)
        streams.requiresLogin = true
        proposesMemberChanges = false
        clients = random.between(2...4)
        // The front accepts a membership change only while the cluster is healthy.
        faultPause = random.pick([600_000_000, 2_000_000_000])
        tenancyPause = random.pick([0, 700_000_000])
    }
}
