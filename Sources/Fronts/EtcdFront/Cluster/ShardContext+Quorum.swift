internal import MartletGroups
internal import MartletModel

extension ShardContext {
    /// Whether the control group has no leader, and too few of its voters are connected to elect one.
    ///
    /// It is false on shards other than the home shard.
    var lacksQuorum: Bool {
        guard shard.status(.control)?.leader == nil, let voters = shard.members(.control)?.voters,
            !voters.isEmpty
        else { return false }
        return voters.count { $0 == shard.node || isConnected(to: $0) } <= voters.count / 2
    }
}
