public import MartletController
public import MartletModel
internal import MartletPeerWire
public import MartletRaftCore
public import MartletStorage

/// One shard's part in running the cluster: metadata, membership, liveness, versions and leader placement.
///
/// The home shard has the control group and speaks for the node. The other shards get a `ClusterView` from it
/// and report back, so that every node-wide decision is made in one place.
public final class ControlPlane {
    public let cluster: ClusterState
    public let requests: ControlRequests
    public let disks: DiskVerifier
    public let monitor: PeerMonitor
    public let census: MemberCensus
    public let voters: VoterAnnouncer
    public let membership: MembershipReconciler
    public let leaders: LeaderDirectory
    public let leaderRequests: LeaderRequests
    public let inSync: InSyncTracker
    public let impairments: ImpairmentTracker
    public let loads: LoadTracker
    public let upgrade: UpgradeCoordinator
    public private(set) lazy var inbox = PeerInbox(
        self,
        engine: engine,
        cluster: cluster,
        output: output
    )

    /// What each tenant's pending proposals from this node, over all protocols, add to the metadata.
    public var pendingGrowth: [TenantID: [MetadataResource: Int]] = [:]

    /// The purges that this node has proposed by itself, each with one of its item's groups.
    var proposedPurges: [TrashID: (purge: TrashPurge, group: GroupID)] = [:]

    let restorer: SnapshotRestorer
    private let engine: ReplicationEngine
    private let output: any ControlPlaneOutput
    private let features: FeatureGate
    private let balancer: PreferredLeaderBalancer

    /// Nil unless this is the home shard of a node with several.
    private let publisher: ViewPublisher?

    /// What this shard's own groups have yet to follow.
    private var groupChanges = GroupChanges()

    /// The node's part in its cluster when the shard starts.
    public struct Start {
        var shard: ShardID
        var map: ShardMap
        var peers: [NodeID]
        var level: FeatureLevel
        var watermark: DiskWatermark
        var nonce: UInt64

        /// `watermark` is the journal's watermark; `nonce` is a random number that differs for every start.
        public init(
            shard: ShardID,
            map: ShardMap,
            peers: [NodeID],
            level: FeatureLevel,
            watermark: DiskWatermark,
            nonce: UInt64
        ) {
            self.shard = shard
            self.map = map
            self.peers = peers
            self.level = level
            self.watermark = watermark
            self.nonce = nonce
        }
    }

    /// Becomes the engine's `ClusterPolicy`.
    ///
    /// Call `didRecover` once the stored replicas are open.
    public init(
        _ engine: ReplicationEngine,
        start: Start,
        catalog: CommandCatalog,
        output: any ControlPlaneOutput
    ) {
        self.engine = engine
        self.output = output
        let peers = start.peers.filter { $0 != engine.context.node }.sorted()
        cluster = ClusterState(shard: start.shard, map: start.map, peers: peers, level: start.level)
        requests = ControlRequests(engine, cluster: cluster, output: output)
        disks = DiskVerifier(
            engine,
            cluster: cluster,
            requests: requests,
            output: output,
            watermark: start.watermark,
            start: start.nonce
        )
        monitor = PeerMonitor(engine, cluster: cluster, disks: disks)
        census = MemberCensus(engine, cluster: cluster, output: output)
        voters = VoterAnnouncer(engine, cluster: cluster, census: census)
        membership = MembershipReconciler(
            engine,
            cluster: cluster,
            requests: requests,
            monitor: monitor,
            census: census
        )
        leaders = LeaderDirectory(engine, cluster: cluster, monitor: monitor, output: output)
        leaderRequests = LeaderRequests(
            engine,
            cluster: cluster,
            monitor: monitor,
            leaders: leaders,
            output: output
        )
        inSync = InSyncTracker(
            engine,
            cluster: cluster,
            monitor: monitor,
            leaders: leaders,
            output: output
        )
        impairments = ImpairmentTracker(engine, cluster: cluster, output: output)
        restorer = SnapshotRestorer(engine, cluster: cluster, monitor: monitor)
        features = FeatureGate(
            engine,
            cluster: cluster,
            requests: requests,
            catalog: catalog,
            level: start.level
        )
        loads = LoadTracker(engine, cluster: cluster, output: output)
        upgrade = UpgradeCoordinator(
            engine,
            cluster: cluster,
            requests: requests,
            monitor: monitor,
            level: start.level
        )
        balancer = PreferredLeaderBalancer(engine, cluster: cluster, monitor: monitor)
        publisher =
            cluster.isHome && start.map.count > 1 ? ViewPublisher(cluster, output: output) : nil
        engine.context.cluster = self
        engine.sleep.onCampaign = { [unowned self] in send($0, to: $1) }
    }

