import ExampleSupport
import Logging
import MartletClient
import ServiceLifecycle

struct Order: Codable {
    var id: String
    var customer: String
    var quantity: Int32
    var unitCents: Int32
}

struct Charge: Codable {
    var order: String
    var cents: Int64
}

/// Turns each order into exactly one charge, however often this program or a node crashes.
///
/// Usage: `OrderPipeline [INSTANCE]`, with the topics `orders`, `charges` and `invalid-orders`.
/// Instances with different names share the work.
@main
struct OrderPipeline: Service {
    let client: StreamsClient
    let instance: String

    static func main() async throws {
        let client = try StreamsClient(configuration: .fromEnvironment(.streams))
        let instance = "order-pipeline-" + (CommandLine.arguments.dropFirst().first ?? "1")
        try await ServiceGroup(
            services: [client, OrderPipeline(client: client, instance: instance)],
            gracefulShutdownSignals: [.sigterm, .sigint],
            logger: Logger(label: instance)
        ).run()
    }

    func run() async throws {
        var input = ConsumerConfiguration(group: "order-pipeline", topics: ["orders"])
        // A restarted instance gets its partitions back at once, without a rebalance.
        input.instanceID = instance
        let (orders, charges) = (Codec<Order>.json, Codec<Charge>.json)

        try await client.transform(input, transactionalID: instance) { batch, transaction in
            for record in batch {
                guard let order = try? record.decodeValue(using: orders) else {
                    try await transaction.enqueue(
                        ProducerRecord(
                            topic: "invalid-orders",
                            key: record.key,
                            value: record.value
                        )
                    )
                    continue
                }
                let cents = Int64(order.quantity) * Int64(order.unitCents)
                try await transaction.enqueue(
                    ProducerRecord(
                        topic: "charges",
                        key: Array(order.customer.utf8),
                        value: charges.encode(Charge(order: order.id, cents: cents))
                    )
                )
            }
        }
    }
}
