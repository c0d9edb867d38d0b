internal import MartletController
internal import MartletEnvironment
internal import MartletKeyspace
internal import MartletModel
internal import MartletRaftCore
internal import MartletStorage

/// Opens and deletes a shard's replicas as the metadata says.
///
/// It acts between steps, so no step meets a replica that has gone. Group IDs are never reused, so late
/// messages and completions for a deleted group find nothing.
final class ReplicaManager {
    private let engine: ReplicationEngine
    private let plane: ControlPlane
    private let factory: MachineFactory
    private let output: EffectBuffer
    private let deletionsAtOnce: Int

    /// What recovery found of groups that are not open yet.
    private var held: HeldReplicas
    private var leaving = LeavingReplicas()

    /// The open keyspaces that a move is going to remove from this node, or has removed.
    private(set) var departingKeyspaces: Set<GroupID> = []

    /// Dropped groups that the journal has yet to record.
    private var unrecordedDrops: [GroupID] = []
    private var deletions = DeletionQueue()

    /// Dropped groups with data left on disk, and the reassignment in which each left; `.max` if deleted.
    private var departures: [GroupID: UInt64] = [:]

    init(
        _ engine: ReplicationEngine,
        factory: MachineFactory,
        held: HeldReplicas,
        settings: ShardSettings
    ) {
        self.engine = engine
        self.factory = factory
        self.held = held
        deletionsAtOnce = settings.groupsDeletedTogether
        plane = factory.plane
        output = factory.output
    }

    /// Stops the shard and returns nil if this version has no machine for the stored state.
    @discardableResult
    func open(
        _ recovered: RecoveredReplica,
        placement: GroupPlacement = GroupPlacement(),
        isArriving: Bool = false
    ) -> Replica? {
        precondition(
            plane.cluster.owner(of: recovered.id) == plane.cluster.shard,
            "another shard's group"
        )
        var stored = StoredReplica(
            recovered.restored,
            snapshotBytes: recovered.snapshotBytes,
            isDamaged: recovered.isDamaged,
            isArriving: isArriving
        )
        stored.intactLog = recovered.intactLog
        guard let machine = factory.makeMachine(for: recovered.id, from: recovered.source) else {
            engine.context.stop(
                .storageFailed("the snapshot of group \(recovered.id) has an unknown type")
            )
            return nil
        }
        plane.leaders.noteChange(in: recovered.id)
        if recovered.isDamaged { plane.impairments.noteChange() }
        return engine.open(recovered.id, machine: machine, from: stored, placement: placement)
    }

    /// Brings the replicas up to date with the metadata.
    func followMetadata() {
        let pending = plane.takeGroupChanges()
        for change in pending.changes {
            switch change {
            case .wanted(let group, let index): reconcile(group, mayBeLost: mayBeLost(at: index))
            case .dropped(let group):
                drop(group)
            }
        }
        if let start = pending.imageStart { compareImage(from: start) }
        for (group, change) in leaving.takeConfirmed() { drop(group, in: change) }
        recordDrops()
    }

    func tick() {
        let (tick, timeout) = (engine.context.tick, engine.context.settings.requestTimeoutTicks)
        guard let number = leaving.beginRead(at: tick, timeoutTicks: timeout) else { return }
        plane.requests.readControl { [unowned self] in
            if $0 == .readable { leaving.completeRead(number) }
        }
    }

    /// Has the journal record the drops.
    ///
    /// Files are deleted afterwards, or the groups would seem damaged.
    func recordDrops() {
        guard !unrecordedDrops.isEmpty else { return }
        if engine.journal.drop(unrecordedDrops.map { DroppedGroup($0, in: departures[$0] ?? .max) })
        {
            unrecordedDrops = []
        }
    }

    func didRecordDrops(of groups: [GroupID]) {
        deletions.add(groups)
        deleteNextFiles()
    }

    func didFailToRecordDrops(of groups: [GroupID]) { unrecordedDrops += groups }

    /// Nothing of the group is left on disk.
    ///
    /// It may be wanted here again by now.
    func didDeleteFiles(of group: GroupID) {
        deletions.completeOne()
        deleteNextFiles()
        guard let change = departures.removeValue(forKey: group), change < .max,
            plane.cluster.image.replicatedGroup(group)?.holders.contains(engine.context.node)
                == true
        else { return }
        plane.compareImage()
    }

    private func deleteNextFiles() {
        for group in deletions.take(atMost: deletionsAtOnce) {
            output.submit(snapshotJob: .drop(group))
        }
    }

    /// Whether the journal may have held, and lost, a group that the entry at `index` created.
    private func mayBeLost(at index: LogIndex) -> Bool {
        held.disk.isJournalDamaged && index <= plane.cluster.startIndex
    }

    /// Compares with the whole image, which stands for the entries from `start` on.
    private func compareImage(from start: LogIndex) {
        let cluster = plane.cluster
        let image = cluster.image
        let all = WantedGroup.all(image)
        for group in all
        where cluster.owner(of: group.id) == cluster.shard
            && (group.placement.replicas == nil || !cluster.isReplaying || canOpenInReplay(group))
        {
            reconcile(group, mayBeLost: mayBeLost(at: start))
        }
        let wanted = Set(all.map(\.id))
        for group in engine.replicas.map(\.id) + held.groups
        where image.hasGiven(group) && !wanted.contains(group) {
            drop(group)
        }
    }

