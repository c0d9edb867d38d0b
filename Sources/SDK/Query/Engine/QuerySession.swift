internal import MartletClientCore
internal import MartletModel

/// A query's view of the cluster, its budget and its pending output, all on the query's thread.
///
/// The first read of a topic fixes its end, and the first read of a keyspace its revision.
final class QuerySession {
    /// Ends a query whose caller wants no more rows.
    struct Stopped: Error {}

    let query: Query
    let channel: QueryChannel
    let types = TypeChecks()
    var statistics = QueryStatistics()

    /// Set while the statement runs.
    var joins: Joins?

    /// The scans of topics and keyspaces that have started.
    var scanCount = 0

    /// Where the last value came from, which tells the user near which row a query failed.
    var lastValueOrigin: ValueOrigin?

    private var extents: [String: [Int32: Range<Int64>]] = [:]
    private var lowestFetched: [TopicPartition: Int64] = [:]
    private var revisions: [String?: Int64] = [:]
    private var decoders: [Int32: SchemaDecoder?] = [:]
    private var decoderBytes = 0
    private var registryFailure: (any Error)?
    private var heldBytes = 0

    var columns: [String] = []
    private var pendingRows: [[QueryValue]] = []
    private var pendingBytes = 0

    init(_ query: Query, _ channel: QueryChannel) {
        self.query = query
        self.channel = channel
    }

    func topicNames() throws -> [String] { try call { .topicNames($0) } }

    /// The offsets of each partition that the query sees.
    func extent(of topic: String) throws -> [Int32: Range<Int64>] {
        if let known = extents[topic] { return known }
        let ends = try offsets(of: .committedEnd, in: topic)
        let starts = try offsets(of: .start, in: topic)
        let extent = ends.reduce(into: [Int32: Range<Int64>]()) { extent, end in
            extent[end.key] = min(starts[end.key] ?? 0, end.value)..<end.value
        }
        extents[topic] = extent
        return extent
    }

    func offsets(of query: OffsetQuery, in topic: String) throws -> [Int32: Int64] {
        try call { .offsets(query, topic: topic, $0) }
    }

    /// Fetches the next page; it skips what retention has deleted, unless that would leave a gap.
    func fetch(
        _ partition: TopicPartition,
        _ range: Range<Int64>,
        bytesMax: Int
    ) throws
        -> RecordPage
    {
        let offset = range.lowerBound
        if let page = try call({ .fetch(partition, offset: offset, bytesMax: bytesMax, $0) }) {
            lowestFetched[partition] = min(lowestFetched[partition] ?? offset, offset)
            try count(bytes: page.byteCount)
            return page
        }
        let start = try offsets(of: .start, in: partition.topic)[partition.index] ?? 0
        guard start > offset, start <= lowestFetched[partition] ?? start else {
            throw QueryError(
                .failed,
                "partition \(partition.index) of '\(partition.topic)' no longer has offset \(offset)",
                hint: "run the query again; if retention overtakes it, start at a later time"
            )
        }
        let expired = min(start, range.upperBound) - offset
        statistics.expiredOffsets = [statistics.expiredOffsets, expired].saturatingSum
        return RecordPage(batches: [], nextOffset: start, byteCount: 0)
    }

    func range(_ request: RangeRequest, inKeyspace name: String?) throws -> KeyPage {
        var request = request
        request.revision = revisions[name] ?? 0
        let response = try call { .range(request, keyspace: name, $0) }
        if request.revision == 0 { revisions[name] = response.header?.revision }
        let page = KeyPage(response)
        statistics.keysRead += page.entries.count
        try count(bytes: page.byteCount)
        return page
    }

    func decoder(ofSchema id: Int32, isKey: Bool) throws -> SchemaDecoder? {
        if let known = decoders[id] { return known }
        if let registryFailure {
            guard isKey else { throw registryFailure }
            return nil
        }
        let isTooLarge = query.limits.map { decoderBytes > $0.memoryBytesMax / 2 } ?? false
        if isTooLarge || decoders.count >= Limits.schemasMax { (decoders, decoderBytes) = ([:], 0) }
        let decoder: SchemaDecoder?
        do {
            decoder = try call { .decoder(schemaID: id, $0) }
        } catch let error as RegistryUnreachable {
            registryFailure = error.cause
            return try self.decoder(ofSchema: id, isKey: isKey)
        }
        decoders[id] = .some(decoder)
        decoderBytes += decoder?.memoryBytes ?? 0
        return decoder
    }

    /// Accounts for memory that a scan has taken, or has given back if `change` is negative.
    func hold(bytes change: Int) throws {
        heldBytes += change
        guard change > 0, let limit = query.limits?.memoryBytesMax, heldBytes > limit else {
            return
        }
        throw QueryError.memoryExceeded(limit)
    }

    func emit(_ row: [SQLValue]) throws {
        pendingRows.append(row.map(QueryValue.init))
        pendingBytes += row.reduce(0) { $0 + $1.byteCount }
        statistics.rows += 1
        if pendingRows.count >= Limits.batchRowsMax || pendingBytes >= Limits.batchBytesMax {
            try flush()
        }
    }

    /// Passes on the pending rows; `evenIfEmpty` tells the caller the columns of an empty result.
    func flush(evenIfEmpty: Bool = false) throws {
        try types.verify()
        guard evenIfEmpty || !pendingRows.isEmpty else { return }
        let rows = QueryRows(columns: columns, rows: pendingRows)
        (pendingRows, pendingBytes) = ([], 0)
        guard try channel.call({ .rows(rows, $0) }) else { throw Stopped() }
    }

    /// Flushes first, so that the rows of a slow query appear as they are found.
    private func call<Value>(
        _ message: (QueryChannel.Reply<Value>) -> QueryChannel.Message
    ) throws -> Value {
        try flush()
        return try channel.call(message)
    }

    private func count(bytes: Int) throws {
        statistics.bytesRead += bytes
        guard let limit = query.limits?.bytesReadMax, statistics.bytesRead > limit else { return }
        throw QueryError(
            .limitExceeded,
            "the query read more than \(limit >> 20) MiB",
            hint: "narrow it by partition, offset, time or key, or run it with 'martlet query'"
        )
    }
}

extension QueryError {
    static func memoryExceeded(_ limit: Int) -> QueryError {
        QueryError(
            .limitExceeded,
            "the query needs more than \(limit >> 20) MiB of memory",
            hint: "sort or group fewer rows, or run it with 'martlet query'"
        )
    }
}

/// The record or key that a value belongs to.
enum ValueOrigin: CustomStringConvertible {
    case record(TopicPartition, offset: Int64)
    case key(ByteSlice)

    var description: String {
        switch self {
        case .record(let partition, let offset):
            "offset \(offset) of partition \(partition.index) of '\(partition.topic)'"
        case .key(let key): "key '\(key.text.prefix(200))'"
        }
    }
}
