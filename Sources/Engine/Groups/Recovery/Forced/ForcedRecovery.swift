internal import MartletBytes
public import MartletControlPlane
public import MartletController
internal import MartletCoordinators
internal import MartletJournal
public import MartletModel
internal import MartletRaftCore

/// Why a node's data cannot become a cluster.
public enum ForcedRecoveryError: Error, Sendable, Equatable, CustomStringConvertible {
    case noMetadata
    case notMember
    case newerVersion
    case unreadable(RecoveryError)
    case writeFailed(String)

    public var description: String {
        switch self {
        case .noMetadata: "it holds no cluster metadata: the node never took part in a cluster"
        case .notMember: "the node was removed from its cluster, or had not finished joining it"
        case .newerVersion: "its metadata was written by a newer version of Martlet"
        case .unreadable(let error): "\(error)"
        case .writeFailed(let reason): reason
        }
    }
}

/// The journal entries that make one node's replicas a cluster of their own (ADR 28).
///
/// Every log is kept to its end, because an acknowledged write may be committed without this node knowing.
/// Groups that are finished are left alone, so planning again after a crash yields the remaining work.
public struct ForcedRecovery: Sendable {
    public enum Scope: Sendable, Equatable {
        /// Removes all other members, and takes over every group.
        case cluster(recreatesLostPartitions: Bool)

        /// Only recreates lost partitions; does nothing unless the node is the only member.
        case lostPartitions
    }

    /// A coordinator's producer IDs continue at this many times the number of removed members.
    ///
    /// Partitions would discard the batches of a producer with a reused ID as duplicates. Every recovery
    /// removes members, and the product stays below a coordinator's 2⁴⁰ IDs.
    static let producerIDsPerRemoval: Int64 = 1 << 26

    /// Indexed by shard.
    public private(set) var rewrites: [ShardRewrite]
    public private(set) var report = RecoveryReport()

    /// The control group's other voters, and how many of them form a quorum with this node.
    public let otherVoters: [MemberRecord]
    public let otherVotersForQuorum: Int

    private let node: NodeID
    private let scope: Scope

    /// The metadata at the end of the control group's log, before any member is removed.
    private let image: MetadataImage

    /// `seeded` are the home shard's groups that need no metadata, and `held` has each shard's other groups.
    public init(
        _ scope: Scope,
        on node: NodeID,
        seeded: [RecoveredReplica],
        held: [HeldReplicas],
        map: ShardMap
    ) throws(ForcedRecoveryError) {
        guard let control = seeded.first(where: { $0.id == .control }) else { throw .noMetadata }
        var controller = try Self.replay(control)
        let image = controller.image
        guard image.isFounded else { throw .noMetadata }
        guard image.member(node) != nil else { throw .notMember }
        self.node = node
        self.scope = scope
        self.image = image
        rewrites = held.map { _ in ShardRewrite() }
        let latest = control.latestConfiguration.voters.map { NodeID($0.number) }
        let voters = latest.isEmpty ? image.votingMembers : latest
        otherVoters = image.members.filter { $0.id != node && voters.contains($0.id) }
        otherVotersForQuorum = voters.count / 2 + (voters.contains(node) ? 0 : 1)
        guard scope != .lostPartitions || image.members.count == 1 else { return }
        let records = Self.removeMembers(besides: node, from: &controller)
        report.removedMembers = image.members.map(\.id).filter { $0 != node }
        let firstProducer = Int64(controller.image.removed.count) * Self.producerIDsPerRemoval
        if scope != .lostPartitions {
            for replica in seeded { recover(seeded: replica, records: records) }
            discardGroups(after: image.lastGroup, in: held)
        }
        for wanted in WantedGroup.all(image) where wanted.id > .lastReserved {
            let isOnHome = wanted.kind == .coordinator && !map.spreadsCoordinators
            let shard = isOnHome ? 0 : map.shard(of: wanted.id).number
            try recover(wanted, from: held[shard], of: shard, firstProducer: firstProducer)
        }
    }

    /// The metadata at the end of the control group's log.
    private static func replay(
        _ control: RecoveredReplica
    ) throws(ForcedRecoveryError) -> Controller {
        guard case .control(let image) = control.source else { throw .noMetadata }
        var controller = Controller(image: image)
        let catalog = CommandCatalog()
        for (kind, body) in control.commands {
            guard catalog[kind] != nil else { throw .newerVersion }
            if let record = try? ClusterRecord(kind, decoding: body) {
                _ = controller.apply(record)
            }
        }
        return controller
    }

    /// Applies and returns the records that leave `node` as the only member, with all replicas.
    ///
    /// The node may have missed topics and longer retentions, so they also pause automatic deletion.
    private static func removeMembers(
        besides node: NodeID,
        from controller: inout Controller
    ) -> [ClusterRecord] {
        let image = controller.image
        var records: [ClusterRecord] = []
        if image.member(node)?.isLearner == true { records.append(.memberPromoted(node)) }
        if image.isLeaving(node) { records.append(.memberRemoval(node, .cancel)) }
        if image.isDrained(node) { records.append(.memberDrained(node, false)) }
        records += image.members.filter { $0.id != node }.map { .memberRemoved($0.id) }
        if image.identity != nil { records.append(.identityRetired) }
        if let level = image.level, level < .lifecycle {
            // A cluster that stays at this level has no cluster settings, and could not resume.
            for topic in image.topics {
                records.append(.deletionPaused("forced recovery", topic: topic.name))
            }
        } else if image.deletionPause == nil {
            records.append(.deletionPaused("forced recovery", topic: nil))
        }
        for record in records { _ = controller.apply(record) }
        return records
    }