    private func reconcile(_ wanted: WantedGroup, mayBeLost: Bool) {
        defer { if wanted.kind == .keyspace { updateDeparture(of: wanted.id) } }
        let replica = engine.replicas[wanted.id]
        guard wanted.isHeld(by: engine.context.node) || mayStillVote(in: wanted) else {
            guard replica != nil || held.has(wanted.id) else { return }
            leaving.insert(wanted.id, in: wanted.changes)
            return setLeaving(true, replica)
        }
        leaving.remove(wanted.id)
        setLeaving(false, replica)
        if let replica { return plane.membership.update(wanted.placement, of: replica) }
        // The rest of the log may move a keyspace away that this node has voted in and deleted.
        guard !plane.cluster.isReplaying || held.hasData(of: wanted.id) else { return }
        // A new replica waits until all files of the former one are deleted.
        guard departures[wanted.id] == nil else { return }
        if let change = held.changeOfDrop(wanted.id) {
            // Unless the group has come back since, the metadata is about to drop it again.
            if change < wanted.changes { drop(wanted.id, in: change) }
            return
        }
        create(wanted, mayBeLost: mayBeLost)
    }

    private func updateDeparture(of keyspace: GroupID) {
        if let replica = engine.replicas[keyspace],
            replica.isLeaving || replica.placement.leaving.contains(engine.context.node)
        {
            departingKeyspaces.insert(keyspace)
        } else {
            departingKeyspaces.remove(keyspace)
        }
    }

    /// Whether this former member has a keyspace that may count on it, although the metadata does not say so.
    ///
    /// A keyspace's first move lists only the current members, and may begin before it has dropped this one.
    private func mayStillVote(in wanted: WantedGroup) -> Bool {
        wanted.kind == .keyspace && wanted.placement.move != nil
            && (engine.replicas[wanted.id] != nil || held.hasData(of: wanted.id))
            && plane.cluster.image.isRemoved(engine.context.node)
    }

    /// Whether a placed group can be opened although the metadata may be older than the disk.
    ///
    /// A replica that still has its log and its vote has forgotten nothing, wherever the group has moved since.
    private func canOpenInReplay(_ wanted: WantedGroup) -> Bool {
        plane.cluster.hasAppliedKnownCommits && wanted.isHeld(by: engine.context.node)
            && held.isIntact(wanted.id)
    }

    private func setLeaving(_ isLeaving: Bool, _ replica: Replica?) {
        guard let replica, replica.isLeaving != isLeaving else { return }
        replica.isLeaving = isLeaving
        plane.leaders.noteChange(in: replica.id)
    }

    private func create(_ wanted: WantedGroup, mayBeLost: Bool) {
        let node = engine.context.node
        let found = held.take(wanted.id)
        var recovered: RecoveredReplica
        do throws(RecoveryError) {
            recovered = try Recovery.replica(
                of: seed(of: wanted),
                found,
                mayBeLost: mayBeLost,
                hasPeers: held.disk.hasPeers
            )
        } catch {
            return engine.context.stop(.storageFailed("\(wanted.name): \(error)"))
        }
        let isBlank = mayHaveForgotten(wanted, recovered.restored)
        if isBlank { recovered.restored.repair = engine.repair.makeRepairID() }
        if recovered.lastIndex == .zero, let term = importTerm(of: wanted) {
            recovered.restored.campaignTermMin = term
        }
        let isArriving = recovered.isDamaged ? wanted.isArriving(at: node) : isBlank
        guard let replica = open(recovered, placement: wanted.placement, isArriving: isArriving)
        else { return }
        if held.disk.isJournalDamaged, found == nil, !replica.raft.isDamaged {
            engine.repair.markIntact(replica)
        }
        if (wanted.placement.plannedLeader ?? wanted.founders.first) == node {
            replica.raft.standEarly()
        }
    }

    /// The least term of a restored or mirrored partition's first leader, which exceeds its source's epochs.
    ///
    /// Running clients ignore a leader with an older epoch, even under a new topic ID (docs/design/backups.md).
    private func importTerm(of wanted: WantedGroup) -> Term? {
        guard plane.cluster.image.partition(of: wanted.id)?.topic.isImported == true,
            let now = factory.partitions.wallClock?.milliseconds
        else { return nil }
        return IdentifierGap.partitionTerm(at: now)
    }

    /// Whether an empty replica may belong to a group that was on this node before.
    ///
    /// The node may have voted and acknowledged then, and the log that it fetches passes through configurations
    /// in which it votes. It must therefore be repaired first, as if the disk had lost it.
    private func mayHaveForgotten(_ wanted: WantedGroup, _ replica: RestoredReplica) -> Bool {
        wanted.placement.replicas != nil && !wanted.founders.contains(engine.context.node)
            && replica.entries.isEmpty && replica.snapshot.index == .zero
    }

    /// A node that is not a founder learns the group's configuration from its leader.
    private func seed(of wanted: WantedGroup) -> GroupSeed {
        let isFounder = wanted.founders.contains(engine.context.node)
        let voters = wanted.founders.sorted().map { ReplicaID($0.number) }
        return GroupSeed(
            id: wanted.id,
            source: .empty(wanted.kind),
            configuration: isFounder ? GroupConfiguration(voters: voters) : .unknown
        )
    }

    /// Removes a group from memory and disk, whether or not it is open.
    ///
    /// A reassignment after `change` may bring it back.
    private func drop(_ group: GroupID, in change: UInt64 = .max) {
        departures[group] = change
        _ = held.take(group)
        leaving.remove(group)
        departingKeyspaces.remove(group)
        if change == .max { plane.leaders.forget(group) }
        if let replica = engine.replicas[group] {
            engine.close(replica, failingWith: .unknownGroup)
            output.effects.droppedGroups.append(group)
        }
        unrecordedDrops.append(group)
    }
}
