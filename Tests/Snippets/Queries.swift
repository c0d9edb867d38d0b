import MartletClient
import MartletQuery

enum QuerySnippets {
    static func export(_ rows: [[QueryValue]]) async throws {}

    static func collect(
        streams: StreamsClient,
        keys: CoordinationClient,
        services: ServicesClient,
        since: Int64
    ) async throws {
        let queries = QueryClient(streams: streams, keys: keys, services: services)
        let sql = "SELECT value ->> 'city', count(*) FROM orders WHERE timestamp >= ? GROUP BY 1"
        let result = try await queries.collect(Query(sql, parameters: [.integer(since)]))
        for row in result.rows { print(row[0], row[1]) }
    }

    static func stream(queries: QueryClient) async throws {
        let statistics = try await queries.run(Query("SELECT key, value FROM orders")) { batch in
            try await export(batch.rows)
        }
        print(statistics.recordsRead, statistics.bytesRead)
    }
}
