internal import Journal
internal import Model
internal import RaftCore

// Records that have rotted on this disk are in nobody's memory; the other replicas have them. So the
// partition's replica begins anew, as after a start that finds it damaged: it has no voice until its
// leader has sent it what the last snapshot held. What is left of it stays on the disk until then.
extension Shard {
    /// False if there is nobody to repair it.
    func repairRecords(of group: Group, at place: Int) -> Bool {
        let voters = group.raft.configuration.voters
        guard voters.contains(where: { $0 != ReplicaID(node.number) }) else { return false }
        guard !group.raft.isDamaged else { return true }
        var restored = RestoredReplica(bootstrap: group.raft.configuration)
        restored.hardState = group.raft.hardState
        restored.hardState.commitIndex = .zero
        restored.repair = nextRepair()
        let replica = RecoveredReplica(
            id: group.id,
            source: .partition(PartitionReplica()),
            restored: restored,
            isDamaged: true
        )
        retire(group, at: place, .timedOut)
        effects.snapshotJobs.append(.distrust(group.id))
        let blank = Group(replica, on: node, boots: boots, settings: settings, seed: seed)
        blank.placement = group.placement
        insert(blank)
        return true
    }
}