    public var hasWork: Bool { !groupChanges.isEmpty || leaders.hasWork || census.owesReport }

    /// On the home shard, the planner's input; `Shard.observations` adds this node's disk.
    public var observations: ClusterObservations {
        var observations = monitor.observations
        let live = cluster.image.stayingVoters.filter { !observations.down.contains($0) }
        observations.groupSizes = loads.sizes(reportedBy: live)
        return observations
    }

    public func makeMachine(_ image: MetadataImage) -> any ReplicatedStateMachine {
        ControlMachine(image, plane: self)
    }

    /// `controlLog` holds the control group's entries after its snapshot.
    public func didRecover(controlLog: [Entry]) {
        guard cluster.isHome else { return }
        if let control = cluster.controlReplica { noteStartIndex(of: control) }
        for record in cluster.image.nodes { disks.learn(from: record) }
        disks.learn(from: controlLog)
        features.update()
        compareImageOnAllShards(from: .zero)
    }

    /// Proposes a change of the metadata on the home shard; other shards refuse with `unknownGroup`.
    public func propose(_ record: ClusterRecord, for waiter: Waiter) {
        if let refusal = cluster.image.lookalikeRefusal(of: record) {
            return output.complete(waiter, with: MetadataDelta.refused(refusal))
        }
        if case .clusterConfigured(let change) = record,
            cluster.image.isVoterLimitChanged(by: change)
        {
            let down = cluster.image.members.map(\.id).filter {
                $0 != engine.context.node && monitor.isSilent($0)
            }
            return requests.propose(.votersConfigured(change, down: down), for: waiter)
        }
        var record = cluster.image.addingCapacities(to: record)
        if record.dependsOnLiveness, cluster.knowsAllNodes, monitor.reachesMajority,
            case let down = monitor.downMembers, !down.isEmpty
        {
            record = .withLiveness(down: down, record)
        }
        requests.propose(record, for: waiter)
    }

    /// Takes the changes that this shard's groups must follow.
    ///
    /// It must not be called during a step.
    public func takeGroupChanges() -> GroupChanges {
        if cluster.isHome, cluster.isReplaying, hasReplayed {
            cluster.local.isReplaying = false
            compareImageOnAllShards(from: .zero)
        }
        if cluster.isReplaying, !cluster.hasAppliedKnownCommits,
            let raft = cluster.controlReplica?.raft, !raft.isDamaged, !raft.hasBacklog
        {
            cluster.local.hasAppliedKnownCommits = true
            compareImageOnAllShards(from: .zero)
        }
        if !groupChanges.isEmpty { balancer.noteChange() }
        defer { groupChanges = GroupChanges() }
        return groupChanges
    }

    /// Has this shard compare its groups with the metadata in its next turn.
    public func compareImage() { groupChanges.compareImage(from: cluster.appliedIndex) }

    public func tick() {
        requests.tick()
        monitor.tick()
        leaders.tick()
        disks.tick()
        leaderRequests.tick()
        engine.pacer.tick(awaitsControlLeader: cluster.readiness == .awaitingLeader)
        balancer.tick()
        inSync.tick()
        impairments.tick()
        loads.tick()
        let isCheckDue =
            engine.context.tick.number % ControlPlaneLimits.ticksBetweenMemberChecks == 0
        guard cluster.isHome else { return census.report(isPeriodic: isCheckDue) }
        if isCheckDue {
            finishRemovals()
            voters.announce()
        }
        features.tick()
        upgrade.tick()
    }

