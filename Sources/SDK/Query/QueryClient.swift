public import MartletClient
internal import MartletClientCore
internal import MartletModel
internal import MartletSchemas

/// Runs SQL queries over topics and keys in this process, with an embedded SQLite.
///
/// It reads through the clients that it is given, and may be shared by any number of tasks. Each query
/// has a thread of its own, and stops when its task is cancelled.
public struct QueryClient: Sendable {
    private let source: ClientSource

    /// Creates a client; a query that needs a missing one fails.
    ///
    /// - Parameters:
    ///   - streams: Reads topics.
    ///   - keys: Reads the table `keys`.
    ///   - keyspaces: The clients that read `keyspace('NAME')`, by name.
    ///   - services: Fetches schemas; without it, schema-encoded keys and values stay bytes.
    public init(
        streams: StreamsClient? = nil,
        keys: CoordinationClient? = nil,
        keyspaces: [String: CoordinationClient] = [:],
        services: ServicesClient? = nil
    ) {
        source = ClientSource(
            streams: streams,
            keys: keys,
            keyspaces: keyspaces,
            schemas: services.map { RecordDecoder($0.schemas) }
        )
    }

    /// Runs a query, and passes on its rows as they are found.
    ///
    /// The query waits for `receive`, so a result of any size takes little memory.
    ///
    /// - Parameters:
    ///   - query: The query.
    ///   - receive: Gets the rows in order, or one empty batch if there are none. Throw to end the query.
    /// - Returns: What the query has read.
    /// - Throws: ``QueryError``, `MartletError` if a read fails, or the error of `receive`.
    @discardableResult
    public func run(
        _ query: Query,
        receive: (QueryRows) async throws -> Void
    ) async throws -> QueryStatistics {
        do {
            return try await query.run(on: source) { rows in
                try await receive(rows)
                return true
            }
        } catch {
            throw (error as? KafkaClientError).map { MartletError(kafka: $0) } ?? error
        }
    }

    /// Runs a query, and returns its whole result.
    ///
    /// - Parameters:
    ///   - query: The query.
    ///   - maxRows: The most rows that the result may have.
    /// - Returns: The columns and all rows.
    /// - Throws: ``QueryError``, also for more than `maxRows` rows, or `MartletError` if a read fails.
    public func collect(_ query: Query, maxRows: Int = 100_000) async throws -> QueryRows {
        var columns: [String] = []
        var rows: [[QueryValue]] = []
        try await run(query) { batch in
            guard rows.count + batch.rows.count <= maxRows else {
                throw QueryError(
                    .limitExceeded,
                    "the result has more than \(maxRows) rows",
                    hint: "add a LIMIT, or stream the rows with run(_:receive:)"
                )
            }
            columns = batch.columns
            rows += batch.rows
        }
        return QueryRows(columns: columns, rows: rows)
    }
}

private struct ClientSource: QuerySource, Sendable {
    let streams: StreamsClient?
    let keys: CoordinationClient?
    let keyspaces: [String: CoordinationClient]
    let schemas: RecordDecoder?

    func topics() throws -> any TopicSource {
        guard let streams else { throw Self.missing("topics") }
        return KafkaTopicSource(streams.core)
    }

    func range(_ request: RangeRequest, inKeyspace name: String?) async throws -> RangeResponse {
        let client = if let name { keyspaces[name] } else { keys }
        guard let client else {
            throw Self.missing(name.map { "keyspace '\($0)'" } ?? "keys")
        }
        return try await client.range(request)
    }

    func decoder(ofSchema id: Int32) async throws -> SchemaDecoder? {
        do {
            return try await schemas?.schema(id: id)?.queryDecoder
        } catch let error as MartletError where error.meansNoRegistry {
            return nil
        }
    }

    private static func missing(_ subject: String) -> QueryError {
        QueryError(.invalidQuery, "the QueryClient has no client for \(subject)")
    }
}
