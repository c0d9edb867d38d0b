import MartletClient
import MartletQuery
import Testing

@Suite(.sharedCluster) struct QueryClientTests {
    @Test func aQueryJoinsATopicWithKeys() async throws {
        try await ConsumerFixture.run(partitions: 2) { fixture in
            try await fixture.produce(0..<10)
            let configuration = SharedCluster.coordinationConfiguration
            try await CoordinationClient.withClient(configuration: configuration) { keys in
                let prefix = uniqueName() + "/"
                try await keys.put(Key<Int>(prefix + "7"), 49)
                let queries = QueryClient(streams: fixture.client, keys: keys)
                let sql =
                    "SELECT t.partition, k.value FROM topic(?) t JOIN keys k ON k.key = ? || t.value"
                let query = Query(sql, parameters: [.text(fixture.topic), .text(prefix)])
                #expect(try await queries.collect(query).rows == [[.integer(1), .text("49")]])
                await #expect(throws: QueryError.self) {
                    try await queries.collect(query, maxRows: 0)
                }
                let error = await #expect(throws: MartletError.self) {
                    try await queries.collect(Query("SELECT * FROM \"\(uniqueName())\""))
                }
                #expect(error?.code == .notFound)
            }
        }
    }
}
