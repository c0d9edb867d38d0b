public import MartletEnvironment
public import MartletKeyspace
public import MartletModel
internal import MartletRaftCore
public import MartletStorage

/// What one stopped node has on its disk.
public struct Survivor: Sendable {
    /// Reads from the node's value files like a `ValueReader`, on any thread.
    public typealias ReadValue =
        @Sendable (ValueHandle, ValueManifest, GroupID, ShardID) throws(StorageError) -> ByteSlice

    public let node: NodeID
    public let name: String
    let incarnation: Incarnation
    let seeded: [RecoveredReplica]
    let held: [HeldReplicas]
    private let map: ShardMap
    private let readValue: ReadValue

    /// `seeded` are the home shard's groups that need no metadata, and `held` has each shard's other groups.
    public init(
        _ node: NodeID,
        name: String,
        incarnation: Incarnation,
        seeded: [RecoveredReplica],
        held: [HeldReplicas],
        map: ShardMap,
        readValue: @escaping ReadValue
    ) {
        self.node = node
        self.name = name
        self.incarnation = incarnation
        self.seeded = seeded
        self.held = held
        self.map = map
        self.readValue = readValue
    }

    func copy(ofSeeded group: GroupID) throws(ForcedRecoveryError) -> GroupCopy {
        guard let replica = seeded.first(where: { $0.id == group }) else { throw .noMetadata }
        return GroupCopy(
            node: node,
            name: name,
            shard: .home,
            replica: replica,
            readValue: readValue
        )
    }

    /// The group's replica; one that the node has given away is empty and damaged.
    func copy(of wanted: WantedGroup) throws(ForcedRecoveryError) -> GroupCopy {
        let isOnHome = wanted.kind == .coordinator && !map.spreadsCoordinators
        let shard = isOnHome ? .home : map.shard(of: wanted.id)
        let held = held[shard.number]
        let voters = wanted.founders.contains(node) ? wanted.founders : []
        let seed = GroupSeed(
            id: wanted.id,
            source: .empty(wanted.kind),
            configuration: GroupConfiguration(voters: voters.map { ReplicaID($0.number) })
        )
        let isDropped = held.changeOfDrop(wanted.id) != nil
        do throws(RecoveryError) {
            let replica = try Recovery.replica(
                of: seed,
                isDropped ? nil : held[wanted.id],
                mayBeLost: isDropped || held.disk.isJournalDamaged,
                hasPeers: true
            )
            return GroupCopy(
                node: node,
                name: name,
                shard: shard,
                replica: replica,
                readValue: readValue
            )
        } catch {
            throw .unreadable(error)
        }
    }
}
