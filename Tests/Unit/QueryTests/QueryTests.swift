import MartletClientCore
import MartletModel
import Testing

@testable import MartletQuery

/// One suite that runs in order, because only the first use of SQLite can install the memory limit.
@Suite(.serialized) struct QueryTests {
    let cluster = FakeCluster()

    init() async throws { _ = try await cluster.error("SELECT 1", limits: QueryLimits()) }

    @Test func aRecordHasItsColumns() async throws {
        cluster.logs["a.b-c"] = [
            [
                .init(
                    key: "k",
                    value: #"{"a":[1.5]}"#,
                    timestamp: 86_400_250,
                    headers: [("h", "1"), ("h", "2"), ("n", nil)]
                ),
                .init(key: nil, value: ByteSlice([0xff, 0]), timestamp: -1),
                .init(key: "", value: nil, timestamp: .max / 2),
            ]
        ]
        #expect(
            try await cluster.rows(#"SELECT * FROM "a.b-c""#) == [
                [0, 0, "1970-01-02 00:00:00.250", "k", #"{"a":[1.5]}"#, #"{"h":"2","n":null}"#],
                [0, 1, .null, .null, .blob([0xff, 0]), .null],
                [0, 2, .null, "", .null, .null],
            ]
        )
        let sql = "SELECT topic, timestamp, raw_key, value ->> '$.a[0]' FROM topic('a.b-c') LIMIT 1"
        #expect(try await cluster.rows(sql) == [["a.b-c", 86_400_250, .blob([107]), .real(1.5)]])
    }

    @Test func schemaEncodedValuesAreJSONAndOthersStayBytes() async throws {
        cluster.decoders[1] = { bytes in
            guard bytes.count == 6 else { throw CancellationError() }
            return ["n": .integer(bytes[5])]
        }
        let values: [[UInt8]] = [
            [0, 0, 0, 0, 1, 9], [0, 0, 0, 0, 1, 200, 200], [0, 0, 0, 0, 2, 200],
        ]
        cluster.logs["t"] = [values.map { .init(value: ByteSlice($0)) }]
        _ = try await cluster.rows("SELECT offset, raw_value FROM t")
        #expect(cluster.schemaLookups == 0)
        let result = try await cluster.run(Query("SELECT schema_id, value FROM t"))
        #expect(result.rows == [[1, #"{"n":9}"#], [1, .blob(values[1])], [2, .blob(values[2])]])
        #expect(result.statistics.undecodedValues == 2)
        #expect(cluster.schemaLookups == 2)
    }

    @Test func tableNamesIgnoreCaseUnlessThatIsAmbiguous() async throws {
        cluster.addNumbers(as: "Orders", count: 1)
        #expect(try await cluster.rows("SELECT topic FROM orders") == [["Orders"]])
        cluster.addNumbers(as: "orders", count: 2)
        #expect(try await cluster.error("SELECT * FROM orders")?.hint?.contains("topic('") == true)
        #expect(try await cluster.rows("SELECT count(*) FROM topic('orders')") == [[2]])
        await #expect(throws: KafkaClientError.self) { try await cluster.rows("SELECT * FROM no") }
        cluster.addNumbers(as: "a.b", count: 1)
        #expect(try await cluster.error("SELECT * FROM a.b")?.hint == TopicResolver.quotingHint)
    }

    @Test func aQuerySeesOneEndAndOneRevision() async throws {
        cluster.addNumbers(count: 25)
        for number in 0..<100 { cluster.keys[ByteSlice("k\(number)")] = "v" }
        cluster.beforeRead = { [unowned cluster] in
            cluster.logs["t"]?[0].append(.init())
            cluster.revision += 1
        }
        let sql = "SELECT count(*) FROM t UNION ALL SELECT count(*) FROM topic('t')"
        #expect(try await cluster.rows(sql) == [[25], [25]])
        let next = cluster.revision + 1
        #expect(try await cluster.rows("SELECT count(*) FROM keys") == [[100]])
        #expect(cluster.ranges.map(\.revision) == [0, next, next])
    }