    /// The control group and the default keyspace come online with whatever they have.
    private mutating func recover(seeded replica: RecoveredReplica, records: [ClusterRecord]) {
        let isControl = replica.id == .control
        let isComplete = !replica.isDamaged && replica.lastIndex > .zero
        let name = isControl ? "cluster metadata" : "keyspace \(KeyspaceName.ofDefault)"
        note(name, isComplete ? .recovered : .incomplete, replica)
        let commands = isControl ? records.map(\.command) : []
        guard !commands.isEmpty || !replica.isAlone(on: node) || !replica.storesConfiguration else {
            return
        }
        rewrites[ShardID.home.number].takeOver(replica, by: node, commands: commands)
    }

    /// Damaged metadata may have forgotten groups, whose data the next groups with their IDs would inherit.
    private mutating func discardGroups(after lastGroup: GroupID, in held: [HeldReplicas]) {
        for (shard, replicas) in held.enumerated() {
            for group in replicas.groups where group > lastGroup {
                rewrites[shard].drop(group)
                report.groups.append(.init(name: "group \(group)", outcome: .discarded))
            }
        }
    }

    private mutating func recover(
        _ wanted: WantedGroup,
        from held: HeldReplicas,
        of shard: Int,
        firstProducer: Int64
    ) throws(ForcedRecoveryError) {
        let replica = try stored(wanted, in: held)
        // An intact founder's empty log is a prefix like any other: the group is new.
        let isLost =
            replica.lastIndex == .zero && (replica.isDamaged || !wanted.founders.contains(node))
        guard scope != .lostPartitions || isLost && wanted.kind == .partition else { return }
        if replica.isAlone(on: node) { return note(wanted.name, .recovered, replica) }
        if isLost {
            guard recreates(wanted) else { return note(wanted.name, .lost, replica) }
            if held.has(wanted.id) { rewrites[shard].erase(wanted.id) }
            note(wanted.name, .recreated, replica)
        } else {
            let isComplete =
                !replica.isDamaged && replica.lastIndex > .zero && wanted.isHeld(by: node)
                && !wanted.isArriving(at: node)
            note(wanted.name, isComplete ? .recovered : .incomplete, replica)
        }
        let commands = Self.skipProducerIDs(before: firstProducer, in: replica)
        rewrites[shard].takeOver(replica, by: node, commands: commands)
    }

    /// An empty keyspace would have no users and accept anyone, so it is never recreated.
    ///
    /// Nor is a partition whose topic is pinned to other regions.
    private func recreates(_ wanted: WantedGroup) -> Bool {
        guard let topic = image.partition(of: wanted.id)?.topic else {
            return wanted.kind == .coordinator
        }
        let regions = topic.policy.regions
        return scope != .cluster(recreatesLostPartitions: false)
            && (regions.isEmpty || regions.contains(image.region(of: node) ?? ""))
    }

    /// The group's replica; one that the node has given away is empty and damaged.
    private func stored(
        _ wanted: WantedGroup,
        in held: HeldReplicas
    ) throws(ForcedRecoveryError) -> RecoveredReplica {
        let voters = wanted.founders.contains(node) ? wanted.founders : []
        let seed = GroupSeed(
            id: wanted.id,
            source: .empty(wanted.kind),
            configuration: GroupConfiguration(voters: voters.map { ReplicaID($0.number) })
        )
        let isDropped = held.changeOfDrop(wanted.id) != nil
        do throws(RecoveryError) {
            return try Recovery.replica(
                of: seed,
                isDropped ? nil : held[wanted.id],
                mayBeLost: isDropped || held.disk.isJournalDamaged,
                hasPeers: true
            )
        } catch {
            throw .unreadable(error)
        }
    }

    /// The command that makes a coordinator continue at `first`; none for other groups.
    private static func skipProducerIDs(
        before first: Int64,
        in replica: RecoveredReplica
    ) -> [(kind: CommandKind, body: ByteSlice)] {
        guard case .coordinator(let state) = replica.source else { return [] }
        var taken = state.producersTaken
        for (_, body) in replica.commands {
            if case .takeProducers(let count)? = try? CoordinatorCommand(decoding: body) {
                taken += count
            }
        }
        let count = first > taken ? first - taken : producerIDsPerRemoval
        return [(.coordinate, CoordinatorCommand.takeProducers(count: count).bytes)]
    }

    private mutating func note(
        _ name: String,
        _ outcome: RecoveryReport.Outcome,
        _ replica: RecoveredReplica
    ) {
        report.groups.append(
            RecoveryReport.Group(
                name: name,
                outcome: outcome,
                lastIndex: replica.lastIndex,
                lastTerm: replica.lastTerm
            )
        )
    }
}
