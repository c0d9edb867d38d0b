public import MartletController

extension TopicSettings {
    /// `min.insync.replicas`, capped at the replication factor; nil if a commit already satisfies it.
    public func replicasAboveMajority(of group: ReplicatedGroup) -> Int? {
        guard minInSyncReplicas > 2 else { return nil }
        let factor = min(group.replicas.count, group.establishedReplicas.count)
        let required = min(minInSyncReplicas, factor)
        return required > factor / 2 + 1 ? required : nil
    }
}
