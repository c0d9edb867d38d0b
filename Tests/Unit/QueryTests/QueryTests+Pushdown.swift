import MartletModel
import Testing

@testable import MartletQuery

// Conditions limit what is read, and never change the result.
extension QueryTests {
    @Test(arguments: [
        ("partition = 1", 100), ("partition IN (0, 2) AND offset >= 90", 20),
        ("offset BETWEEN 10 AND 14", 15), ("offset < 2 OR offset > 97", 12), ("offset = NULL", 0),
        ("timestamp >= 95000", 15), ("time > '1970-01-01 00:01:35.000'", 12),
        ("time >= datetime(90, 'unixepoch')", 30), ("1 LIMIT 3", 3),
        ("1 ORDER BY partition, offset LIMIT 3", 3),
    ])
    func aTopicIsReadOnlyWhereItMatters(condition: String, count: Int) async throws {
        cluster.addNumbers(partitions: 3, count: 100)
        let result = try await cluster.run(Query("SELECT offset FROM t WHERE \(condition)"))
        #expect(result.rows.count == count)
        #expect(result.statistics.recordsRead == count)
    }

    @Test func anUpperTimeBoundEndsTheScanOnlyWithALatenessLimit() async throws {
        cluster.addNumbers(count: 100)
        cluster.logs["t"]?[0][12].timestamp = 500
        var query = Query("SELECT offset FROM t WHERE timestamp < 2000")
        for (lateness, read) in [(nil, 100), (Duration.seconds(15), 17)] {
            query.maxLateness = lateness
            let result = try await cluster.run(query)
            #expect(result.rows == [[0], [1], [12]])
            #expect(result.statistics.recordsRead == read)
        }
    }

    @Test(arguments: [
        ("key LIKE '/a/%'", "/a/", "/a0"), ("key GLOB '/a/?'", "/a/", "/a0"),
        ("key = '/a'", "/a", ""),
        ("key > '/a' AND key <= '/b'", "/a\0", "/b\0"), ("key LIKE '%a'", "\0", "\0"),
        ("key = '/a' COLLATE NOCASE", "\0", "\0"), ("key LIKE '/a!_/%' ESCAPE '!'", "/a_/", "/a_0"),
    ])
    func aKeyConditionIsTheRequestedRange(condition: String, key: String, end: String) async throws
    {
        _ = try await cluster.rows("SELECT key FROM keys WHERE \(condition)")
        #expect(cluster.ranges.map { [$0.key.text, $0.rangeEnd.text] } == [[key, end]])
        #expect(cluster.ranges.map(\.keysOnly) == [true])
    }

    @Test func aJoinLooksUpKeysAndFetchesASmallTopicAtMostTwice() async throws {
        cluster.addNumbers(count: 20)
        cluster.addNumbers(as: "u", count: 20)
        for number in 0..<500 { cluster.keys[ByteSlice("k\(number)")] = ByteSlice("\(number)") }
        let lookups = try await cluster.run(
            Query("SELECT sum(k.value) FROM t JOIN keys k USING (key)")
        )
        #expect(lookups.rows == [[190]])
        #expect(lookups.statistics.keysRead == 20)
        let before = cluster.fetchCount
        #expect(try await cluster.rows("SELECT count(*) FROM t JOIN u USING (key)") == [[20]])
        #expect(cluster.fetchCount - before == 6)
    }

    /// A materialized copy of a table gets no constraints, so it shows the correct result.
    private func expectSameRowsAsACopy(
        of table: String,
        _ columns: String,
        where condition: String
    )
        async throws
    {
        let direct = "SELECT \(columns) FROM \(table) WHERE \(condition) ORDER BY 1, 2"
        let copied =
            "WITH c AS MATERIALIZED (SELECT \(columns) FROM \(table) LIMIT 9999) "
            + "SELECT * FROM c WHERE \(condition) ORDER BY 1, 2"
        let expected = try await cluster.rows(copied)
        #expect(try await cluster.rows(direct) == expected, "\(condition)")
    }

    /// Every comparison alone, and a fixed selection of pairs.
    private func conditions(_ operands: [(column: String, values: [String])]) -> [String] {
        let single = operands.flatMap { column, values in
            values.flatMap { value in
                ["=", "<", "<=", ">", ">="].map { "\(column) \($0) \(value)" }
            }
        }
        return single
            + single.indices.map { index in
                let other = single[(index * 37 + 11) % single.count]
                return "\(single[index]) \(index.isMultiple(of: 2) ? "AND" : "OR") \(other)"
            }
    }

    @Test func pushdownKeepsTheRowsOfATopicWhoseTimesAreOutOfOrder() async throws {
        cluster.logs["t"] = (0..<2).map { partition in
            (0..<24).map { .init(timestamp: Int64(($0 * 7 + partition) % 13) * 250 - 1) }
        }
        let numbers = ["1", "10.5", "-1", "'7'", "NULL", "1e300", "-9223372036854775808"]
        let times = [
            "'1970-01-01 00:00:01.249'", "'1970-01-01 00:00:01'", "'1970'", "''", "'2'",
            "'1970-01-01T01:00:01.249+01'", "'1970-01-01 00:00:01' COLLATE BINARY",
        ]
        let operands = [
            ("partition", ["0", "0.5", "'1'"]), ("offset", numbers),
            ("timestamp", ["999", "999.5", "-1", "9223372036854775807"]), ("time", times),
        ]
        for condition in conditions(operands) + ["time LIKE '1970-01-01 00:00:01%'"] {
            try await expectSameRowsAsACopy(
                of: "topic('t')",
                "partition, offset, timestamp, time",
                where: condition
            )
        }
    }

    @Test func pushdownKeepsTheRowsOfAKeyspace() async throws {
        let names = ["\0", "/", "/a", "/A", "/a\0", "/a/1", "/a/é", "/a0", "/b", "5", "5a", "é"]
        for key in names.map({ ByteSlice($0) }) + [
            ByteSlice([0x2f, 0xff]), ByteSlice([0xff, 0xff]),
        ] {
            cluster.keys[key] = "v"
        }
        let values = ["'/a'", "''", "'5'", "NULL", "'/a' COLLATE NOCASE", "'é'"]
        let patterns = [
            "LIKE '/a%'", "LIKE '/_/%'", "LIKE ''", "LIKE '5%'", "GLOB '/[ab]*'", "GLOB 'é*'",
            "NOT LIKE '/a%'",
        ]
        for condition in conditions([("key", values)]) + (patterns + ["= 5"]).map({ "key " + $0 }) {
            try await expectSameRowsAsACopy(of: "keys", "key, value", where: condition)
        }
    }
}