    @Test func retentionMayMoveTheStartOfAScanButLeavesNoGap() async throws {
        cluster.addNumbers(count: 40)
        cluster.beforeRead = { [unowned cluster] in
            cluster.startOffset = cluster.fetchCount < 5 ? 15 : 30
        }
        let result = try await cluster.run(Query("SELECT count(*) FROM t"))
        #expect(result.rows == [[25]])
        #expect(result.statistics.expiredOffsets == 15)
        #expect(try await cluster.error("SELECT count(*) FROM t")?.code == .failed)
    }

    @Test func aTopicThatIsRecreatedDuringAScanFailsTheQuery() async throws {
        cluster.addNumbers(count: 40)
        cluster.beforeRead = { [unowned cluster] in
            if cluster.fetchCount == 2 { cluster.generation += 1 }
        }
        #expect(try await cluster.error("SELECT count(*) FROM t")?.code == .failed)
        #expect(try await cluster.run(Query("SELECT count(*) FROM t")).rows == [[40]])
    }

    @Test func parametersAreBoundAndCounted() async throws {
        let values: [QueryValue] = [.null, 1, .real(0.5), "'", "", .blob([]), .blob([0, 255])]
        #expect(
            try await cluster.run(Query("SELECT ?,?,?,?,?,?,?", parameters: values)).rows == [
                values
            ]
        )
        #expect(try await cluster.error("SELECT ?")?.code == .invalidQuery)
    }

    @Test func anEmptyResultStillHasColumns() async throws {
        var batches: [QueryRows] = []
        _ = try await Query("SELECT 1 AS a WHERE 0; -- done").run(on: cluster) { batch in
            batches.append(batch)
            return true
        }
        #expect(batches == [QueryRows(columns: ["a"], rows: [])])
    }

    @Test func malformedJSONIsLocatedAndCanBeSkipped() async throws {
        cluster.addNumbers(count: 3)
        cluster.logs["t"]?[0][1].value = "{"
        let error = try await cluster.error("SELECT value ->> 'n' FROM t")
        #expect(error?.message == "malformed JSON near offset 1 of partition 0 of 't'")
        let sql = "SELECT offset FROM t WHERE json_valid(value) AND value ->> 'n' >= 0"
        #expect(try await cluster.rows(sql) == [[0], [2]])
    }

    @Test func anEndlessQueryStopsOnRequestAndOnCancellation() async throws {
        let endless = "WITH RECURSIVE n(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM n) "
        let stopped = try await Query(endless + "SELECT i FROM n").run(on: cluster) { _ in false }
        #expect(stopped.rows == Limits.batchRowsMax)
        let task = Task { try await FakeCluster().rows(endless + "SELECT count(*) FROM n") }
        task.cancel()
        await #expect(throws: CancellationError.self) { try await task.value }
    }
}

// What a query may not do.
extension QueryTests {
    @Test(arguments: [
        "", ";", "-- nothing", "SELECT 1; SELECT 2", "SELECT 1; nonsense", "SELECT 1\0; x",
        "SELECT \"text\"",
        "ATTACH ':memory:' AS other", "VACUUM", "VACUUM INTO ':memory:'", "PRAGMA temp_store = 0",
        "CREATE TABLE x(a)", "CREATE TEMP VIEW v AS SELECT 1", "BEGIN", "ANALYZE", "REINDEX",
        "DELETE FROM t", "INSERT INTO keys(key) VALUES ('a')", "UPDATE sqlite_master SET sql = ''",
        "SELECT load_extension('none')", "SELECT fts3_tokenizer('simple')",
        "SELECT * FROM pragma_database_list", "SELECT * FROM topic", "SELECT * FROM topic('a b')",
        "SELECT * FROM keyspace('a\nb')", "SELECT * FROM t WHERE timestamp > '2026-01-01'",
        "SELECT * FROM t WHERE time > '2026-02-30T10:00:00Z'", "SELECT * FROM t WHERE time > 5",
        "SELECT max(time) /* ' */ > 'yesterday' FROM t", "SELECT time > 1767268800 FROM t",
        "SELECT CAST(time AS DATE) FROM t", "SELECT date(time, '-1 week') FROM t",
        "SELECT max(time) - min(time) FROM t", "SELECT strftime('%H', time) >= 22 FROM t",
        "SELECT * FROM t WHERE time LIKE '1970-01-01T%'",
        "SELECT time > 2026-01-05 FROM t",
        "SELECT timestamp IN (SELECT m FROM (SELECT time AS m FROM t UNION SELECT NULL)) FROM t",
        "SELECT timestamp >= '1970-01-01' FROM t",
    ])
    func isRejected(sql: String) async throws {
        cluster.addNumbers(count: 1)
        #expect(try await cluster.error(sql)?.code == .invalidQuery)
    }

