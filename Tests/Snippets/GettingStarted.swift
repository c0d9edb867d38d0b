// The code of docs/sdk/README.md and of MartletClient's catalog.
import Logging
import MartletClient
import ServiceLifecycle

private enum GettingStarted {
    struct Order: Codable {
        var item: String
        var cents: Int
    }

    static func keys() async throws {
        let etcd = ClientConfiguration(endpoints: ["127.0.0.1:2379"])
        try await CoordinationClient.withClient(configuration: etcd) { client in
            let key = Key<Order>("orders/1")
            try await client.put(key, Order(item: "tea", cents: 250))
            print(try await client.get(key)?.value.item ?? "missing")
        }
    }

    static func topics() async throws {
        let kafka = ClientConfiguration(endpoints: ["127.0.0.1:9092"])
        try await StreamsClient.withClient(configuration: kafka) { client in
            try await client.admin.createTopic("orders")
            try await client.withProducer { producer in
                let order = Order(item: "tea", cents: 250)
                _ = try await producer.send(.init(topic: "orders", value: order, codec: .json))
            }
            try await client.withConsumer(.init(group: "shop", topics: ["orders"])) { consumer in
                let orders = consumer.records(of: Order.self) { _, error in throw error }
                for try await order in orders { print(order.value.item) }
            }
        }
    }

    struct Application: Service {
        let keys: CoordinationClient
        let streams: StreamsClient

        func run() async throws { try await gracefulShutdown() }
    }

    static func lifecycle(
        etcd: ClientConfiguration,
        kafka: ClientConfiguration,
        logger: Logger
    ) async throws {
        let keys = try CoordinationClient(configuration: etcd)
        let streams = try StreamsClient(configuration: kafka)
        try await ServiceGroup(
            services: [keys, streams, Application(keys: keys, streams: streams)],
            gracefulShutdownSignals: [.sigint, .sigterm],
            logger: logger
        ).run()
    }

    static func secured(password: String, logger: Logger) {
        var configuration = ClientConfiguration(
            endpoints: ["n1.example.com:2379", "n2.example.com:2379", "n3.example.com:2379"],
            tls: .files(ca: "/etc/martlet/ca.pem"),
            credentials: .password(user: "acme/shop", password: password),
            logger: logger
        )
        configuration.timeouts.request = .seconds(5)
    }
}