    /// Ends a turn: updates the peers, and tells the other shards what has changed.
    public func flush() {
        guard cluster.isHome else {
            census.report(isPeriodic: false)
            return leaders.flush()
        }
        if census.refreshPeers() {
            features.update()
            peersChanged()
        }
        cluster.local.readiness = cluster.readiness
        publisher?.flush()
    }

    /// Handles a message from another shard.
    ///
    /// The caller must then follow the group changes.
    public func receive(_ message: ShardMessage, from shard: ShardID) {
        switch message.body {
        case .view(let view, let changes, let urgentLeaders):
            adopt(view)
            groupChanges.add(changes)
            if !urgentLeaders.isEmpty { balancer.balance(urgent: Set(urgentLeaders)) }
        case .peerInput(let inputs, let node): inbox.receive(inputs, from: node)
        case .controlReadCompleted(let number, let outcome): requests.complete(number, outcome)
        case .readControl(let number):
            requests.readControl { [unowned self] outcome in
                if outcome == .readable { return publisher?.completeRead(number, of: shard) ?? () }
                output.send(.controlReadCompleted(number, outcome), to: shard)
            }
        case .propose(let record): propose(record, for: .none)
        case .durable(let batch):
            disks.noteDurable(batch, on: shard)
            monitor.noteBusy()
        case .leaders(let reports): leaders.receive(reports)
        case .inSyncReplicas(let report): inSync.receive(report, from: shard)
        case .loads(let report): loads.receive(report, from: engine.context.node)
        case .membership(let summary):
            census.receive(summary, from: shard)
            recallFormerMembers(among: summary.references.committed)
        }
    }

    func didApply(_ delta: MetadataDelta?, of command: CommittedCommand) {
        if delta == .members {
            membersChanged()
            // Members that came or went may have moved groups to this node.
            compareImageOnAllShards(from: command.index)
        }
        features.update()
        guard let delta else {
            if let waiter = command.waiter { engine.context.refuse(waiter, .malformedCommand) }
            return
        }
        for change in GroupChanges.changes(in: delta, of: cluster.image, at: command.index) {
            distribute(change)
        }
        if case .leadersWanted(let groups) = delta {
            balancer.balance(urgent: Set(groups))
            publisher?.add(urgentLeaders: groups)
        }
        if case .node(let record) = delta { disks.learn(from: record) }
        if let waiter = command.waiter { output.complete(waiter, with: delta) }
    }

    func didRestoreMetadata(in control: Replica) {
        membersChanged()
        compareImageOnAllShards(from: control.raft.appliedIndex.next)
        for record in cluster.image.nodes { disks.learn(from: record) }
        features.update()
    }

    private func send(_ slept: SleepReport.Record, to candidate: NodeID) {
        engine.peers.send(.note(SleptTimeNote(record: slept).encoded), to: candidate)
    }

    private func adopt(_ view: ClusterView) {
        let (former, membersVersion) = (cluster.local, cluster.membersVersion)
        cluster.replace(with: view)
        engine.peers.removedNodes = cluster.removedNodes
        if cluster.membersVersion != membersVersion { membersChanged() }
        if cluster.peers != former.peers { peersChanged() }
        if cluster.knowsAllNodes != former.knowsAllNodes
            || cluster.awaitsUpgrade != former.awaitsUpgrade
        {
            features.releaseQueuedCommands()
        }
    }

    private func distribute(_ change: GroupChanges.Change) {
        if case .wanted(let group, let index) = change, group.placement.replicas != nil,
            cluster.isReplaying, index <= cluster.startIndex
        {
            return
        }
        let owner = cluster.owner(of: change.group)
        guard owner != .home else { return groupChanges.add(change) }
        if case .dropped(let group) = change { leaders.forget(group) }
        publisher?.add(change, for: owner)
    }

    private func compareImageOnAllShards(from index: LogIndex) {
        groupChanges.compareImage(from: index)
        publisher?.compareImage(from: index)
    }

