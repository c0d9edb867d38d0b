internal import MartletController
internal import MartletEncryption
internal import MartletEnvironment
internal import MartletGroups
internal import MartletJournal
internal import MartletKeyspace
internal import MartletModel
internal import MartletRaftCore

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
            held = HeldReplicas(besides: seeds, journal: groups, snapshots: found, on: disk)
        } catch {
            throw .recovery(error)
        }
        hasTornSnapshot = !store.torn.isEmpty
        shard = Shard(
            node: node.id,
            peers: Self.firstPeers(of: node, in: host.cluster),
            boots: node.boots,
            settings: options.shard(at: node.level),
            recovered: fixed,
            held: held,
            life: NodeLife(incarnation: node.incarnation, batch: journal.durableBatchNumber),
            seed: options.seed &+ node.id.number &* 7919 &+ node.starts &+ UInt64(id.number) << 32,
            id: id,
            map: map,
            resources: resources
        )
        self.journal = JournalThread(journal)
    }

    private static func open(
        _ volume: SimulatedVolume,
        of node: SimulatedNode,
        _ options: SimulationOptions
    ) throws(Failure) -> (Journal<SimulatedDisk>, JournalIndex, SnapshotStore<GroupsDisk>) {
        let (disk, groups) = (volume.disk, node.groupsDisk(on: volume))
        var settings = JournalSettings()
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

    /// A joining node waits for a majority of these, so a spare that can never join is left out.
    private static func firstPeers(of node: SimulatedNode, in cluster: Cluster) -> [NodeID] {
        let founders = cluster.founders
        let isFounder = founders.contains(node)
        return cluster.nodes.filter { isFounder || founders.contains($0) || !$0.hasReplacedDisk }
            .map(\.id)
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
