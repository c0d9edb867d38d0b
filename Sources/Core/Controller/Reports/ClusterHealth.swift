public import MartletModel

/// What one node knows of the leaders and in-sync replicas of all groups.
///
/// It lists only exceptions, so it is small in a healthy cluster.
public struct GroupObservations: Sendable {
    public var down: [NodeID]

    /// The members whose replicas are being rebuilt elsewhere; their racks do not count as available.
    public var dead: [NodeID]

    /// The groups without a known leader.
    public var leaderlessGroups: Set<GroupID> = []

    /// The in-sync replicas of the placed groups in which they are not just the established ones.
    public var inSyncExceptions: [GroupID: [NodeID]] = [:]

    /// The nodes whose replica cannot vote, or needs records that only the other replicas have.
    public var impaired: [GroupID: [NodeID]] = [:]

    /// The voters in the control group's log: two sets in a joint configuration, none if not known.
    ///
    /// They stand for those of all groups on every member, which follow the control group.
    public var controlVoterSets: [[NodeID]] = []

    public init(down: [NodeID] = [], dead: [NodeID] = []) {
        self.down = down
        self.dead = dead
    }
}

/// The groups that are unavailable or short of replicas, and the members that can be stopped.
///
/// The counts are exact, and the lists are bounded.
public struct ClusterHealth: Sendable {
    /// The most groups in each list of problems.
    public static let listedGroupsMax = 100

    public struct UnhealthyGroup: Sendable, Equatable {
        public let group: GroupID
        public let inSyncCount: Int
        public let desiredCount: Int

        /// The assigned nodes that are not in sync.
        public let missing: [NodeID]
    }

    public struct Violation: Sendable, Equatable {
        public let group: GroupID
        public let rule: PlacementViolation
    }

    public struct Member: Sendable, Equatable {
        public let id: NodeID
        public let isDown: Bool

        /// The groups that have no leader or no in-sync majority without this member.
        public fileprivate(set) var groupsAtRisk = GroupTally()
    }

    public private(set) var groupCount = 0

    /// Groups without a leader or a live majority.
    public private(set) var leaderless: [UnhealthyGroup] = []
    public private(set) var leaderlessCount = 0

    /// Groups with a leader and fewer in-sync replicas than they should have.
    public private(set) var underReplicated: [UnhealthyGroup] = []
    public private(set) var underReplicatedCount = 0

    public private(set) var violations: [Violation] = []
    public private(set) var violationCount = 0

    /// Sorted by ID.
    public private(set) var members: [Member]

    private let topology: Topology

    /// Evaluates the control group, the default keyspace and then the groups of `auditPlacement`.
    public init(_ image: MetadataImage, _ observed: GroupObservations) {
        topology = Topology(image)
        members = image.members.map { Member(id: $0.id, isDown: observed.down.contains($0.id)) }
        let controlVoters = image.controlVoters
        let everywhere =
            observed.controlVoterSets.isEmpty ? [controlVoters] : observed.controlVoterSets
        let liveVoters = members.map(\.id).filter { id in
            isUp(id) && everywhere.contains { $0.contains(id) }
        }
        func addOnEveryMember(_ group: GroupID) {
            let state = GroupState(
                group: group,
                hasLeader: !observed.leaderlessGroups.contains(group),
                voterSets: everywhere,
                inSync: liveVoters.filter { observed.impaired[group]?.contains($0) != true }
            )
            add(state, assigned: controlVoters, desired: controlVoters.count)
        }
        addOnEveryMember(.control)
        addOnEveryMember(.defaultKeyspace)
        for status in image.auditPlacement(dead: observed.dead) {
            let group = status.group
            if status.isPlaced {
                add(
                    state(of: group, observed),
                    assigned: group.replicas,
                    desired: status.desiredReplicas
                )
            } else {
                addOnEveryMember(group.group)
            }
            violationCount += status.violations.count
            for rule in status.violations where violations.count < Self.listedGroupsMax {
                violations.append(Violation(group: group.group, rule: rule))
            }
        }
    }

    private struct GroupState {
        let group: GroupID
        let hasLeader: Bool

        /// The configurations that the group may be in; each needs its own majority.
        let voterSets: [[NodeID]]
        let inSync: [NodeID]
    }

    /// A move changes the voters once its new replicas have caught up, which the metadata does not show.
    private func state(of group: ReplicatedGroup, _ observed: GroupObservations) -> GroupState {
        let inSync = (observed.inSyncExceptions[group.group] ?? group.establishedReplicas).filter {
            isUp($0) && observed.impaired[group.group]?.contains($0) != true
        }
        let arriving = group.arriving
        let mayHaveMoved =
            group.moves.areUnderWay
            && (arriving.isEmpty || arriving.contains(where: inSync.contains))
        return GroupState(
            group: group.group,
            hasLeader: !observed.leaderlessGroups.contains(group.group),
            voterSets: [group.establishedReplicas] + (mayHaveMoved ? [group.replicas] : []),
            inSync: inSync
        )
    }

    private mutating func add(_ state: GroupState, assigned: [NodeID], desired: Int) {
        groupCount += 1
        // A leader that has just lost its majority has not stepped down yet.
        let isLed =
            state.hasLeader && state.voterSets.contains { $0.count(where: isUp) > $0.count / 2 }
        if !isLed || state.inSync.count < desired {
            let entry = UnhealthyGroup(
                group: state.group,
                inSyncCount: state.inSync.count,
                desiredCount: desired,
                missing: assigned.filter { !state.inSync.contains($0) }
            )
            if isLed {
                underReplicatedCount += 1
                if underReplicated.count < Self.listedGroupsMax { underReplicated.append(entry) }
            } else {
                leaderlessCount += 1
                if leaderless.count < Self.listedGroupsMax { leaderless.append(entry) }
            }
        }
        // A voter that seems down counts too: it may only be cut off from the observing node.
        var needed: [NodeID] = []
        for voters in state.voterSets {
            let spare = voters.count(where: state.inSync.contains) - (voters.count / 2 + 1)
            guard !isLed || spare <= 0 else { continue }
            needed += voters.filter {
                (!isLed || spare < 0 || state.inSync.contains($0)) && !needed.contains($0)
            }
        }
        for index in topology.indexes(of: needed) { members[index].groupsAtRisk.add(state.group) }
    }

    private func isUp(_ node: NodeID) -> Bool {
        topology.index(of: node).map { !members[$0].isDown } ?? false
    }
}

extension PlacementViolation {
    /// The violation in words, for operators.
    public var text: String {
        switch self {
        case .rackMajority: "one rack holds a majority of the replicas"
        case .disallowedNode:
            "a replica is outside the allowed regions, or on a node that cannot serve it"
        case .leaderRegion: "no replica is in the leader region"
        }
    }
}
