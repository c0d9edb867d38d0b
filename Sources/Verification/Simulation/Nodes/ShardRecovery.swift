internal import MartletController
internal import MartletEncryption
internal import MartletEnvironment
internal import MartletGroups
internal import MartletJournal
internal import MartletKeyspace
internal import MartletModel
internal import MartletRaftCore
internal import MartletSegments

/// A shard as recovery has built it from its volume, and what recovery found there.
struct ShardRecovery {
    enum Failure: Error {
        case storage(StorageError)
        case recovery(RecoveryError)
    }

    let id: ShardID
    let shard: Shard
    let journal: JournalThread<SimulatedDisk>
    let snapshots: SnapshotThread<GroupsDisk>
    /// The replicas of the groups that exist from the start.
    private(set) var fixed: [RecoveredReplica]
    /// The replicas that the shard opens once the metadata names them.
    let dynamic: [RecoveredReplica]
    let hasTornSnapshot: Bool

    /// The damage that was found in snapshots and segments.
    let damages: [StorageError]
    private let isJournalDamaged: Bool

    var hasDamagedGroups: Bool { fixed.contains(where: \.isDamaged) }
    var mayLackDynamicGroups: Bool { isJournalDamaged || dynamic.contains(where: \.isDamaged) }

    init(
        _ id: ShardID,
        of node: SimulatedNode,
        _ host: NodeHost,
        _ resources: NodeResources,
        _ options: SimulationOptions
    ) throws(Failure) {
        self.id = id
        let map = ShardMap(count: node.volumes.count)
        let (journal, index, store) = try Self.open(node.volumes[id.number], of: node, options)
        isJournalDamaged = !journal.damages.isEmpty
        let disk = DiskCondition(hasPeers: options.nodes > 1, isJournalDamaged: isJournalDamaged)
        let seeds = id == .home ? Self.seeds(of: node, in: host.cluster) : []
        snapshots = SnapshotThread(
            store,
            chunkBytes: options.snapshotChunkBytes,
            segments: options.streams.segments
        )
        let held: HeldReplicas
        do throws(RecoveryError) {
            var found = try Recovery.snapshots(of: seeds, in: store, hasPeers: disk.hasPeers)
            let groups = try snapshots.replay(
                index,
                over: &found,
                recordBytes: options.shard.recordMemoryBytes / map.count,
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
        } catch {
            throw .recovery(error)
        }
        hasTornSnapshot = !store.torn.isEmpty
        shard = Shard(
            node: node.id,
            peers: node.membersAtAdmission,
            boots: node.boots,
            settings: options.shard(at: node.level),
            recovered: fixed,
            held: held,
            watermark: DiskWatermark(
                incarnation: node.incarnation,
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
        _ options: SimulationOptions
    ) throws(Failure) -> (Journal<SimulatedDisk>, JournalIndex, SnapshotStore<GroupsDisk>) {
        let ledger = ExtentLedger(options.streams.extents)
        let (disk, groups) = (volume.disk, node.groupsDisk(on: volume, ledger: ledger))
        var settings = JournalSettings()
        settings.ledger = ledger
        settings.cipher = node.keys?.cipher
        settings.fileBytes = options.journalFileBytes
        settings.slotBytesMax = options.snapshotSlotBytesMax
        settings.sparesMax = options.journalSparesMax
        settings.isRepairable = options.nodes > 1
        do throws(StorageError) {
            let (journal, index) = try Journal.scan(on: disk, in: "journal", settings: settings)
            return (journal, index, try SnapshotStore(on: groups, in: "groups", settings: settings))
        } catch {
            throw .storage(error)
        }
    }

    /// The groups of a new data directory.
    ///
    /// A spare learns their members from their leaders.
    private static func seeds(of node: SimulatedNode, in cluster: Cluster) -> [GroupSeed] {
        let voters = cluster.founders.map { ReplicaID($0.id.number) }
        let isFounder = cluster.founders.contains(node)
        return GroupSeed.ofNewCluster(isFounder ? GroupConfiguration(voters: voters) : .unknown)
    }
}
