internal import Controller
internal import Journal
internal import Keyspace
internal import Model
internal import RaftCore

// Groups that come and go. The control group's log says which groups there are; each node follows
// it at the end of the turn in which it has applied it, so nothing of a turn meets a group that has
// gone. A group's ID is never given again: whatever is still said of it, by peers or by threads, finds
// nobody.
extension Shard {
    /// Opens and drops groups as the control group's log says.
    func followGroups() {
        if groupChanges.isInThePast, hasAppliedItsPast { groupChanges.reachPresent() }
        for change in groupChanges.takeAll() {
            switch change {
            case .created(let group, let mayBeLost): open(group, mayBeLost: mayBeLost)
            case .dropped(let group):
                #if MARTLET_MUTANTS
                keepForNamesake(group)
                #endif
                drop(group)
            }
        }
        if let start = groupChanges.takeImage() { compareGroups(from: start) }
        for (group, change) in leaving.takeConfirmed() { drop(group, in: change) }
        dropFromDisk()
    }

    /// Whether the control group has applied all that the node may have followed before it started.
    ///
    /// A log that has become shorter since has lost only what was never committed.
    private var hasAppliedItsPast: Bool {
        #if MARTLET_MUTANTS
        if settings.mutant == .pastPlacesAreFollowed { return true }
        #endif
        guard let raft = place(of: .control).map({ groups[$0].raft }) else { return true }
        return !raft.isDamaged && raft.appliedIndex >= min(groupChanges.knownIndex, raft.lastIndex)
    }

    /// What is wanted of a group that is here may have changed.
    private func follow(_ wanted: WantedGroup, at place: Int) {
        let group = groups[place]
        let former = group.placement.replicas
        group.placement = wanted.placement
        guard former != wanted.placement.replicas else { return }
        group.membership.agreedVersion = nil
        group.membership.concludedAt = nil
        if group.isLeader { group.raft.wake() }
        touch(place)
    }

    /// What the image of a start or a snapshot says, whatever was before.
    ///
    /// It does not tell when a group was created. Any that this node has not heard of before `start` may
    /// be one that it held, and that its disk has lost.
    private func compareGroups(from start: LogIndex) {
        guard let image = metadata else { return }
        let mayBeLost = groupChanges.mayBeLost(at: start)
        let all = WantedGroup.all(image)
        for group in all where group.placement.replicas == nil || !groupChanges.isInThePast {
            open(group, mayBeLost: mayBeLost)
        }
        let wanted = Set(all.map(\.id))
        for group in groupIDs + groupChanges.held.groups
        where image.hasGiven(group) && !wanted.contains(group) {
            #if MARTLET_MUTANTS
            if settings.mutant == .droppedGroupComesBack, places[group] == nil {
                let founders = image.votingMembers
                let keyspace = KeyspaceRecord(name: "", group: group, founders: founders)
                open(WantedGroup(keyspace, ledBy: nil), mayBeLost: false)
                continue
            }
            #endif
            drop(group)
        }
    }

    private func open(_ wanted: WantedGroup, mayBeLost: Bool) {
        guard wanted.isHeld(by: node) else {
            guard places[wanted.id] != nil || groupChanges.held.has(wanted.id) else { return }
            #if MARTLET_MUTANTS
            let isPast =
                status(.control).map { $0.appliedIndex <= groupChanges.knownIndex } ?? false
            if settings.mutant == .movedReplicaGoesAtOnce
                || settings.mutant == .pastPlacesAreFollowed && isPast
            {
                return drop(wanted.id, in: wanted.changes)
            }
            #endif
            return leaving.insert(wanted.id, in: wanted.changes)
        }
        leaving.remove(wanted.id)
        if let place = places[wanted.id] { return follow(wanted, at: place) }
        // Once all of the replica that it had is deleted, another may begin.
        guard departures[wanted.id] == nil else { return }
        if let change = groupChanges.held.changeOfDrop(wanted.id) {
            // Unless it has come back since, the control group's log drops it again before long.
            if change < wanted.changes { drop(wanted.id, in: change) }
            return
        }
        let found = groupChanges.held.take(wanted.id)
        var replica: RecoveredReplica
        do throws(RecoveryError) {
            replica = try Recovery.replica(
                of: seed(of: wanted),
                found,
                mayBeLost: mayBeLost,
                hasPeers: groupChanges.held.disk.hasPeers
            )
        } catch {
            return stop("\(wanted.name): \(error)")
        }
        let isBlank = mayHaveForgotten(wanted, replica.restored)
        if isBlank { replica.restored.repair = nextRepair() }
        let group = Group(replica, on: node, boots: boots, settings: settings, seed: seed)
        group.isArriving = replica.isDamaged ? wanted.isArriving(at: node) : isBlank
        group.placement = wanted.placement
        insert(group)
        if groupChanges.held.disk.isJournalDamaged, found == nil, !group.raft.isDamaged {
            vouch(for: group)
        }
        if (wanted.placement.plannedLeader ?? wanted.founders.first) == node {
            group.raft.standEarly()
        }
    }

