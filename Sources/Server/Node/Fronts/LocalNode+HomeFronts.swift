public import MartletKafkaFront
public import MartletNodeClient
public import MartletNodeRuntime

extension LocalNode {
    /// A node with the server's fronts; `kafka` is the listener whose brokers in-process clients get.
    public init(
        kafka: KafkaListener?,
        execute: @escaping @Sendable (@escaping @Sendable (ShardRuntime) -> Void) -> Void
    ) {
        self.init(fronts: HomeFronts(kafka: kafka), execute: execute)
    }
}
