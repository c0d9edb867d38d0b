internal import MartletController
internal import MartletGroups
internal import MartletKeyspace
internal import MartletModel
internal import MartletRaftCore
internal import MartletStreams

/// The Raft groups that exist in a run, and which of them `RaftMonitor` follows.
final class GroupCatalog: SimulationComponent {
    let context: SimulationContext
    /// The groups that exist from the start: the control group and the default keyspace.
    let fixedGroups: [GroupID] = [.control, .defaultKeyspace]
    /// The keyspaces that `KeyValueWorkload` uses.
    private(set) var keyspaceGroups: [GroupID]
    /// Keyspaces that were created during the run and not dropped yet, in order of creation.
    private(set) var createdKeyspaces: [GroupID] = []
    /// All partitions and coordinators, with their latest known placement.
    private(set) var streamGroups: [ReplicatedGroup] = []
    /// The clients' second keyspace, once it is no longer on every member.
    private var placedKeyspace: ReplicatedGroup?
    private var keyspaceFounders: [GroupID: [NodeID]] = [:]
    private(set) var partitions: [GroupID] = []
    private(set) var coordinators: [GroupID] = []
    /// The coordinators that clients use.
    ///
    /// The others only elect leaders.
    private(set) var activeCoordinators: [GroupID] = []
    /// The groups that a feature's clients write to.
    var featureGroups: [GroupID] = []
    private var droppedKeyspaces: Set<GroupID> = []
    /// Whether a forced recovery has begun, after which no group is followed.
    private(set) var isAbandoned = false
    private var hasLostData = false

    init(_ context: SimulationContext) {
        self.context = context
        keyspaceGroups = context.options.keyspaces > 0 ? [.defaultKeyspace] : []
    }

    /// The groups that faults aim at: the clients' keyspaces or else the control group, and a feature's.
    var busyGroups: [GroupID] {
        featureGroups + (keyspaceGroups.isEmpty ? [.control] : keyspaceGroups)
    }

    /// The control group and the clients' keyspaces.
    var permanentGroups: [GroupID] { fixedGroups + keyspaceGroups.dropFirst() }

    var placedGroups: [ReplicatedGroup] { streamGroups + [placedKeyspace].compactMap(\.self) }

    var activeStreamGroups: [GroupID] { partitions + activeCoordinators }

    /// The followed groups that were created during the run.
    var followedDynamicGroups: [GroupID] {
        hasLostData ? [] : createdKeyspaces + activeStreamGroups
    }

    /// Whether `RaftMonitor` follows the group.
    ///
    /// Once a disk has lost data it follows only the fixed groups: a node cannot report what it lost
    /// of a group that it does not know yet. The groups of tenants and features are not cataloged.
    func isFollowed(_ group: GroupID) -> Bool {
        guard !isAbandoned else { return false }
        guard group > .lastReserved else { return true }
        if !options.features.isEmpty, !createdKeyspaces.contains(group), !isStream(group) {
            return false
        }
        return !hasLostData && !options.hasTenants && !droppedKeyspaces.contains(group)
            && (!coordinators.contains(group) || activeCoordinators.contains(group))
    }

    func isStream(_ group: GroupID) -> Bool { streamGroups.contains { $0.group == group } }

    func isDropped(_ group: GroupID) -> Bool { droppedKeyspaces.contains(group) }

    /// Whether the node should have a replica of the group.
    func isPlaced(_ group: GroupID, on node: NodeID) -> Bool {
        placedGroups.first { $0.group == group }?.replicas.contains(node) ?? true
    }

    func abandon() { isAbandoned = true }

    func noteDataLoss() { hasLostData = true }

    func addClientKeyspace(_ keyspace: KeyspaceRecord) {
        keyspaceGroups.append(keyspace.group)
        keyspaceFounders[keyspace.group] = keyspace.founders
        addKeyspace(keyspace.group)
    }

    func addKeyspace(_ group: GroupID) { createdKeyspaces.append(group) }

    func dropKeyspace(_ group: GroupID) {
        guard let index = createdKeyspaces.firstIndex(of: group) else { return }
        droppedKeyspaces.insert(createdKeyspaces.remove(at: index))
    }

    func addPartition(_ partition: ReplicatedGroup) {
        streamGroups.append(partition)
        partitions.append(partition.group)
    }

    func addCoordinators(_ all: [ReplicatedGroup], active: [GroupID]) {
        precondition(coordinators.isEmpty, "coordinators are created once")
        streamGroups += all
        coordinators = all.map(\.group)
        activeCoordinators = active
    }

    /// Takes over a placement that is newer than the known one, and returns whether it was.
    func updatePlacement(_ placed: ReplicatedGroup) -> Bool {
        if keyspaceGroups.contains(placed.group) {
            guard placedKeyspace.map({ placed.moves.changes > $0.moves.changes }) ?? true else {
                return false
            }
            placedKeyspace = placed
            return true
        }
        guard let index = streamGroups.firstIndex(where: { $0.group == placed.group }),
            placed.moves.changes > streamGroups[index].moves.changes
        else { return false }
        streamGroups[index].replicas = placed.replicas
        streamGroups[index].moves = placed.moves
        return true
    }

    /// The initial state of the groups on a shard that were created during the run and still exist.
    func dynamicSeeds(on shard: ShardID, of map: ShardMap) -> [GroupSeed] {
        dynamicSeeds.filter {
            !isAbandoned && map.shard(of: $0.id) == shard
        }
    }

    private var dynamicSeeds: [GroupSeed] {
        let founders = options.founderIDs
        let keyspaces = createdKeyspaces.map { group in
            GroupSeed(
                id: group,
                source: .keyspace(KeyspaceReplica()),
                configuration: GroupConfiguration(
                    voters: (keyspaceFounders[group] ?? founders).sorted().map {
                        ReplicaID($0.number)
                    }
                )
            )
        }
        return keyspaces
            + streamGroups.map { group in
                GroupSeed(
                    id: group.group,
                    source: coordinators.contains(group.group)
                        ? .coordinator(CoordinatorState()) : .partition(PartitionReplica()),
                    configuration: GroupConfiguration(
                        voters: group.founders.sorted().map { ReplicaID($0.number) }
                    )
                )
            }
    }
}
