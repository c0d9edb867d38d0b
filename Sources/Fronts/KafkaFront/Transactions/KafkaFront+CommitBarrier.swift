public import MartletCoordinatorService

extension KafkaFront {
    /// The barrier with which a backup pauses transaction commits; only the home shard has one.
    public var commitBarrier: CommitBarrier { context.coordinators.barrier }
}
