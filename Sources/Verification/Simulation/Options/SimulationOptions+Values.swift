internal import MartletController
internal import MartletGroups
internal import MartletKeyspace
internal import MartletRaftCore
internal import MartletStorage

extension SimulationOptions {
    /// A short run whose cluster is mostly available, and whose faults are mostly those of storage.
    init(valuesSeed seed: UInt64) {
        self.init(shortCoreSeed: seed, nodes: [1, 3, 3, 3, 3, 3, 3], seconds: 4...7)
        var random = SeededGenerator(seed: seed, subsystem: "values")
        let frequent: [FaultClass] = [
            .bitRot, .compaction, .quickRestart, .stalledWatchers, .slowValueReads,
            .failedValueReads, .corruptValueReads,
        ]
        let occasional: [FaultClass] = [
            .kill, .powerLoss, .powerLossWithinWrite, .faultPoints, .partitions, .transfers,
            .diskFull, .spaceErrors, .syncError, .readError, .slowDisk, .garbledChunks, .leases,
        ]
        faults = frequent.filter { _ in random.happens(permille: 800) }
        faults += occasional.filter { _ in random.happens(permille: 300) }
        (network, clockDrift, sparesMajority, shardsMax) = (.calm, 0, true, 2)
        (keyspaces, clients, watchers) = (random.pick([1, 1, 1, 2]), 3, 2)
        (clientPause, clientTimeout) = (15_000_000, 100_000_000)
        faultPause = random.pick([80_000_000, 250_000_000])
        (journalFileBytes, revertsKeys) = (65_536, true)
        (shard.raft.electionTicks, shard.raft.heartbeatTicks) = (5, 1)
        shard.storageRetryTicks = random.between(1...4)
    }

    /// Moves keyspaces to tiny value files, behind a cache of a few values.
    mutating func addValueFiles() {
        var random = SeededGenerator(seed: seed, subsystem: "value files")
        usesValueFiles = true
        shard.values.filesFromBytes = random.pick([1, 1, 2_000, 10_000])
        shard.values.inlineBytesMax = random.pick([0, 0, 0, 5])
        shard.values.keysMax = random.pick([1, 3, 4_096])
        shard.values.cacheBytes = random.pick([1, 30, 200, 4_000])
        shard.values.unflushedBytesMin = random.pick([1, 1, 100])
        shard.values.cleaningDelayTicks = random.pick([1, 10, 40])
        // Waiting for flushes would exceed the bound on lease expiry.
        if leaseLatenessMax == nil {
            shard.values.excessBytesMax = random.pick([500, 64 << 20, 64 << 20])
            shard.values.backlogBytesMax = random.pick([2_000, 64 << 20])
        }
        (valueFiles.fileBytes, valueFiles.flushBytesMin) = random.pick([
            (2_000, 250), (16_000, 1_000), (64_000, 1),
        ])
        valueFiles.blockBytes = random.pick([20, 200, 4_000])
        valueFiles.smallFilesMax = random.pick([1, 4, 16])
        valueFiles.bytesCleanedAtOnce = random.pick([1, 2_000, 1 << 20])
        watchPace.bytesPerLoadMax = random.pick([1, 100, watchPace.bytesPerLoadMax])
        // A value must stay current for a while to be evicted.
        keys = random.pick([keys, 12, 40])
        clientPause = max(clientPause, 5_000_000)
        // Only the scrubber finds damage to a value that nobody reads.
        shard.scrubBytesPerSecond = max(shard.scrubBytesPerSecond, 100_000)
        shard.values.writtenBytesMax = random.pick([.max, shard.values.cacheBytes / 4])
        shard.values.supersededTicks = random.pick([1, 20])
    }

    /// Fails value reads for longer than a watch retries them.
    mutating func addValueOutages() {
        (shard.tickNanoseconds, shard.storageRetryTicks) = (10_000_000, 1)
        (valueOutage, watcherPauseMax) = (1_000_000_000, 800_000_000)
    }

    /// Gives a run that writes no keys one slow client and a watcher.
    mutating func addKeyClient() {
        guard clients == 0 else { return }
        (keyspaces, clients, watchers) = (1, 1, 1)
        clientPause = max(clientPause, faultSeconds * 2_000_000)
    }

    /// Runs erasure passes, up to about fifty while faults are injected.
    mutating func addErasure() {
        var random = SeededGenerator(seed: seed, subsystem: "erasure")
        let faultTicks = Int(faultSeconds * 1_000_000_000 / shard.tickNanoseconds)
        shard.eraseAfterTicks = max(faultTicks / 25, random.pick([20, 60, 200]))
        journalFileBytes = min(journalFileBytes, 65_536)
        streams.extents.holesFreeSpace = random.happens(permille: 500)
    }

    var erases: Bool { shard.eraseAfterTicks != nil }

    var storageDescription: String {
        let values = usesValueFiles ? "\(shard.values), \(valueFiles)" : "no value files"
        return "\(values); \(shard.eraseAfterTicks.map { "erases after \($0)" } ?? "no erasure")"
    }
}
