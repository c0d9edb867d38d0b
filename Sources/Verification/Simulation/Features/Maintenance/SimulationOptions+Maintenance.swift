internal import MartletGroups
internal import MartletRaftCore
internal import MartletStorage

extension SimulationOptions {
    /// A streams run in which operators work on the cluster; those of odd seeds are tiered.
    ///
    /// Faults are few and nodes keep production's pace, so that long jobs finish between them.
    init(maintenanceSeed seed: UInt64) {
        self.init(shortCoreSeed: seed, nodes: [3], seconds: 8...10)
        var random = SeededGenerator(seed: seed, subsystem: "maintenance")
        features = [
            PlannedStopWorkload.self, OffsetDeletionWorkload.self, RevisionMirrorWorkload.self,
            ScrapeWorkload.self,
        ]
        let kept: [FaultClass] = [
            .kill, .powerLoss, .powerLossWithinWrite, .quickRestart, .faultPoints, .pause,
            .partitions, .transfers, .compaction, .leases,
        ]
        faults.removeAll { !kept.contains($0) }
        (network, clockDrift, shardsMax, diskLatency) = (.calm, 0, 2, 200_000)
        (faultPause, sparesMajority, leavesSomeBroken) = (2_000_000_000, true, false)
        (keyspaces, clients, watchers, clientPause) = (1, 1, 1, 50_000_000)
        (encrypts, tracesRequests, keyMemoryBytes) = (random.happens(permille: 500), true, 64 << 20)
        shard = ShardSettings()
        (shard.raft.electionTicks, shard.requestTimeoutTicks) = (6, 20)
        (shard.snapshotEntries, shard.recordMemoryBytes) = (40, 4_000)

        streams = StreamsOptions(seed: seed, nodes: nodes)
        (streams.members, streams.consumers, streams.classicConsumers) = (0, 3, 2)
        (streams.hastyProducers, streams.clientPause) = (0, 30_000_000)
        streams.isTiered = !seed.isMultiple(of: 2)
        streams.readsBackUploads = streams.isTiered
        streams.deletingReadersPermille = streams.isTiered ? 0 : 1_000
        (streams.requiresLogin, streams.timestampSpread) = (false, 50)
        streams.addKeys(seed: seed)
        streams.segments.segmentBytes = 2_000
        addReferences()
    }
}
