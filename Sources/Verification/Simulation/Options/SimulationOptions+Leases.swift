internal import MartletController
internal import MartletGroups

extension SimulationOptions {
    /// A run without faults, with production settings and a varying write load, in which leases must
    /// expire on time.
    public init(leaseSeed seed: UInt64) {
        self.init(seed: seed)
        requirePunctualLeases()
    }

    mutating func requirePunctualLeases() {
        var random = SeededGenerator(seed: seed, subsystem: "punctual leases")
        leaseLatenessMax = 500_000_000
        faults = [.leases]
        faultSeconds = 10
        leavesSomeBroken = false
        clockDrift = 0
        level = .newest
        shard = ShardSettings()
        keyspaces = 1
        keyspacePause = 0
        keys = 12
        clientTimeout = nil
        clientPause = random.pick([2_000_000, 10_000_000, 100_000_000])
        journalFileBytes = 1 << 20
        diskLatency = random.pick([500_000, 3_000_000, 20_000_000])
        network = .calm
    }
}
