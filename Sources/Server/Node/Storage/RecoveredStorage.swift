internal import MartletController
internal import MartletEnvironment
internal import MartletEtcdFront
internal import MartletGroups
internal import MartletKeyspace
internal import MartletModel
internal import MartletNodeRuntime
internal import MartletNodeSettings
internal import MartletRaftCore
internal import MartletStorage
internal import MartletSystemEnvironment

/// What a shard finds on disk, and the threads that go on writing there.
struct RecoveredStorage: Sendable {
    let id: ShardID
    let storage: StorageThreads
    let replicas: [RecoveredReplica]
    let held: HeldReplicas
    let boots: UInt64
    let startsWithoutErasure: Int
    let watermark: DiskWatermark
    let layout: DiskLayout

    /// What was found damaged, repaired since or not.
    let damages: [StorageError]

    /// Whether any group has lost data, now or in an earlier run, that is not repaired yet.
    let isDamaged: Bool

    /// The highest group that the shard stores, or that its snapshot of the metadata has assigned.
    let lastGroup: GroupID

    func shard(
        of configuration: NodeConfiguration,
        map: ShardMap,
        resources: NodeResources
    ) -> Shard {
        var settings = ShardSettings()
        settings.pools = configuration.pools
        settings.quotaBytes = configuration.quotaBytes
        settings.historyRetention = configuration.historyRetention
        settings.recordMemoryBytes = configuration.recordMemoryBytes
        settings.recordCacheBytes = configuration.memory.recordCacheBytes
        settings.snapshotBytes = configuration.memory.logBytes
        settings.logBudgetBytes = configuration.memory.allLogsBytes / map.count
        settings.heldLogBytesMax = 2 * configuration.memory.allLogsBytes
        settings.values = configuration.memory.valueSettings
        settings.values.responseBytesMax = max(
            settings.values.responseBytesMax,
            configuration.frontSettings.limits.loadedBytesMin
        )
        settings.referencedBytesMin = ExtentPolicy().smallPayloadBytesMin
        settings.diskReserveBytes = layout.reserveBytes
        settings.batchDelayNanoseconds = 2_000_000
        settings.apply(configuration.raftTiming)
        let tick = settings.tickNanoseconds
        settings.eraseAfterTicks = configuration.eraseAfterNanoseconds.map { Int($0 / tick) }
        settings.startsWithoutErasure = startsWithoutErasure
        if id == .home { Self.reportRounding(of: configuration) }
        return Shard(
            node: configuration.id,
            peers: configuration.firstPeers.map(\.node),
            boots: boots,
            settings: settings,
            recovered: replicas,
            held: held,
            watermark: watermark,
            seed: SystemRandomSource().next(),
            id: id,
            map: map,
            resources: resources
        )
    }

    private static func reportRounding(of configuration: NodeConfiguration) {
        let timing = configuration.raftTiming
        let (heartbeat, election) = (timing.heartbeatMilliseconds, timing.electionMilliseconds)
        guard
            (configuration.heartbeatMilliseconds ?? heartbeat) != heartbeat
                || (configuration.electionMilliseconds ?? election) != election
        else { return }
        let record = LogRecord(
            .warn,
            "rounded the heartbeat interval or election timeout to the timer resolution",
            [.number("heartbeat_ms", UInt64(heartbeat)), .number("election_ms", UInt64(election))]
        )
        configuration.log.open(node: configuration.name).tell(record)
    }

    /// Opens a shard's journal and snapshots on the threads that will own them.
    static func recover(
        _ id: ShardID,
        by plan: RecoveryPlan
    ) async throws(CLIError) -> RecoveredStorage {
        do {
            return try await open(id, by: plan)
        } catch {
            throw error as? CLIError
                ?? CLIError(
                    failure: "cannot recover from \(plan.directory.path)",
                    cause: "\(error)",
                    fix: "do not change the directory; see docs/operations/recovery.md#damaged-data"
                )
        }
    }

