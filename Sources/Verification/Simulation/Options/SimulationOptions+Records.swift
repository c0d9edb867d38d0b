internal import MartletController
internal import MartletGroups
internal import MartletStorage

extension SimulationOptions {
    /// Enables some of the rarer paths by which records are found, deleted, recovered and rejected.
    mutating func varyRecordStorage() {
        var random = SeededGenerator(seed: seed, subsystem: "record storage")
        if random.happens(permille: 300) { streams.replayBytes = random.pick([1, 1_000]) }
        if random.happens(permille: 300) { streams.extents.holesFreeSpace = false }
        if random.happens(permille: 300) { shard.diskReserveBytes = random.pick([8_000, 200_000]) }
        if streams.isTiered, random.happens(permille: 300) { addSalvage() }
        var cache = SeededGenerator(seed: seed, subsystem: "record cache")
        shard.recordCacheBytes = cache.pick([0, 0, 3_000, 30_000])
        guard random.happens(permille: 600) else { return }
        streams.timestampSpread = random.pick([1, 50, 500])
        shard.recordMemoryBytes = random.pick([4_000, 4_000, shard.recordMemoryBytes])
        if !streams.salvages, random.happens(permille: 500) {
            streams.retentionMilliseconds = random.pick([1_000, 3_000])
        }
    }

    /// Every record keeps an intact local copy, so that accepting a loss may give up none.
    private mutating func addSalvage() {
        streams.salvages = true
        (streams.keys, streams.deletingReadersPermille, streams.hastyProducers) = (0, 0, 0)
        faults.removeAll { $0 == .bitRot || $0 == .readError }
    }
}