    @Test func aNodesLimitsEndAQuery() async throws {
        cluster.addNumbers(count: 200)
        var limits = QueryLimits()
        limits.bytesReadMax = 1_000
        limits.memoryBytesMax = 16 << 20
        let numbers = "WITH RECURSIVE n(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM n LIMIT 300) "
        let sort =
            numbers
            + "SELECT length(b) FROM (SELECT randomblob(100000) b FROM n ORDER BY 1 LIMIT -1)"
        let expensive = [
            "SELECT count(*) FROM t", sort, "SELECT zeroblob(5000000)",
            "SELECT b, b FROM (SELECT zeroblob(3000000) b)",
            "SELECT trim(hex(zeroblob(50000)), hex(zeroblob(50000)))",
            "SELECT 1" + String(repeating: " ", count: limits.sqlBytesMax) + "+ 1",
        ]
        for sql in expensive {
            #expect(try await cluster.error(sql, limits: limits)?.code == .limitExceeded, "\(sql)")
            #expect(try await cluster.error(sql) == nil)
        }
        #expect(try await cluster.error("SELECT printf('%d', 1)", limits: limits) != nil)
    }

    @Test func theDeepestJSONFitsANodesStack() async throws {
        func deep(_ steps: Int) -> String { "'$' || replace(hex(zeroblob(\(steps))), '00', '.a')" }
        let sql = "SELECT json_set('{}', \(deep(1_000)), json_set('{}', \(deep(1_000)), 1))"
        #expect(try await cluster.error(sql, limits: QueryLimits()) == nil)
        #expect(try await cluster.error("SELECT json_valid((\(sql)))")?.code == .limitExceeded)
    }

    @Test(arguments: ["json_set", "json_insert"], ["'.a'", "'[0]'"])
    func aVeryLongJSONPathIsRejected(name: String, step: String) async throws {
        let path = "'$.a' || replace(hex(zeroblob(500000)), '00', \(step))"
        let sql = "SELECT \(name)('{}', '$.b', 1, \(path), 2)"
        #expect(try await cluster.error(sql)?.code == .limitExceeded)
    }

    @Test func jsonFunctionsTellJSONFromText() async throws {
        let query = Query(
            "SELECT json_set('{}', '$.a.b', json('[1]'), '$.c', '[1]'), json_set(NULL, '$.a', 1), "
                + "json_array(json_insert('[1]', '$[0]', 2, '$[1]', json_set('[]', '$[0]', 3)))"
        )
        let expected: [[QueryValue]] = [[#"{"a":{"b":[1]},"c":"[1]"}"#, .null, "[[1,[3]]]"]]
        #expect(try await cluster.run(query).rows == expected)
        #expect(try await cluster.error("SELECT json_set('{', '$.a', 1)")?.code == .failed)
    }

    @Test func guardedFunctionsReturnWhatTheOriginalsDo() async throws {
        var query = Query(
            "SELECT instr('abc', 'c'), replace('aa', 'a', 'b'), trim('xax', 'x'), 'A' LIKE 'a', "
                + "'%' LIKE '!%' ESCAPE '!', 'ab' GLOB 'a*', instr(NULL, 'a')"
        )
        let expected: [[QueryValue]] = [[3, "bb", "a", 0, 1, 1, .null]]
        #expect(try await cluster.run(query).rows == expected)
        query.limits = QueryLimits()
        #expect(try await cluster.run(query).rows == expected)
    }
}
