internal import MartletGroups
internal import MartletModel
internal import MartletNodeRuntime

extension ShardContext {
    /// Whether the control group has no leader, and too few of its voters are connected to elect one.
    ///
    /// It is false on shards other than the home shard.
    var lacksQuorum: Bool { shard.lacksQuorum(on: environment.host) }
}
