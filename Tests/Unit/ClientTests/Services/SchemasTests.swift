import MartletClient
import MartletTesting
import Testing

struct SchemasTests {
    private struct Order: Codable, Equatable { let cents: Int }

    /// The bytes are those that Confluent's serializers write.
    @Test func framesHaveConfluentsLayout() throws {
        let layouts: [([Int32]?, [UInt8])] = [
            (nil, []), ([0], [0]), ([1], [2, 2]), ([0, 64], [4, 0, 0x80, 1]),
        ]
        for (indexes, encoded) in layouts {
            let frame = SchemaFrame(schemaID: 258, messageIndexes: indexes, payload: [7])
            #expect(frame.bytes == [0, 0, 0, 1, 2] + encoded + [7])
            #expect(
                try SchemaFrame(parsing: frame.bytes, as: indexes == nil ? .avro : .protobuf)
                    == frame
            )
        }
        let header: [UInt8] = [0, 0, 0, 0, 1]
        for bytes in [
            [], [1, 0, 0, 0, 1, 0], header, header + [1], header + [4, 0], header + [0xfe, 0x7f],
        ] {
            #expect(throws: MartletError.self) { try SchemaFrame(parsing: bytes, as: .protobuf) }
        }
    }

    @Test func onlyAnAvroCodecRejectsAnotherSchemasData() throws {
        let bytes = try Codec<Order>.json.framed(schemaID: 1, format: .json).encode(Order(cents: 5))
        #expect(
            try Codec<Order>.json.framed(schemaID: 2, format: .json).decode(bytes)
                == Order(cents: 5)
        )
        #expect(throws: MartletError.self) {
            try Codec<[UInt8]>.bytes.framed(schemaID: 2, format: .avro).decode(bytes)
        }
    }

    @Test(.ownCluster) func schemasAreRegisteredValidatedAndCached() async throws {
        let text = SchemaDefinition(.json, #"{"type":"string"}"#)
        let order = SchemaDefinition(.json, #"{"type":"object","required":["cents"]}"#)
        try await TestCluster.withCluster { cluster in
            var configuration = cluster.servicesConfiguration
            configuration.timeouts.request = .seconds(60)
            let client = try ServicesClient(configuration: configuration)
            let schemas = client.schemas
            let id = try await schemas.register(order, under: "orders-value")
            #expect(try await schemas.schema(id: id) == order)
            #expect(
                try await schemas.lookUp(order, under: "orders-value")
                    == schemas.version(of: "orders-value")
            )
            #expect(try await !schemas.incompatibilities(of: text, with: "orders-value").isEmpty)
            let rejection = await #expect(throws: MartletError.self) {
                try await schemas.register(text, under: "orders-value")
            }
            #expect(rejection?.code == .conflict)
            try await schemas.setCompatibility(.unchecked, of: "orders-value")
            #expect(try await schemas.compatibility(of: "orders-value") == .unchecked)
            try await schemas.register(text, under: "orders-value")
            #expect(try await schemas.delete("orders-value", version: 2) == [2])
            #expect(try await schemas.versions(of: "orders-value") == [1])

            let codec = Codec<Order>.json.framed(schemaID: id, format: .json)
            try await StreamsClient.withClient(configuration: cluster.streamsConfiguration) {
                streams in
                let validated = ["confluent.value.schema.validation": "true"]
                try await streams.admin.createTopic("orders", partitions: 1, configs: validated)
                try await streams.withProducer { producer in
                    let value = try codec.encode(Order(cents: 5))
                    let stored = try await producer.send(
                        ProducerRecord(topic: "orders", value: value)
                    )
                    #expect(stored.offset == 0)
                }
            }

            _ = try await (schemas.register(order, under: "orders-value"), schemas.schema(id: id))
            client.shutdown()
            #expect(try await schemas.register(order, under: "orders-value") == id)
            #expect(try await schemas.schema(id: id) == order)
            await #expect(throws: MartletError.self) { try await schemas.subjects() }
        }
    }
}
