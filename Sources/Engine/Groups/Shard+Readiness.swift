internal import MartletController
public import MartletModel
internal import MartletRaftCore
public import MartletStorage

/// The pauses of a shard after which it has asked the home shard for current metadata, and has been answered.
struct PauseCheck {
    var askedCount: UInt64 = 0
    var answeredCount: UInt64 = 0
}

// When a node and its replicas may answer clients (docs/design/groups.md).
extension Shard {
    /// The node's readiness; unless it `mayAnswer`, no front may decide anything by `metadata`.
    public var readiness: Readiness {
        let published = controlPlane.cluster.readiness
        guard pauses.answeredCount < engine.readiness.pauseCount, id != .home else {
            return published
        }
        return published == .current ? .catchingUp : published
    }

    /// The readiness of a keyspace's replica; nil if this shard has none.
    public func readiness(of group: GroupID) -> Readiness? { engine.replicas[group]?.readiness }

    /// Whether the node should vote in the control group, or in this shard's replica of `group`, and cannot.
    ///
    /// Replicas that are placed on a subset of the members are not considered: their moves may take hours.
    public func lacksVote(in group: GroupID) -> Bool {
        controlPlane.cluster.lacksControlVote(node) || engine.replicas[group].map(lacksVote) == true
    }

    /// Whether a keyspace that every member holds has yet to catch up or vote on this shard, and still can.
    ///
    /// Where elections are paced, a voter that only waits for its turn does not count: a call wakes it.
    public var hasPendingKeyspace: Bool {
        engine.replicas.contains { replica in
            guard replica.placement.replicas == nil, keyspace(replica.id) != nil,
                replica.readiness.isPending || replica.readiness == .current
            else { return false }
            let isAwaited =
                !engine.pacer.isActive || replica.id == .defaultKeyspace
                || engine.readiness.isFarBehind(replica)
            return isAwaited && replica.readiness.isPending || lacksVote(replica)
        }
    }

    /// What the home shard has published may be as old as the pause; whatever it replies follows a newer view.
    func confirmMetadataAfterPause() {
        let count = engine.readiness.pauseCount
        guard pauses.askedCount < count, id != .home else { return }
        pauses.askedCount = count
        controlPlane.requests.readControl { [unowned self] _ in
            pauses.answeredCount = max(pauses.answeredCount, count)
        }
    }

    private func lacksVote(_ replica: Replica) -> Bool {
        replica.placement.replicas == nil
            && (replica.raft.isDamaged
                || !replica.raft.committedConfiguration.voters.contains(ReplicaID(node.number)))
            && controlPlane.cluster.image.controlVoters.contains(node)
    }
}
