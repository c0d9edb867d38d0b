// The code of docs/sdk/producing.md.
import Logging
import MartletClient
import ServiceLifecycle

enum ProducingGuide {
    struct Order: Codable {
        var id: String
        var cents: Int
    }

    static func firstRecord() async throws {
        let configuration = ClientConfiguration(endpoints: ["localhost:9092"])
        try await StreamsClient.withClient(configuration: configuration) { client in
            try await client.admin.createTopic("orders", partitions: 6)
            try await client.withProducer { producer in
                let record = ProducerRecord(topic: "orders", key: "alice", value: "2 apples")
                let stored = try await producer.send(record)
                print("partition \(stored.partition), offset \(stored.offset)")
            }
        }
    }

    static func server(
        configuration: ClientConfiguration,
        logger: Logger,
        makeApplication: (Producer) -> any Service
    ) async throws {
        let client = try StreamsClient(configuration: configuration)
        let producer = try client.makeProducer(ProducerConfiguration(compression: .lz4))
        let group = ServiceGroup(
            services: [client, makeApplication(producer)],
            gracefulShutdownSignals: [.sigterm],
            logger: logger
        )
        try await group.run()
    }

    static func pipeline(_ orders: [Order], _ producer: Producer) async throws {
        let json = Codec<Order>.json
        for order in orders {
            let record = try ProducerRecord(
                topic: "orders",
                key: order.id,
                value: order,
                codec: json
            )
            try await producer.enqueue(record)
        }
        try await producer.flush()
    }

    static func transfer(_ client: StreamsClient) async throws {
        try await client.withTransactionalProducer(id: "ledger-1") { producer in
            try await producer.withTransaction { transaction in
                try await transaction.enqueue(ProducerRecord(topic: "debits", value: "alice 5"))
                try await transaction.enqueue(ProducerRecord(topic: "credits", value: "bob 5"))
            }
        }
    }

    static func secured(password: String) throws -> StreamsClient {
        let configuration = ClientConfiguration(
            endpoints: ["n1.example.com:9092", "n2.example.com:9092"],
            tls: .files(ca: "ca.pem"),
            credentials: .password(user: "alice", password: password)
        )
        let client = try StreamsClient(
            configuration: configuration,
            passwordMechanism: .scramSHA512
        )
        return client
    }
}
