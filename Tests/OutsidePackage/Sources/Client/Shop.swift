import MartletClient
import MartletResilience
import Model

/// Stores an order under a key, and publishes it to a topic.
public struct Shop: Sendable {
    private let keys: CoordinationClient
    private let streams: StreamsClient
    private let resilience = Resilience { Deadline(.seconds(60)) }

    public init(keys: CoordinationClient, streams: StreamsClient) {
        self.keys = keys
        self.streams = streams
    }

    /// Returns the offset of the order's record.
    public func place(_ order: Order) async throws -> Int64 {
        try await resilience.run { _ in
            try await keys.put(Key("orders/\(order.id)"), order)
            var configuration = ProducerConfiguration()
            configuration.compression = .zstd
            return try await streams.withProducer(configuration) { producer in
                try await producer.send(.init(topic: "orders", value: order, codec: .json)).offset
            }
        }
    }

    public func order(_ id: String) async throws -> Order? {
        try await keys.get(Key<Order>("orders/\(id)"))?.value
    }
}
