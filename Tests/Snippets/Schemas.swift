// The code of docs/services/schemas.md.
import MartletClient

enum SchemasGuide {
    struct Order: Codable {
        var cents: Int
    }

    static func produce(with producer: Producer) async throws {
        let http = ClientConfiguration(endpoints: ["localhost:8080"])
        try await ServicesClient.withClient(configuration: http) { client in
            let schema = SchemaDefinition(.json, #"{"type": "object", "required": ["cents"]}"#)
            let id = try await client.schemas.register(schema, under: "orders-value")
            let codec = Codec<Order>.json.framed(schemaID: id, format: .json)
            let record = try ProducerRecord(topic: "orders", value: Order(cents: 250), codec: codec)
            _ = try await producer.send(record)
        }
    }
}
