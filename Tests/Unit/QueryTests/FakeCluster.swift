import MartletClientCore
import MartletKafkaWire
import MartletModel

@testable public import MartletQuery

/// Topics and one keyspace in memory, which record the requests that they get.
final class FakeCluster: QuerySource, TopicSource {
    struct Entry {
        var key: ByteSlice?
        var value: ByteSlice?
        var timestamp: Int64 = 0
        var headers: [(name: ByteSlice, value: ByteSlice?)] = []
    }

    /// A fetch returns one batch of this many records.
    static let batchRecords = 10

    /// By topic and partition; an entry's index is its offset.
    var logs: [String: [[Entry]]] = [:]
    var startOffset: Int64 = 0
    var generation = 0
    var keys: [ByteSlice: ByteSlice] = [:]
    var revision: Int64 = 7
    var decoders: [Int32: @Sendable ([UInt8]) throws -> JSONValue] = [:]

    /// Runs before each fetch and range request.
    var beforeRead: () -> Void = {}

    private(set) var fetchCount = 0
    private(set) var ranges: [RangeRequest] = []
    private(set) var schemaLookups = 0

    func topics() -> any TopicSource { self }

    func names() -> [String] { Array(logs.keys) }

    func topicID(of topic: String) -> String { "\(topic)-\(generation)" }

    func offsets(of query: OffsetQuery, in topic: String) throws -> [Int32: Int64] {
        guard let partitions = logs[topic] else {
            throw KafkaClientError.refused(.unknownTopicOrPartition, topic)
        }
        let offsets = partitions.map { log in
            switch query {
            case .start, .localStart: startOffset
            case .lastTiered: Int64(-1)
            case .end, .committedEnd: Int64(log.count)
            case .time(let time): Int64(log.firstIndex { $0.timestamp >= time } ?? log.count)
            }
        }
        return Dictionary(uniqueKeysWithValues: zip(Int32(0)..., offsets))
    }

    func fetch(_ partition: TopicPartition, from offset: Int64, bytesMax: Int) throws -> RecordPage?
    {
        beforeRead()
        fetchCount += 1
        guard offset >= startOffset, let log = logs[partition.topic]?[Int(partition.index)] else {
            return nil
        }
        let base = Int(offset) / Self.batchRecords * Self.batchRecords
        var builder = BatchBuilder()
        for entry in log[base...].prefix(Self.batchRecords) {
            builder.add(
                key: entry.key,
                value: entry.value,
                timestamp: entry.timestamp,
                headers: entry.headers
            )
        }
        let baseOffset = (0..<8).map { UInt8(truncatingIfNeeded: base >> (56 - 8 * $0)) }
        let batch = try RecordBatch(ByteSlice(baseOffset + builder.batch.array.dropFirst(8)))
        return RecordPage(
            batches: [batch],
            nextOffset: batch.nextOffset,
            byteCount: batch.bytes.count
        )
    }

    func range(_ request: RangeRequest, inKeyspace name: String?) -> RangeResponse {
        beforeRead()
        ranges.append(request)
        let end = request.rangeEnd
        let found = keys.sorted { $0.key < $1.key }.filter { key, _ in
            end.isEmpty ? key == request.key : key >= request.key && (end == "\0" || key < end)
        }
        return RangeResponse(
            header: ResponseHeader(revision: revision),
            kvs: found.prefix(Int(request.limit)).map {
                KeyValue(key: $0.key, version: 1, value: request.keysOnly ? .empty : $0.value)
            },
            more: found.count > request.limit
        )
    }

    func decoder(ofSchema id: Int32) -> SchemaDecoder? {
        schemaLookups += 1
        return decoders[id].map { SchemaDecoder(memoryBytes: 0, decode: $0) }
    }

    /// Creates a topic whose record `n` has the time `n` seconds and the value `{"n":n}`.
    func addNumbers(as topic: String = "t", partitions: Int = 1, count: Int) {
        let log = (0..<count).map {
            Entry(
                key: ByteSlice("k\($0)"),
                value: ByteSlice("{\"n\":\($0)}"),
                timestamp: Int64($0) * 1_000
            )
        }
        logs[topic] = Array(repeating: log, count: partitions)
    }

    func run(_ query: Query) async throws -> (rows: [[QueryValue]], statistics: QueryStatistics) {
        var rows: [[QueryValue]] = []
        let statistics = try await query.run(on: self) { batch in
            rows += batch.rows
            return true
        }
        return (rows, statistics)
    }

    func rows(_ sql: String) async throws -> [[QueryValue]] { try await run(Query(sql)).rows }

    /// The error of a query, or nil if it succeeds.
    func error(_ sql: String, limits: QueryLimits? = nil) async throws -> QueryError? {
        var query = Query(sql)
        query.limits = limits
        do {
            _ = try await run(query)
            return nil
        } catch let error as QueryError {
            return error
        }
    }
}

extension QueryValue: ExpressibleByIntegerLiteral, ExpressibleByStringLiteral {
    public init(integerLiteral value: Int64) { self = .integer(value) }
    public init(stringLiteral value: String) { self = .text(value) }
}
