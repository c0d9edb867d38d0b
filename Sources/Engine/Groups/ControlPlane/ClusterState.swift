public import MartletController
public import MartletModel
internal import MartletRaftCore
public import MartletStorage

/// What the home shard knows of the cluster, as a value that it publishes to the other shards.
///
/// A published view never goes beyond what the home shard's journal has synced. Another shard's journal
/// therefore never holds the effect of a control entry that a crash could remove from this node.
struct ClusterView: Sendable {
    var image = MetadataImage()
    var version: UInt64 = 0
    var membersVersion: UInt64 = 0

    /// The control group's applied index, and its latest and its committed configuration.
    var appliedIndex = LogIndex.zero
    var configuration = GroupConfiguration.unknown
    var committedConfiguration = GroupConfiguration.unknown

    var local: NodeKnowledge
}

/// The part of a `ClusterView` that is particular to the node, and is not replicated.
struct NodeKnowledge: Sendable, Equatable {
    var peers: [NodeID]
    var removedNodes: [NodeID] = []
    var commonLevel: FeatureLevel
    var awaitsUpgrade = false
    var oldCluster = OldClusterState.unconfirmed
    var isRegistered = false
    var knowsAllNodes = false
    var startIndex = LogIndex.zero
    var isReplaying = true
    var hasAppliedKnownCommits = false
    var readiness = Readiness.awaitingLeader

    /// The control group's voters if its leader has announced newer ones than the log has; else empty.
    var announcedVoters: [NodeID] = []
}

/// One shard's access to the cluster's metadata.
///
/// The home shard reads the control group's replica. Every other shard reads the last published view, and
/// so behaves like a node whose control replica lags.
public final class ClusterState {
    public let shard: ShardID
    public let map: ShardMap

    /// Whether the metadata is available; false on other shards until the first view arrives.
    public private(set) var isReady: Bool

    var local: NodeKnowledge {
        get { view.local }
        _modify { yield &view.local }
    }

    private var view: ClusterView
    private var control: (machine: ControlMachine, replica: Replica)?

    /// The coordinators' groups as of `coordinatorsVersion`.
    private var coordinators: [GroupID] = []
    private var coordinatorsVersion: UInt64?

    init(shard: ShardID, map: ShardMap, peers: [NodeID], level: FeatureLevel) {
        precondition((0..<map.count).contains(shard.number), "shard \(shard) is not in the map")
        self.shard = shard
        self.map = map
        isReady = shard == .home
        view = ClusterView(local: NodeKnowledge(peers: peers, commonLevel: level))
    }

    public var isHome: Bool { shard == .home }

    public var image: MetadataImage { control?.machine.controller.image ?? view.image }

    /// Increases with every change of `image`; the numbers are the same on all shards of a node.
    public var version: UInt64 { control?.machine.version ?? view.version }

    /// The last index of the control group's log that `image` reflects.
    public var appliedIndex: LogIndex { control?.replica.raft.appliedIndex ?? view.appliedIndex }

    /// The nodes that this node exchanges frames with, sorted.
    public var peers: [NodeID] { view.local.peers }

    /// Former members that no longer belong to any group.
    public var removedNodes: [NodeID] { view.local.removedNodes }

    /// The highest feature level that all known nodes support; never below the previous release's.
    public var commonLevel: FeatureLevel { view.local.commonLevel }

    /// Whether a member is registered below the previous release's level, which holds back all commands.
    public var awaitsUpgrade: Bool { view.local.awaitsUpgrade }

    /// Whether the node awaits an upgrade, and has found that its metadata is not merely stale.
    public var isTooOld: Bool { awaitsUpgrade && view.local.oldCluster != .unconfirmed }

    /// Whether peers may run an earlier release: only while the cluster may be at the previous one's level.
    ///
    /// The handshake cannot tell 0.2 from the releases before it, so the registered levels do.
    public var acceptsEarlierReleases: Bool {
        if awaitsUpgrade { return view.local.oldCluster != .refused }
        return commonLevel == .previousRelease || image.takes(.previousRelease, of: nil)
    }

    /// Whether this node knows every node that had registered when it started.
    public var knowsAllNodes: Bool { view.local.knowsAllNodes }

    /// The end of the control group's log at the start: the node may have acted on entries up to here.
    ///
    /// It is the highest possible index while that log is damaged.
    public var startIndex: LogIndex { view.local.startIndex }

    /// Whether the control group has yet to apply up to `startIndex`.
    ///
    /// Until it has, the disk may be newer than the metadata. A founder that has given its replica away would
    /// create the group again, with a vote and an empty log, so placed groups are not created.
    public var isReplaying: Bool { view.local.isReplaying }

    /// Whether the control group has applied what its journal recorded as committed.
    ///
    /// The rest of the replay needs a quorum. Meanwhile, placed groups that are intact on disk may be opened.
    public var hasAppliedKnownCommits: Bool { view.local.hasAppliedKnownCommits }

    /// The readiness of the control group's replica, as of `image`.
    public var readiness: Readiness { control?.replica.readiness ?? view.local.readiness }

    /// Whether this node, `own`, should vote in the control group, and is a learner there or is being repaired.
    public func lacksControlVote(_ own: NodeID) -> Bool {
        image.controlVoters.contains(own)
            && (startIndex == LogIndex(.max)
                || !committedControlConfiguration.voters.contains(ReplicaID(own.number)))
    }

    /// Whether a group other than the control group must wait until this node, `own`, knows that it may stay.
    ///
    /// A replica that has acknowledged nothing is not promoted, so it can leave without costing a quorum.
    func withholds(_ replica: Replica, on own: NodeID) -> Bool {
        let voters = replica.raft.configuration.voters
        guard replica.id != .control, replica.raft.lastIndex == .zero,
            !voters.contains(ReplicaID(own.number))
        else { return false }
        return awaitsUpgrade || voters.isEmpty && image.member(own) == nil
    }

    var membersVersion: UInt64 { control?.machine.membersVersion ?? view.membersVersion }

    /// The control group's replica, which only the home shard has.
    var controlReplica: Replica? { control?.replica }

    var controlConfiguration: GroupConfiguration {
        control?.replica.raft.configuration ?? view.configuration
    }

    var committedControlConfiguration: GroupConfiguration {
        control?.replica.raft.committedConfiguration ?? view.committedConfiguration
    }

    /// The shard that holds the group's replica, if this node has one.
    public func owner(of group: GroupID) -> ShardID {
        guard map.count > 1 else { return .home }
        if map.spreadsCoordinators { return map.shard(of: group) }
        if coordinatorsVersion != version {
            coordinatorsVersion = version
            coordinators = image.coordinators.map(\.group)
        }
        return coordinators.contains(group) ? .home : map.shard(of: group)
    }

    func attach(_ machine: ControlMachine, _ replica: Replica) {
        precondition(isHome && control == nil, "only the home shard has a control replica")
        control = (machine, replica)
    }

    func makeView() -> ClusterView {
        ClusterView(
            image: image,
            version: version,
            membersVersion: membersVersion,
            appliedIndex: appliedIndex,
            configuration: controlConfiguration,
            committedConfiguration: committedControlConfiguration,
            local: view.local
        )
    }

    func replace(with view: ClusterView) {
        precondition(!isHome && view.version >= self.view.version, "views arrive in order")
        self.view = view
        isReady = true
    }
}
