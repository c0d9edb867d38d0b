import MartletController
import MartletGroups
import MartletKafkaWire
import MartletModel
import Testing

@testable import MartletKafkaFront

@Suite(.shards(1, 3)) struct QuotaTests {
    private static let kilobyte = ByteSlice([UInt8](repeating: 1, count: 1_000))

    private func broker(_ quotas: [QuotaKind: UInt64], user: String? = nil) throws -> Broker {
        let broker = Broker(tenants: ["acme", "rival"])
        for login in ["acme/admin", "rival/admin"] { try broker.create("orders", as: login) }
        broker.change(
            .quotasSet(try broker.tenant("acme"), user: user, Quotas(quotas), removed: [])
        )
        return broker
    }

    /// Sends a request whenever the last was answered, for ten seconds, ignoring the throttle time.
    private func answers<Response: ThrottledResponse>(
        to request: some KafkaMessage,
        version: Int16,
        from clients: [Client],
        _ broker: Broker
    ) throws -> [Response] {
        var responses: [Response] = []
        for client in clients { try client.send(request, version: version) }
        for _ in 0..<200 {
            for client in clients {
                guard let response: Response = try client.answer(version: version) else { continue }
                responses.append(response)
                try client.send(request, version: version)
            }
            broker.pass(milliseconds: 50)
        }
        return responses
    }

    @Test(arguments: [nil, "admin", UserQuotas.everyUser])
    func aWriteQuotaHoldsAcrossConnectionsAndShards(user: String?) throws {
        let broker = try broker([.writeBytesPerSecond: 5_000], user: user)
        let request = ProduceRequest(value: Self.kilobyte, to: "orders")
        let clients = (0..<3).map { _ in broker.client("acme/admin") }
        let responses: [ProduceResponse] = try answers(
            to: request,
            version: 9,
            from: clients,
            broker
        )
        // Eleven seconds' worth, with the burst, of requests of 1,110 bytes.
        #expect((46...52).contains(responses.count))
        #expect(responses.first?.throttleTimeMs == 0)
        #expect(responses.suffix(10).allSatisfy { $0.throttleTimeMs > 0 && $0.errorCodes.isEmpty })
        let other: ProduceResponse = try broker.client("rival/admin").ask(request, version: 9)
        #expect(other.throttleTimeMs == 0)
    }

    /// Each entry is more specific than those before it, in Kafka's order, and allows more.
    @Test func theMostSpecificQuotaAppliesToAClient() throws {
        let broker = try broker([:])
        let entities: [[String: String?]] = [
            ["client-id": nil], ["client-id": "test"], ["user": nil],
            ["user": nil, "client-id": nil],
            ["user": nil, "client-id": "test"], ["user": "admin"],
            ["user": "admin", "client-id": nil],
            ["user": "admin", "client-id": "test"],
        ]
        let request = ProduceRequest(value: Self.kilobyte, to: "orders")
        func throttle(_ client: Client) throws -> Int32 {
            (try client.ask(request, version: 9) as ProduceResponse).throttleTimeMs
        }
        for (index, entity) in entities.enumerated() {
            let (client, rate) = (broker.client("acme/admin"), Double(100 * (index + 1)))
            let entry = AlterClientQuotasRequest.Entry(
                entity: entity.map { .init(entityType: $0.key, entityName: $0.value) },
                operations: [.init(key: "producer_byte_rate", valueBits: Int64(rate.bitPattern))]
            )
            let _: AlterClientQuotasResponse = try client.ask(
                AlterClientQuotasRequest(entries: [entry]),
                version: 1
            )
            let seconds = Double(client.encode(request, version: 9).count - 4) / rate - 1
            let error = Double(try throttle(client)) - seconds * 1_000
            #expect(abs(error) <= 1, "\(entity)")
        }
        // Another client ID has an account of its own, and another tenant no quota.
        let (indebted, other) = (broker.client("acme/admin"), broker.client("acme/admin"))
        other.clientID = "other"
        #expect(try throttle(other) > 0 && throttle(broker.client("rival/admin")) == 0)
        try indebted.send(request, version: 9)
        #expect(try indebted.answer(version: 9) as ProduceResponse? == nil)
        for (isStrict, count) in [(true, 1), (false, 3)] {
            let filter = DescribeClientQuotasRequest(
                components: [.init(entityType: "client-id", matchType: 0, match: "test")],
                strict: isStrict
            )
            let found: DescribeClientQuotasResponse = try other.ask(filter, version: 1)
            #expect(found.entries?.count == count)
        }
        let image = try #require(broker.shard.metadata)
        #expect(try MetadataImage(decoding: image.encoded).tenancy == image.tenancy)
    }

    @Test func aReadQuotaLimitsTheSizeAndRateOfFetches() throws {
        let broker = try broker([.readBytesPerSecond: 3_000])
        for _ in 0..<10 { _ = try broker.client("acme/admin").write(Self.kilobyte, to: "orders") }
        let responses: [FetchResponse] = try answers(
            to: FetchRequest(allOf: "orders"),
            version: 12,
            from: [broker.client("acme/admin")],
            broker
        )
        let counts = try responses.map { try Reading($0).values.count }
        #expect(counts.allSatisfy { $0 == 2 })
        #expect((14...17).contains(counts.count))
        #expect(responses.last?.throttleTimeMs ?? 0 > 0)
    }

    @Test func heartbeatsContinueWhileTheRequestQuotaIsUsedUp() throws {
        let broker = try broker([.requestsPerSecond: 1])
        let producer = broker.client("acme/admin")
        for _ in 0..<2 { _ = try producer.write("x", to: "orders") }
        try producer.send(ProduceRequest(value: "x", to: "orders"), version: 9)
        #expect(try producer.answer(version: 9) as ProduceResponse? == nil)
        let response: HeartbeatResponse = try broker.client("acme/admin").ask(
            HeartbeatRequest(groupID: "g"),
            version: 4
        )
        #expect(response.throttleTimeMs == 0)
        broker.change(
            .quotasSet(
                try broker.tenant("acme"),
                user: nil,
                Quotas(),
                removed: [.requestsPerSecond]
            )
        )
        broker.pass(milliseconds: 500)
        #expect(try producer.answer(version: 9) as ProduceResponse? != nil)
    }

    @Test func connectionsAboveTheQuotaAreClosedUntilOneEnds() throws {
        let broker = Broker(tenants: ["acme"])
        broker.change(
            .quotasSet(try broker.tenant("acme"), user: nil, Quotas([.connections: 2]), removed: [])
        )
        let clients = (0..<3).map { _ in broker.client("acme/admin") }
        for client in clients { try client.send(MetadataRequest(topics: []), version: 1) }
        #expect(clients.map(\.isOpen) == [true, true, false])
        clients[0].session.caller.abort()
        #expect(try broker.client("acme/admin").topicNames() == [])
    }

    @Test func thePartitionQuotaCountsAllTopics() throws {
        let client = try broker([.partitions: 3]).client("acme/admin")
        #expect(try client.create("more", partitions: 3) == .policyViolation)
        #expect(try client.create("more", partitions: 2) == .none)
    }

    @Test func smallPartitionsAddUpToTheStorageQuota() throws {
        let broker = try broker([.storageBytes: 3_000])
        broker.shard.propose(.nodeLocated(broker.shard.node, region: ""))
        try broker.create("more", as: "acme/admin")
        let (client, value) = (
            broker.client("acme/admin"), ByteSlice([UInt8](repeating: 1, count: 2_000))
        )
        #expect(try client.write(value, to: "orders") == .none)
        broker.pass(milliseconds: 8_000)
        #expect(try client.write(value, to: "more") == .none)
        broker.pass(milliseconds: 8_000)
        #expect(try client.write("x", to: "orders") == .policyViolation)
    }

    @Test func theStorageQuotaStopsWritesUntilDataIsDeleted() throws {
        let broker = try broker([.storageBytes: 100_000])
        broker.shard.propose(.nodeLocated(broker.shard.node, region: ""))
        let client = broker.client("acme/admin")
        #expect(
            try client.write(ByteSlice([UInt8](repeating: 1, count: 150_000)), to: "orders")
                == .none
        )
        broker.pass(milliseconds: 8_000)
        #expect(try client.write("x", to: "orders") == .policyViolation)
        #expect(try broker.client("rival/admin").write("x", to: "orders") == .none)
        let _: DeleteTopicsResponse = try client.ask(
            DeleteTopicsRequest(topicNames: ["orders"]),
            version: 5
        )
        try broker.create("orders", as: "acme/admin")
        broker.pass(milliseconds: 2_000)
        #expect(try client.write("x", to: "orders") == .none)
    }

    @Test(arguments: [
        ("ip", "connection_creation_rate", 5.0), ("client-id", "watches", 5),
        ("user", "request_percentage", 5),
        ("user", "request_rate", 0.5), ("user", "request_rate", .nan),
    ])
    func unsupportedClientQuotasAreRejected(entity: String, key: String, value: Double) throws {
        let broker = Broker(tenants: [])
        let request = AlterClientQuotasRequest(entries: [
            .init(
                entity: [.init(entityType: entity, entityName: "ann")],
                operations: [.init(key: key, valueBits: Int64(bitPattern: value.bitPattern))]
            )
        ])
        let response: AlterClientQuotasResponse = try broker.client("root").ask(request, version: 1)
        #expect(response.errorCodes == [.invalidRequest])
        #expect(broker.shard.metadata?.tenancy.defaultTenant.userQuotas == [])
    }
}
