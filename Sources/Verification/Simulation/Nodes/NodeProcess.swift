internal import Environment
internal import Groups
internal import Journal
internal import Keyspace
internal import Model
internal import RaftCore

/// The storage of a shard as recovery has opened it, and what was found there.
struct ShardRecovery {
    let journal: JournalThread<SimulatedDisk>
    let snapshots: SnapshotThread<SimulatedDisk>
    /// The replicas of the groups that exist from the start.
    let fixed: [RecoveredReplica]
    /// The replicas that the shard opens once the metadata names them.
    let dynamic: [RecoveredReplica]
    let isJournalDamaged: Bool
    let hasTornSnapshot: Bool

    var hasDamagedGroups: Bool { fixed.contains(where: \.isDamaged) }
    var mayLackDynamicGroups: Bool { isJournalDamaged || dynamic.contains(where: \.isDamaged) }
}

/// One run of a node's process, from recovery to its crash.
final class NodeProcess {
    enum StartFailure: Error {
        case journal(StorageError)
        case recovery(RecoveryError)
    }

    let home: ShardHost
    var shards: [ShardHost] { [home] }

    var durableWatermark: NodeLife {
        NodeLife(
            incarnation: home.node.incarnation,
            batch: home.recovery.journal.durableBatchNumber
        )
    }

    func owner(of group: GroupID) -> ShardHost { home }

    func start() { home.start() }

    func terminate() { home.terminate() }

    init(_ node: SimulatedNode, host: NodeHost, options: SimulationOptions) throws(StartFailure) {
        let peers = host.cluster.nodes.map(\.id)
        let voters = host.cluster.founders.map { ReplicaID($0.id.number) }
        let seeds = GroupSeed.ofNewCluster(
            node.index < options.founders ? GroupConfiguration(voters: voters) : .unknown,
            keyspaces: host.monitors.catalog.keyspaceGroups
        )
        let journal: Journal<SimulatedDisk>
        let groups: [RecoveredGroup]
        let settings = Self.journal(options, peers: peers.count)
        let store: SnapshotStore<SimulatedDisk>
        do throws(StorageError) {
            (journal, groups) = try Journal.open(
                on: node.volumes[0].disk,
                in: "journal",
                settings: settings
            )
            store = try SnapshotStore(on: node.volumes[0].disk, in: "groups", settings: settings)
        } catch {
            throw .journal(error)
        }
        let isJournalDamaged = !journal.damages.isEmpty
        let disk = DiskCondition(hasPeers: peers.count > 1, isJournalDamaged: isJournalDamaged)
        var replicas: [RecoveredReplica]
        let dynamic: [RecoveredReplica]
        let held: HeldReplicas
        do throws(RecoveryError) {
            let found = try Recovery.snapshots(of: seeds, in: store, hasPeers: disk.hasPeers)
            let loaded = found.loaded
            replicas = try Recovery.replicas(
                of: seeds,
                journal: groups,
                snapshots: loaded,
                on: disk
            )
            let dropped = groups.filter(\.isDropped).map(\.group)
            let kept = host.monitors.catalog.dynamicSeeds.filter { !dropped.contains($0.id) }
            dynamic = try Recovery.replicas(of: kept, journal: groups, snapshots: loaded)
            held = HeldReplicas(besides: seeds, journal: groups, snapshots: found, on: disk)
        } catch {
            throw .recovery(error)
        }
        #if MARTLET_MUTANTS
        Self.plant(options.mutant, in: &replicas)
        #endif
        let shard = Shard(
            node: node.id,
            peers: peers,
            boots: node.boots,
            settings: options.shard(at: node.level),
            recovered: replicas,
            held: held,
            life: NodeLife(incarnation: node.incarnation, batch: journal.durableBatchNumber),
            seed: options.seed &+ node.id.number &* 7919 &+ node.starts
        )
        let snapshots = SnapshotThread(
            store,
            chunkBytes: options.snapshotChunkBytes,
            segments: options.streams.segments
        )
        let recovery = ShardRecovery(
            journal: JournalThread(journal),
            snapshots: snapshots,
            fixed: replicas,
            dynamic: dynamic,
            isJournalDamaged: isJournalDamaged,
            hasTornSnapshot: !store.torn.isEmpty
        )
        home = ShardHost(node, host: host, shard: shard, recovery: recovery)
        for group in shard.groupIDs { shard.keyspace(group)?.watches.pace = options.watchPace }
        #if MARTLET_MUTANTS
        Self.plant(options.mutant, in: shard)
        #endif
    }

    private static func journal(_ options: SimulationOptions, peers: Int) -> JournalSettings {
        var settings = JournalSettings()
        settings.fileBytes = options.journalFileBytes
        settings.slotBytesMax = options.snapshotSlotBytesMax
        settings.sparesMax = options.journalSparesMax
        settings.isRepairable = peers > 1
        #if MARTLET_MUTANTS
        settings.mutant = options.mutant?.journal
        #endif
        return settings
    }

    #if MARTLET_MUTANTS
    private static func plant(_ mutant: Mutant?, in shard: Shard) {
        for group in shard.groupIDs { shard.keyspace(group)?.watches.mutant = mutant?.watch }
    }

    private static func plant(_ mutant: Mutant?, in replicas: inout [RecoveredReplica]) {
        for place in replicas.indices {
            guard case .keyspace(var keyspace) = replicas[place].source else { continue }
            keyspace.mutant = mutant?.keyspace
            replicas[place].source = .keyspace(keyspace)
        }
    }
    #endif
}
