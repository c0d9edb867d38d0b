internal import MartletController
internal import MartletGroups

extension SimulationOptions {
    /// A run whose only clients use the Lock and Election services, in the second keyspace.
    ///
    /// Clocks do not jump, so no holder's lease expires. Disks lose no synced data and all nodes are
    /// healed, because the keyspace may tolerate fewer failures than the cluster.
    public init(locksSeed seed: UInt64) {
        self.init(seed: seed)
        var random = SeededGenerator(seed: seed, subsystem: "locks")
        lockClients = random.between(3...6)
        nodes = random.pick([3, 5])
        founders = nodes
        keyspaces = 2
        keyspacePause = 0
        clients = 0
        watchers = 0
        let excluded: [FaultClass] = [.bitRot, .clockLeaps, .quota, .alarms, .keyspaces, .versions]
        faults.removeAll { excluded.contains($0) || FaultClass.exchanges.contains($0) }
        faultSeconds = random.between(UInt64(10)...20)
        faultPause = random.pick([600_000_000, 2_000_000_000])
        leavesSomeBroken = false
        level = .newest
        shard.quotaBytes = nil
        shard.historyRetention = nil
        if random.happens(permille: 600) { network = .calm }
    }

    /// Whether the second keyspace has three replicas, so that the other nodes forward its calls.
    var placesSecondKeyspace: Bool { lockClients > 0 && nodes > 3 }
}
