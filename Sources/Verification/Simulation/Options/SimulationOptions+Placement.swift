internal import MartletController
internal import MartletGroups
internal import MartletRaftCore

extension SimulationOptions {
    /// A run in which a cluster of up to 15 nodes grows, shrinks and loses racks under load.
    ///
    /// Disks lose no synced data, because the losses of racks use up every group's fault tolerance.
    public init(placementSeed seed: UInt64) {
        self.init(replacementSeed: seed)
        var random = SeededGenerator(seed: seed, subsystem: "placement")
        replacesNodes = false
        memberPause = 0
        placementPause = random.pick([200_000_000, 600_000_000])
        nodes = random.pick([6, 7, 9, 12, 15])
        founders = random.pick([3, 3, 5, nodes])
        racks = random.pick([0, 3, 3, 4])
        shardsMax = 2
        faultPause = random.pick([600_000_000, 2_000_000_000])
        keyspaces = 2
        clients = 2
        streams = StreamsOptions(seed: seed, nodes: 3)
        streams.replicas = random.pick([2, 3, 3])
        streams.partitionsMax = random.between(streams.partitions...8)
        level = .newest
        shard.tickNanoseconds = max(shard.tickNanoseconds, 50_000_000)
        shard.snapshotBytesPerSecond = 1_000_000
        snapshotChunkBytes = max(snapshotChunkBytes, 10_000)
    }

    /// Empty in runs without racks.
    func rack(ofNode index: Int) -> String { racks == 0 ? "" : "rack-\(index % racks)" }

    /// A fourth rack is in a region of its own.
    func region(ofNode index: Int) -> String { racks == 4 && index % racks == 3 ? "west" : "east" }
}