    /// Whether the control group has applied all that the node may have acted on before it started.
    ///
    /// A log that has become shorter since has lost only uncommitted entries.
    private var hasReplayed: Bool {
        guard let raft = cluster.controlReplica?.raft else { return true }
        return !raft.isDamaged && raft.appliedIndex >= min(cluster.startIndex, raft.lastIndex)
    }

    private func noteStartIndex(of control: Replica) {
        cluster.local.startIndex =
            control.raft.isDamaged ? LogIndex(.max) : control.raft.durableIndex
    }

    private func membersChanged() {
        census.invalidate()
        engine.wakeLeaders()
    }

    private func peersChanged() {
        monitor.peersChanged()
        engine.peers.retain(cluster.peers)
    }

    /// Has the control leader look for former members that another group still includes.
    private func recallFormerMembers(among nodes: [NodeID]) {
        guard let control = cluster.controlReplica, control.isLeader,
            nodes.contains(where: { cluster.image.member($0) == nil })
        else { return }
        membership.recheck(control)
    }

    /// On the control leader, removes a leaving member whose replicas have all moved.
    private func finishRemovals() {
        guard let control = cluster.controlReplica, control.isLeader, control.raft.isSettled else {
            return
        }
        let image = cluster.image
        for member in image.leavingMembers
        where image.canFinishRemoval(of: member, down: monitor.downMembers) {
            // Live nodes may have damaged replicas. Only a leader proves that a group has a majority.
            let survives =
                !monitor.isDown(member.id)
                || image.placedGroups(on: member.id).allSatisfy {
                    leaders.leader(of: $0.group) != nil
                }
            if survives { return propose(.memberRemoval(member.id, .finish), for: .none) }
        }
    }
}

extension ControlPlane: ClusterPolicy {
    public func support(for payload: ByteSlice) -> CommandSupport { features.support(for: payload) }

    public func canApply(_ payload: ByteSlice) -> Bool { features.canApply(payload) }

    public func isSilent(_ node: NodeID) -> Bool { monitor.isSilent(node) }

    public func hasDesiredMembers(_ replica: Replica) -> Bool {
        membership.hasDesiredMembers(replica)
    }

    public func tick(_ replica: Replica) {
        inSync.noteAwake(replica)
        restorer.tick(replica)
        membership.tick(replica)
    }

    public func leadershipChanged(in replica: Replica, from previous: Leadership) {
        if !cluster.image.removed.isEmpty { census.noteGroupChange() }
        membership.reset(replica)
        inSync.reset(replica)
        leaders.noteChange(in: replica.id)
        guard replica.isLeader else { return }
        leaders.announce(replica)
        balancer.noteChange()
    }

    public func configurationCommitted(
        _ configuration: GroupConfiguration,
        in replica: Replica,
        isInitial: Bool
    ) {
        let nodes = configuration.replicas.map { NodeID($0.number) }
        if replica.id != .control { recallFormerMembers(among: nodes) }
        // A new group among known nodes changes no peer, and a census for each would be quadratic. Other
        // shards take theirs at intervals.
        let areKnown = nodes.allSatisfy { $0 == engine.context.node || cluster.peers.contains($0) }
        if !areKnown || !isInitial && replica.id == .control {
            census.invalidate()
        } else if !isInitial || !cluster.isHome {
            census.noteGroupChange()
        }
    }

    public func didRepair(_ replica: Replica) {
        if replica.id == .control { noteStartIndex(of: replica) }
        if !replica.isArriving { impairments.noteChange() }
    }

    public func didClose(_ replica: Replica) {
        membership.reset(replica)
        inSync.reset(replica)
        balancer.forget(replica.id)
        leaders.noteChange(in: replica.id)
        // The group may have been the last to include a former member.
        if !cluster.image.removed.isEmpty { census.noteGroupChange() }
    }

    public func internalRequestCompleted(_ number: UInt64, _ outcome: ReplicationOutcome) {
        requests.complete(number, outcome)
    }
}
