import MartletCompression
import MartletKafkaWire
import MartletModel
import MartletNodeRuntime
import MartletStreams
import Synchronization
import Testing

@testable import MartletKafkaFront

/// A registry that answers when the test says so.
private final class ManualRegistry: SchemaIDVerifier {
    private typealias Lookup = (
        queries: [SchemaIDQuery], answer: @Sendable (Set<SchemaIDQuery>?) -> Void
    )

    private let lookups = Mutex<[Lookup]>([])

    var pending: [[SchemaIDQuery]] { lookups.withLock { $0.map(\.queries) } }

    func verify(
        _ queries: [SchemaIDQuery],
        topic: String,
        tenant: String,
        completion: @escaping @Sendable (Set<SchemaIDQuery>?) -> Void
    ) {
        #expect(topic == "orders" && tenant == "default")
        lookups.withLock { $0.append((queries, completion)) }
    }

    /// Answers the oldest lookup; nil means that the registry is unavailable.
    func answer(registered ids: [Int32]?) throws {
        let lookup = try #require(lookups.withLock { $0.isEmpty ? nil : $0.removeFirst() })
        lookup.answer(ids.map { ids in Set(lookup.queries.filter { ids.contains($0.id) }) })
    }
}

@Suite(.shards(1, 3)) struct SchemaValidationTests {
    private let registry = ManualRegistry()

    private func start(_ settings: [String: String] = [:]) throws -> (Broker, Client) {
        let broker = Broker(schemas: registry)
        let validated = ["confluent.value.schema.validation": "true"]
        try broker.create("orders", partitions: 2, validated.merging(settings) { $1 })
        return (broker, Client(broker))
    }

    private func framed(_ id: UInt8) -> ByteSlice { ByteSlice([0, 0, 0, 0, id, 42]) }

    private func send(
        _ values: [ByteSlice?],
        key: ByteSlice? = "plain",
        codec: CompressionCodec = .none,
        partition: Int32 = 0,
        by client: Client
    ) throws {
        var builder = BatchBuilder(attributes: BatchAttributes(codec: codec))
        for value in values { builder.add(key: key, value: value, timestamp: Broker.wallTime) }
        let batch = builder.batch(holding: try #require(codec.compressed(builder.records)))
        try client.send(ProduceRequest(batch, to: "orders", partition: partition), version: 9)
        client.runWorkers()
    }

    private func result(of client: Client) throws -> ProduceResponse.Partition? {
        (try client.answer(version: 9) as ProduceResponse?)?.topics.first?.partitions.first
    }

    @Test(arguments: [CompressionCodec.none, .lz4])
    func recordsNeedARegisteredIDUnlessTheyAreTombstones(codec: CompressionCodec) throws {
        let (_, client) = try start()
        try send([nil, "text", "", ByteSlice([0, 0, 0, 1]), framed(1)], codec: codec, by: client)
        let unframed = try #require(try result(of: client))
        #expect(unframed.errorCode == .invalidRecord)
        #expect(unframed.recordErrors.map(\.batchIndex) == [1, 2, 3] && registry.pending.isEmpty)

        try send([framed(1), framed(1), framed(2), framed(1)], codec: codec, by: client)
        #expect(registry.pending.map { $0.map(\.id) } == [[1, 2]])
        try registry.answer(registered: [1])
        let unknown = try #require(try result(of: client))
        #expect(
            unknown.errorCode == .invalidRecord && unknown.recordErrors.map(\.batchIndex) == [2]
        )

        try send([framed(1), nil], codec: codec, by: client)
        #expect(try result(of: client)?.baseOffset == 0 && registry.pending.isEmpty)
        // The rejection of ID 2 was not cached.
        try send([framed(2)], codec: codec, by: client)
        try registry.answer(registered: [2])
        #expect(try result(of: client)?.baseOffset == 2)
    }

    @Test func keysAreCheckedUnderTheirOwnStrategy() throws {
        let (_, client) = try start([
            "confluent.key.schema.validation": "true",
            "confluent.key.subject.name.strategy": "RecordNameStrategy",
        ])
        try send([framed(1)], by: client)
        #expect(try result(of: client)?.errorCode == .invalidRecord)
        try send([framed(1)], key: framed(1), by: client)
        let expected = [
            SchemaIDQuery(id: 1, isKey: true, strategy: .recordName),
            SchemaIDQuery(id: 1, isKey: false, strategy: .topicName),
        ]
        #expect(registry.pending == [expected])
    }

    @Test func aLookupHoldsBackItsOwnPartitionInOrderAndNoOther() throws {
        let (broker, client) = try start()
        try send([framed(1), framed(1)], by: client)
        try send([nil], by: client)
        let other = Client(broker)
        try send([nil], partition: 1, by: other)
        #expect(try result(of: other)?.baseOffset == 0)
        #expect(try result(of: client) == nil)
        try registry.answer(registered: [1])
        #expect(try [result(of: client)?.baseOffset, result(of: client)?.baseOffset] == [0, 2])
    }

    @Test func batchesThatArriveDuringALookupShareTheNext() throws {
        let (_, client) = try start()
        for id: UInt8 in [1, 2, 1, 2, 3] { try send([framed(id)], by: client) }
        try registry.answer(registered: [])
        #expect(try result(of: client)?.errorCode == .invalidRecord)
        #expect(registry.pending.map { $0.map(\.id) } == [[2, 1, 3]])
        try registry.answer(registered: [1, 3])
        for offset: Int64 in [-1, 0, -1, 1] {
            #expect(try result(of: client)?.baseOffset == offset)
        }
        #expect(registry.pending.isEmpty)
    }

    @Test func aKnownIDSurvivesAnOutageButNotItsDeletion() throws {
        let (broker, client) = try start()
        try send([framed(1)], by: client)
        try send([nil], by: client)
        try registry.answer(registered: nil)
        for _ in 0..<2 { #expect(try result(of: client)?.errorCode == .notEnoughReplicas) }
        try send([framed(1)], by: client)
        try registry.answer(registered: [1])
        #expect(try result(of: client)?.baseOffset == 0)

        for (offset, answer): (Int64, [Int32]?) in [(1, nil), (2, [])] {
            broker.pass(milliseconds: 2_500)
            try send([framed(1)], by: client)
            #expect(try result(of: client)?.baseOffset == offset)
            try registry.answer(registered: answer)
            client.settle()
        }
        try send([framed(1)], by: client)
        try registry.answer(registered: [])
        #expect(try result(of: client)?.errorCode == .invalidRecord)
    }

    @Test func theIDsOfOneBatchAreLimited() throws {
        let (_, client) = try start()
        let values = (0...1_000).map { ByteSlice([0, 0, 0, UInt8($0 >> 8), UInt8($0 & 0xff)]) }
        try send(values, by: client)
        #expect(try result(of: client)?.recordErrors.map(\.batchIndex) == [1_000])
    }
}
