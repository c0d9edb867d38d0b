internal import MartletClient
internal import MartletClientCore
internal import MartletModel

/// A demo topic of Avro records, whose schema has two versions, and a queue that works on it.
enum SampleShipments {
    private struct Registered: Decodable {
        let id: UInt32
    }

    private static let topic = "shipments"
    private static let carriers = ["PARCEL", "EXPRESS", "FREIGHT"]
    private static let fields = [
        #"{"name":"order","type":"long"}"#,
        #"{"name":"carrier","type":{"type":"enum","name":"Carrier","symbols":\#(carriers)}}"#,
        #"{"name":"weight_grams","type":"int","default":0}"#,
    ]

    /// Registers the schemas, and returns the topic that writes with the latest.
    static func prepare(with client: ServicesClient) async throws -> SampleTopic {
        _ = try await register(fields.dropLast(), with: client)
        let id = try await register(fields, with: client).id
        let header: [UInt8] =
            [0] + [24, 16, 8, 0].map { (shift: UInt32) in UInt8(id >> shift & 0xff) }
        return SampleTopic(name: topic, partitions: 2, rate: 2, period: 170) { number, time in
            let order = 100_000 + Int(number) * 4
            var body = ByteWriter()
            // Avro writes each of the fields as a zigzag varint.
            for value in [order, .random(in: carriers.indices), .random(in: 200...20_000)] {
                body.varint(UInt64(value) << 1)
            }
            return ProducedRecord(
                key: ByteSlice("ORD-\(order)"),
                value: ByteSlice(header + body.slice.array),
                headers: [],
                timestamp: time
            )
        }
    }

    /// Takes records from the queue until the task is cancelled.
    static func work(with client: KafkaClient) async throws {
        let configuration = ShareConsumerConfiguration(group: "label-printing", topics: [topic])
        try await client.withShareConsumer(configuration) { consumer in
            try await consumer.process { _ in try await Task.sleep(for: .milliseconds(250)) }
        }
    }

    private static func register(
        _ fields: [String],
        with client: ServicesClient
    ) async throws -> Registered {
        let list = fields.joined(separator: ",")
        let schema = #"{"type":"record","name":"Shipment","namespace":"shop","fields":[\#(list)]}"#
        let request = ServiceRequest("demo", .post, ["subjects", "\(topic)-value", "versions"])
        return try await client.call(request.with(["schema": schema]))
    }
}