    private static func open(_ id: ShardID, by plan: RecoveryPlan) async throws -> RecoveredStorage
    {
        let journal = IOThread<JournalThread<SystemDisk>?>(name: "journal-\(id)", isQuick: true) {
            nil
        }
        let snapshots = IOThread<SnapshotThread<GroupsDisk>?>(name: "snapshots-\(id)") { nil }
        let seeds = plan.stored.seeds(of: id)
        let commits = SystemDisk.IOClass.commit { job in snapshots.submit { _ in job() } }
        let ledger = ExtentLedger(try plan.extentPolicy(of: id))
        // In parallel, because one waits for the disk while the other decodes.
        async let scanning = journal.open {
            try scanJournal(of: id, by: plan, as: commits, ledger, into: &$0)
        }
        async let loading = snapshots.open {
            try loadSnapshots(of: id, seeds, by: plan, ledger, into: &$0)
        }
        let (index, journalDamages, batch) = try await scanning
        let (loaded, folders) = try await loading
        let (groups, found) = try await snapshots.open { thread in
            var found = loaded
            let groups = try thread?.replay(
                index,
                over: &found,
                recordBytes: plan.configuration.recordMemoryBytes / plan.shardCount,
                hasPeers: plan.stored.hasPeers
            )
            return (groups ?? [], found)
        }
        let disk = DiskCondition(
            hasPeers: plan.stored.hasPeers,
            isJournalDamaged: !journalDamages.isEmpty
        )
        let replicas = try Recovery.replicas(
            of: seeds,
            journal: groups,
            snapshots: found.loaded,
            on: disk
        )
        var known = folders + groups.map(\.group)
        for case .control(let image) in replicas.map(\.source) { known.append(image.lastGroup) }
        let damages = journalDamages + found.damages
        return RecoveredStorage(
            id: id,
            storage: StorageThreads(journal: journal, snapshots: snapshots, of: id, plan: plan),
            replicas: replicas,
            held: HeldReplicas(besides: seeds, journal: groups, snapshots: found, on: disk),
            boots: plan.directory.boots,
            startsWithoutErasure: ErasureRecord(of: id, in: plan.directory)
                .countStartsWithoutErasure(),
            watermark: DiskWatermark(incarnation: plan.directory.incarnation, batch: batch),
            layout: plan.layout,
            damages: damages,
            isDamaged: !damages.isEmpty || groups.contains(where: \.isDamaged)
                || replicas.contains(where: \.isDamaged),
            lastGroup: known.max() ?? .lastReserved
        )
    }

    /// Checks the journal against the other shards' before anything is replayed from it.
    private static func scanJournal(
        of id: ShardID,
        by plan: RecoveryPlan,
        as ioClass: SystemDisk.IOClass,
        _ ledger: ExtentLedger,
        into thread: inout JournalThread<SystemDisk>?
    ) throws -> (index: JournalIndex, damages: [StorageError], durableBatch: UInt64) {
        let (journal, index) = try Journal.scan(
            on: plan.directory.disk(as: ioClass),
            in: id.journalFolder,
            settings: journalSettings(plan, ledger)
        )
        try plan.stored.checkJournal(
            of: id,
            durableBatch: journal.durableBatchNumber,
            groups: index.groups.map(\.group),
            isDamaged: !journal.damages.isEmpty
        )
        thread = JournalThread(journal)
        return (index, journal.damages, journal.durableBatchNumber)
    }

    /// Also returns the groups that have a folder.
    private static func loadSnapshots(
        of id: ShardID,
        _ seeds: [GroupSeed],
        by plan: RecoveryPlan,
        _ ledger: ExtentLedger,
        into thread: inout SnapshotThread<GroupsDisk>?
    ) throws -> (LoadedSnapshots, [GroupID]) {
        let disk = plan.directory.disk(
            floor: plan.layout.segmentFloor,
            as: .background(plan.scheduler)
        )
        let files = id.groupsDisk(on: disk, cipher: plan.cipher, ledger: ledger)
        let store = try SnapshotStore(on: files, in: id.groupsFolder, settings: JournalSettings())
        let folders = try store.groups()
        try plan.stored.checkOwner(of: folders, in: id.groupsFolder, is: id)
        var segments = SegmentSettings()
        segments.segmentBytes = plan.layout.segmentBytes
        segments.compactionPool = plan.configuration.pools.requests
        segments.filesOpenMax = Descriptors.budget.withShards(plan.shardCount).openSegments
        let valueFiles = plan.configuration.memory.valueFileSettings
        thread = SnapshotThread(store, segments: segments, valueFiles: valueFiles)
        return (
            try Recovery.snapshots(of: seeds, in: store, hasPeers: plan.stored.hasPeers), folders
        )
    }

    private static func journalSettings(
        _ plan: RecoveryPlan,
        _ ledger: ExtentLedger
    ) -> JournalSettings {
        var settings = JournalSettings()
        // What no client can guess, no client can forge a batch of within a value.
        settings.salt = SystemRandomSource().next()
        settings.fileBytes = plan.layout.journalFileBytes
        settings.isRepairable = plan.stored.hasPeers
        settings.ledger = ledger
        settings.cipher = plan.cipher
        return settings
    }
}

extension IOThread {
    /// Runs `body` on the thread, and hands over what it returns or throws.
    func open<Value: Sendable>(
        _ body: @escaping @Sendable (inout State) throws -> Value
    ) async throws -> Value {
        try await withCheckedThrowingContinuation { continuation in
            submit { state in
                continuation.resume(with: Result { try body(&state) })
            }
        }
    }
}
