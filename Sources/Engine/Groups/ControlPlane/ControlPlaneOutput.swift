public import MartletController
public import MartletModel
public import MartletStorage

/// Collects the control plane's effects.
///
/// No method may call back into the shard.
public protocol ControlPlaneOutput: AnyObject {
    func complete(_ waiter: Waiter, with delta: MetadataDelta)

    /// Messages must arrive once, and in order for each pair of shards.
    func send(_ message: ShardMessage, to shard: ShardID)

    /// Passes on a note that a front of another node has sent.
    func deliver(_ note: ByteSlice, from node: NodeID)
}
