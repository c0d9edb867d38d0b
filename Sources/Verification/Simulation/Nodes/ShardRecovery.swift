internal import MartletController
internal import MartletEnvironment
internal import MartletGroups
internal import MartletKeyspace
internal import MartletModel
internal import MartletNode
internal import MartletNodeSettings
internal import MartletRaftCore
internal import MartletStorage
internal import MartletSystemEnvironment

/// A shard as recovery has built it from its volume, and what recovery found there.
struct ShardRecovery {
    let id: ShardID
    let shard: Shard
    let journal: JournalThread<SimulatedDisk>
    let snapshots: SnapshotThread<GroupsDisk>
    /// The replicas of the groups that exist from the start.
    private(set) var fixed: [RecoveredReplica]
    /// The replicas that the shard opens once the metadata names them.
    private(set) var dynamic: [RecoveredReplica]
    private(set) var held: HeldReplicas
    let hasTornSnapshot: Bool

    /// The damage that was found in snapshots and segments.
    let damages: [StorageError]
    private let isJournalDamaged: Bool

    var hasDamagedGroups: Bool { fixed.contains(where: \.isDamaged) }
    var mayLackDynamicGroups: Bool { isJournalDamaged || dynamic.contains(where: \.isDamaged) }

    /// Drops the recovered states, which would pin their value files.
    mutating func releaseReplicas() { (fixed, dynamic, held) = ([], [], HeldReplicas()) }

    /// Recovers every shard of the node.
    static func all(
        of node: SimulatedNode,
        _ stored: StoredNode,
        _ host: NodeHost,
        _ options: SimulationOptions
    ) throws -> [ShardRecovery] {
        let resources = NodeResources(
            shardCount: stored.map.count,
            diskReserveBytes: options.shard.diskReserveBytes,
            keyMemory: options.keyMemoryBytes.map { KeyMemory(node: node.id, limitBytes: $0) },
            partitionStateBytes: options.shard.partitionStateBytes
        )
        return try stored.map.shards.map {
            try Self($0, of: node, stored, host, resources, options)
        }
    }

    private init(
        _ id: ShardID,
        of node: SimulatedNode,
        _ stored: StoredNode,
        _ host: NodeHost,
        _ resources: NodeResources,
        _ options: SimulationOptions
    ) throws {
        self.id = id
        let (map, volume) = (stored.map, node.volumes[id.number])
        let (journal, index, store) = try Self.open(volume, of: node, stored, options)
        isJournalDamaged = !journal.damages.isEmpty
        try stored.checkJournal(
            of: id,
            durableBatch: journal.durableBatchNumber,
            groups: index.groups.map(\.group),
            isDamaged: isJournalDamaged
        )
        let disk = DiskCondition(hasPeers: stored.hasPeers, isJournalDamaged: isJournalDamaged)
        let seeds = stored.seeds(of: id)
        snapshots = SnapshotThread(
            store,
            chunkBytes: options.snapshotChunkBytes,
            segments: options.streams.segments,
            valueFiles: options.valueFiles
        )
        var found = try Recovery.snapshots(of: seeds, in: store, hasPeers: disk.hasPeers)
        let groups = try snapshots.replay(
            index,
            over: &found,
            recordBytes: options.streams.replayBytes ?? options.shard.recordMemoryBytes / map.count,
            hasPeers: disk.hasPeers
        ) { host.monitors.streams.replayed($0, to: $1, $2, on: node) }
        fixed = try Recovery.replicas(
            of: seeds,
            journal: groups,
            snapshots: found.loaded,
            on: disk
        )
        let kept = host.monitors.catalog.dynamicSeeds(on: id, of: map).filter { seed in
            !groups.contains { $0.isDropped && $0.group == seed.id }
        }
        dynamic = try Recovery.replicas(of: kept, journal: groups, snapshots: found.loaded)
        damages = found.damages
        held = HeldReplicas(besides: seeds, journal: groups, snapshots: found, on: disk)
        hasTornSnapshot = !store.torn.isEmpty
        shard = Shard(
            node: node.id,
            peers: stored.configuration.firstPeers.map(\.node),
            boots: stored.directory.boots,
            settings: options.shard(at: node.level),
            recovered: fixed,
            held: held,
            watermark: DiskWatermark(
                incarnation: stored.directory.incarnation,
                batch: journal.durableBatchNumber
            ),
            seed: options.seed &+ node.id.number &* 7919 &+ node.starts &+ UInt64(id.number) << 32,
            id: id,
            map: map,
            resources: resources
        )
        // Simulated records are too small for the real bounds to hold any back.
        if options.seed % 3 == 0 { shard.engine.journal.boundBulk(to: 128...1_024) }
        self.journal = JournalThread(journal)
    }

    private static func open(
        _ volume: SimulatedVolume,
        of node: SimulatedNode,
        _ stored: StoredNode,
        _ options: SimulationOptions
    ) throws -> (Journal<SimulatedDisk>, JournalIndex, SnapshotStore<GroupsDisk>) {
        let ledger = ExtentLedger(options.streams.extents)
        let (disk, groups) = (volume.disk, node.groupsDisk(on: volume, ledger: ledger))
        var settings = JournalSettings()
        settings.ledger = ledger
        settings.cipher = node.keys?.cipher
        settings.fileBytes = options.journalFileBytes
        settings.slotBytesMax = options.snapshotSlotBytesMax
        settings.sparesMax = options.journalSparesMax
        settings.isRepairable = stored.hasPeers
        let (journal, index) = try Journal.scan(on: disk, in: "journal", settings: settings)
        return (journal, index, try SnapshotStore(on: groups, in: "groups", settings: settings))
    }
}
