/// One of a node's shards, numbered from zero.
///
/// The number has no meaning on another node, which may have a different shard count.
public struct ShardID: Identifier {
    public let number: Int
    public init(_ number: Int) { self.number = number }

    /// The shard that owns the control group, the default keyspace and the coordinators.
    public static let home = ShardID(0)
}
