import MartletClient

enum ConsumingSnippets {
    struct Order: Codable {
        var id: String
        var cents: Int
    }

    static func ship(_ order: Order) async throws {}
    static func store(_ batch: ConsumerBatch) async throws {}
    static func storedOffset(of partition: TopicPartition) async throws -> Int64 { 0 }

    static func group(client: StreamsClient, producer: Producer) async throws {
        let configuration = ConsumerConfiguration(group: "shipping", topics: ["orders"])
        try await client.withConsumer(configuration) { consumer in
            let orders = consumer.records(of: Order.self) { record, _ in
                _ = try await producer.send(.init(topic: "invalid-orders", value: record.value))
            }
            for try await order in orders {
                try await ship(order.value)
            }
        }
    }

    static func manualCommits(client: StreamsClient) async throws {
        var configuration = ConsumerConfiguration(group: "archive", topics: ["orders", "refunds"])
        configuration.commitPolicy = .manual
        try await client.withConsumer(configuration) { consumer in
            for try await batch in consumer.batches(maxRecords: 1_000) {
                try await store(batch)
                try await consumer.commit()
            }
        }
    }

    static func rebalances(configuration: inout ConsumerConfiguration) {
        configuration.onRebalance = { event, consumer in
            guard case .assigned(let partitions) = event else { return }
            for partition in partitions {
                try consumer.seek(partition, to: .offset(await storedOffset(of: partition)))
            }
        }
    }

    static func exactlyOnce(client: StreamsClient) async throws {
        let input = ConsumerConfiguration(group: "billing", topics: ["orders"])
        try await client.transform(input, transactionalID: "billing-1") { batch, transaction in
            for record in batch {
                let order = try record.decodeValue(using: Codec<Order>.json)
                try await transaction.enqueue(.init(topic: "charges", value: "\(order.cents)"))
            }
        }
    }
}
