internal import Bytes
public import Controller
public import Model
internal import RaftCore

/// An acknowledgement that waits until `count` voters have synced the log up to `index`.
struct ReplicationWait {
    let waiter: Waiter
    let count: Int
    let index: LogIndex
    let term: Term
    let deadline: Tick
}

// In-sync replicas of partitions and coordinators: what clients are told, and `min.insync.replicas`.
extension Shard {
    /// The group's replicas that are up, vote and keep up with the leader, in assignment order.
    public func inSyncReplicas(of record: ReplicatedGroup) -> [NodeID] {
        var inSync = record.establishedReplicas
        if let place = place(of: record.group), groups[place].isLeader {
            inSync = votersInSync(groups[place])
        } else if let leader = leader(of: record.group)?.node {
            inSync = inSyncReports.replicas(of: record.group, ledBy: leader) ?? inSync + [leader]
        }
        return record.holders.filter { inSync.contains($0) && !isDown($0) }
    }

    /// Completes `waiter` once `count` voters have synced all that is in the leader's log now.
    ///
    /// The result is `StreamOutcome.replicated`. It is `Refusal.timedOut` if too few replicas are in sync
    /// or the request times out, and `Refusal.notLeader` if this node loses the leadership.
    public func awaitReplication(of id: GroupID, on count: Int, for waiter: Waiter) {
        guard let place = place(of: id) else { return refuse(waiter, .unknownGroup) }
        let group = groups[place]
        group.replicationWaits.append(
            ReplicationWait(
                waiter: waiter,
                count: count,
                index: group.raft.lastIndex,
                term: group.raft.term,
                deadline: tick + settings.requestTimeoutTicks
            )
        )
        touch(place)
    }

    func answerReplicationWaits(_ group: Group) {
        var answered = 0
        for wait in group.replicationWaits {
            guard let result = result(of: wait, in: group) else { break }
            complete(wait.waiter, result)
            answered += 1
        }
        if answered > 0 { group.replicationWaits.removeFirst(answered) }
    }

    private func result(of wait: ReplicationWait, in group: Group) -> CompletionResult? {
        guard group.isLeader, group.raft.term == wait.term else { return .refused(.notLeader) }
        let synced = group.raft.configuration.voters.count {
            group.raft.heldIndex(of: $0) ?? .zero >= wait.index
        }
        if synced >= wait.count { return .streams(.replicated) }
        let available = votersInSync(group).count { !isDown($0) }
        return available < wait.count || tick >= wait.deadline ? .refused(.timedOut) : nil
    }

    private func votersInSync(_ group: Group) -> [NodeID] {
        group.raft.configuration.voters.map { NodeID($0.number) }.filter {
            !group.followerLag.isLagging($0)
        }
    }

    /// Checks the followers of the groups led here, and reports the exceptions to all peers.
    func passTickForInSyncReplicas() {
        guard tick.number % UInt64(Limits.ticksBetweenLagChecks) == 0 else { return }
        var report = InSyncReport()
        for group in groups where group.isLeader {
            guard let replicas = group.placement.replicas,
                group.isAwake || group.followerLag.completeIndex != group.raft.commitIndex
            else { continue }
            checkLag(of: group)
            let inSync = votersInSync(group)
            if group.placement.move != nil || !replicas.allSatisfy(inSync.contains) {
                report.nodesByGroup[group.id] = inSync
            }
        }
        inSyncReports.expire(at: tick)
        guard inSyncReports.store(report, from: node, at: tick), commonLevel >= .lifecycle else {
            return
        }
        let note = report.encoded
        for peer in peers where !isDown(peer) { send(note, to: peer) }
    }

    private func checkLag(of group: Group) {
        let samples = group.raft.configuration.replicas.filter { $0.number != node.number }.map {
            let follower = NodeID($0.number)
            return FollowerLag.Sample(
                node: follower,
                matchIndex: group.raft.heldIndex(of: $0) ?? .zero,
                isDown: isDown(follower)
            )
        }
        group.followerLag.check(samples, commitIndex: group.raft.commitIndex, at: tick)
    }

    func acceptInSyncReport(_ note: ByteSlice, from node: NodeID) {
        do throws(DecodeError) {
            inSyncReports.store(try InSyncReport(decoding: note), from: node, at: tick)
        } catch {
            effects.facts.append(.malformedFrame(from: node, "\(error)"))
        }
    }
}
