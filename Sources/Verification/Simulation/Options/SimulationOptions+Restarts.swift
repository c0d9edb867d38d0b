internal import MartletGroups
internal import MartletRaftCore
internal import MartletStorage

// What an operator may change between two starts of a node.
extension SimulationOptions {
    /// Nil if nothing is changed for this start.
    func changed(atStart number: UInt64, of place: Int) -> SimulationOptions? {
        guard has(.settings), number > 1 else { return nil }
        var random = SeededGenerator(seed: seed &+ number, subsystem: "settings", number: place)
        guard random.happens(permille: 400) else { return nil }
        var options = self
        options.journalFileBytes = random.pick([4_096, 16_384, 65_536, 1 << 20])
        options.snapshotChunkBytes = random.pick([snapshotChunkBytes, 10_000, 256 * 1024])
        options.shard.snapshotEntries = random.pick([3, 40, 200, 200_000])
        options.shard.snapshotBytes = random.pick([500, 20_000, 256 << 20])
        options.shard.raft.catchUpEntries = random.pick([0, 10, 5_000])
        options.shard.raft.inflightAppendsMax = random.pick([1, 16, 256])
        options.shard.raft.appendBytesMax = random.pick([1, 300, 1 << 20])
        options.shard.raft.applyBytesMax = random.pick([1, 500, 4 << 20])
        options.shard.raft.quiesceTicks = random.pick([0, shard.raft.quiesceTicks])
        options.streams.segments.segmentBytes = random.pick([500, 5_000, 64 << 20])
        if random.happens(permille: 300) { options.shard.logBudgetBytes = 8_000 }
        return options
    }
}
