public import MartletGroups
public import MartletKafkaWire
public import MartletModel
public import MartletStreams

/// What the coordinators need from the front that hosts them on their shard.
public protocol CoordinatorHost: AnyObject {
    /// The time of the latest tick.
    var now: Instant { get }

    /// Milliseconds since 1970.
    var wallTime: Int64 { get }

    /// The ID that the node's next client connection will get; IDs increase from 1.
    var nextConnectionID: UInt64 { get }

    /// The settings for group coordinators under the current metadata.
    var groupSettings: GroupSettings { get }
    var transactionSettings: TransactionSettings { get }

    var peers: PeerRPC { get }

    /// Runs `work` with a shard's service, directly if it is this one, and `completion` on this shard.
    func call<Value: Sendable>(
        _ shard: ShardID,
        _ work: @escaping CoordinatorService.Work<Value>,
        completion: @escaping (Value) -> Void
    )

    /// Returns a waiter for one proposal or read, whose result goes to `completion`, and schedules a turn.
    func waiter(_ completion: @escaping (CompletionResult) -> Void) -> Waiter

    /// The Raft group of a partition, or nil if this node's metadata has no such partition.
    func group(of partition: TopicPartition) -> GroupID?

    /// Appends a marker to partitions that this node leads, and reports one code for each, in order.
    func write(
        _ marker: TransactionMarker,
        to partitions: [TopicPartition],
        completion: @escaping ([KafkaErrorCode]) -> Void
    )
}