    /// Gives a place to a group that begins while the shard runs.
    func insert(_ group: Group) {
        group.time.begin(at: now)
        places.insert(group.id, at: groups.count)
        groups.append(group)
        takeUp(group)
        touch(groups.count - 1)
    }

    /// Whether a replica may be that of a group which was here before, and has come back.
    ///
    /// Its node has voted and acknowledged, and knows nothing of that; and the log that it gets anew leads
    /// through configurations in which it votes. So it has no voice until it is repaired, as if the disk had
    /// lost it.
    private func mayHaveForgotten(_ wanted: WantedGroup, _ replica: RestoredReplica) -> Bool {
        #if MARTLET_MUTANTS
        if settings.mutant == .returnedReplicaHasVoice { return false }
        #endif
        return wanted.placement.replicas != nil && !wanted.founders.contains(node)
            && replica.entries.isEmpty && replica.snapshot.index == .zero
    }

    /// Who was not there when it began hears from its leader who belongs to it.
    private func seed(of wanted: WantedGroup) -> GroupSeed {
        let voters = wanted.founders.sorted().map { ReplicaID($0.number) }
        #if MARTLET_MUTANTS
        if let seed = infectedSeed(of: wanted, voters) { return seed }
        #endif
        return GroupSeed(
            id: wanted.id,
            source: .empty(wanted.kind),
            configuration: wanted.founders.contains(node)
                ? GroupConfiguration(voters: voters) : .unknown
        )
    }

    /// Forgets a group, in memory and on the disk, whether it was opened or not.
    ///
    /// It may come back after a later `change` of its replicas than this.
    private func drop(_ id: GroupID, in change: UInt64 = .max) {
        departures[id] = change
        returns.forget(id)
        _ = groupChanges.held.take(id)
        leaving.remove(id)
        if change == .max { distantLeaders.forget(id) }
        if let place = place(of: id) {
            retire(groups[place], at: place, .unknownGroup)
            effects.droppedGroups.append(id)
        }
        dropsDue.append(id)
    }

    /// Nothing is left of the group in memory; whoever waits for it is refused.
    func retire(_ group: Group, at place: Int, _ refusal: Refusal) {
        group.proposals.expire(at: Tick(.max)) { waiter, _ in refuse(waiter, refusal) }
        group.reads.expire(at: Tick(.max)) { refuse($0, refusal) }
        endTransfer(of: group, .refused(refusal))
        for wait in group.replicationWaits { refuse(wait.waiter, refusal) }
        forgetRecords(of: group)
        journal.forget(group.id, at: place)
        marked.removeAll { $0 === group }
        touched.removeAll { $0 == place }
        awake.removeAll { $0 == place }
        places.remove(group.id)
        groups[place] = vacancy
        // The group may have been the last to include a former member.
        if metadata?.removed.isEmpty == false { notePeers() }
    }

    /// Not while an append is under way: its batch may hold the group, and be tried again.
    func dropFromDisk() {
        guard !dropsDue.isEmpty, !journal.isBusy else { return }
        #if MARTLET_MUTANTS
        if settings.mutant == .droppedGroupStaysOnDisk || settings.mutant == .droppedGroupComesBack
        {
            return dropsDue = []
        }
        #endif
        // Their snapshots go once the journal knows: a group without them would seem damaged.
        let groups = dropsDue.map { DroppedGroup($0, in: departures[$0] ?? .max) }
        effects.journalJobs.append(.drop(groups))
        dropsDue = []
    }

    /// The journal knows that these were dropped.
    func deleteFiles(of groups: [GroupID]) {
        deletions.add(groups)
        deleteNextFiles()
    }

    private func deleteNextFiles() {
        let groups = deletions.take(atMost: settings.groupsDeletedTogether)
        effects.snapshotJobs += groups.map { .drop($0) }
    }

    /// Nothing of the group is left on the disk; it may be wanted here again by now.
    func hasDeparted(_ id: GroupID) {
        deletions.completeOne()
        deleteNextFiles()
        guard let change = departures.removeValue(forKey: id), change < .max,
            metadata?.replicatedGroup(id)?.holders.contains(node) == true,
            let place = place(of: .control)
        else { return }
        groupChanges.compareImage(from: groups[place].raft.appliedIndex)
        touch(place)
    }
}
