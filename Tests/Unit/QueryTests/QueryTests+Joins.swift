import MartletModel
import Testing

@testable import MartletQuery

// A join compares few rows, and gives the result of comparing all.
extension QueryTests {
    /// Creates the topics `t` and `u` and the keys `k0` to `kN`, all with the values `{"n":N}`.
    private func addTables(count: Int) {
        cluster.addNumbers(count: count)
        cluster.addNumbers(as: "u", count: count)
        for entry in cluster.logs["t"]?[0] ?? [] { cluster.keys[entry.key ?? ""] = entry.value }
    }

    @Test(arguments: [
        "t JOIN u USING (key)", "t, u WHERE t.key = u.key", "t JOIN u ON t.time = u.time",
        "t JOIN u ON u.value ->> 'n' = t.value ->> 'n'", "t a JOIN t b ON a.value = b.value",
        "t LEFT JOIN u ON json_extract(u.value, '$.n') == t.offset + 1",
        "t FULL JOIN u ON (u.value ->> 'n') = (t.value ->> 'n')",
        "t JOIN topic('u') \"U\" ON lower(u.key) = 'k' || (t.value ->> 'n')",
        "t JOIN u ON CAST(u.value ->> 'n' AS TEXT) = substr(t.key, 2)",
        "t JOIN u ON u.key = t.key OR u.value ->> 'n' = t.value ->> 'n' + 1",
        "t JOIN u ON u.topic = 'u' AND u.value ->> 'n' % 2 = t.offset % 2 AND u.key = t.key",
        "t JOIN keys k ON k.value ->> 'n' = t.value ->> 'n' JOIN u ON u.value = k.value",
        "keys k LEFT JOIN t ON t.key = k.key",
        "t JOIN u ON u.value ->> 'n' BETWEEN t.value ->> 'n' AND t.value ->> 'n' + 2",
        "t JOIN u ON t.value ->> 'n' BETWEEN u.value ->> 'n' - 1 AND t.offset AND u.key = t.key",
        "t LEFT JOIN u ON u.value ->> 'n' > t.offset AND t.offset + 2.5 >= u.value ->> 'n'",
        "t WHERE NOT EXISTS (SELECT 1 FROM u WHERE u.value ->> 'n' > t.value ->> 'n' + 200)",
        "t WHERE NOT EXISTS (SELECT 1 FROM u WHERE u.value ->> 'n' = t.value ->> 'n' * 2)",
        "t WHERE NOT EXISTS (SELECT 1 FROM t b WHERE b.key = t.key AND b.offset > t.offset)",
        "t WHERE (SELECT max(offset) FROM u WHERE key = t.key) >= 0",
        "t WHERE value ->> 'n' IN (SELECT value ->> 'n' FROM u)",
        "t WHERE offset IN (SELECT offset FROM u WHERE u.key = t.key)",
        "(SELECT value ->> 'n' n FROM t) JOIN (SELECT value ->> 'n' AS n FROM u) USING (n)",
        "t LEFT JOIN (SELECT value ->> 'n' AS n FROM u) s ON s.n = t.value ->> 'n'",
        "t WHERE EXISTS (WITH s(n) AS (SELECT value ->> 'n' FROM u) SELECT 1 FROM s WHERE n = t.offset + 0)",
    ])
    func aJoinVisitsEachRowAFewTimes(tables: String) async throws {
        addTables(count: 200)
        let (rows, statistics) = try await cluster.run(
            Query("SELECT count(*) >= 100 FROM \(tables)")
        )
        #expect(rows == [[1]])
        #expect(statistics.rowsVisited <= 10 * 200)
    }

    @Test func existsReadsNoFurtherThanItsMatches() async throws {
        addTables(count: 200)
        let sql =
            "SELECT 1 FROM t WHERE offset < 5 AND EXISTS (SELECT 1 FROM u WHERE u.key = t.key)"
        #expect(try await cluster.run(Query(sql)).statistics.recordsRead == 5 + 1 + 5)
    }

    /// Expects the rows that a query has if its comparisons, in braces, are hidden from the planner.
    private func expectSameRowsAsNestedLoops(_ template: String) async throws {
        let sql = template.replacing("{", with: "").replacing("}", with: "")
        let loops = template.replacing("{", with: "CASE WHEN ").replacing("}", with: " THEN 1 END")
        let expected = try await cluster.rows(loops)
        #expect(try await cluster.rows(sql) == expected, "\(sql)")
    }

    @Test func anIndexKeepsAffinityCollationAndNulls() async throws {
        let texts: [String?] = [
            "a", "A", "a ", nil, "5", "05", " 5", "5.0", "0.3", "9007199254740993", "", "09",
            "09:00",
            "2026-01-01", "2026-01-01T01:00+01:00", "2026-01-01 09:00",
        ]
        let numbers = [
            "5", "5.0", "null", "0.30000000000000004", "9007199254740993", "9", "-0.0", "0",
        ]
        cluster.logs["t"] = [
            (0..<2 * texts.count).map { index in
                let text = texts[index % texts.count]
                let fields =
                    #""n":\#(numbers[index % 8]),"s":\#(text.map { "\"\($0)\"" } ?? "null")"#
                return .init(key: text.map { ByteSlice($0) }, value: ByteSlice("{\(fields)}"))
            }
        ]
        for condition in [
            "a.key = b.key", "a.key = b.key COLLATE NOCASE", "a.key COLLATE RTRIM = b.key",
            "a.value ->> 's' = b.value ->> 's'", "a.key = b.value ->> 's'", "a.raw_key = b.raw_key",
            "a.value ->> 'n' = b.value ->> 'n'", "a.key = b.value ->> 'n'",
            "b.key = a.value ->> 'n'",
            "a.offset = b.key", "b.offset = a.key", "coalesce(a.key, 'a') = ifnull(b.key, 'A')",
            "time(a.offset * 3600, 'unixepoch') = b.key", "(a.key, 1) = (b.key, 1)",
            "a.value ->> 'n' < b.value ->> 'n'", "b.value ->> 'n' <= a.value ->> 'n'",
            "b.value ->> 'n' BETWEEN a.value ->> 'n' - 4 AND a.offset",
            "b.value ->> 'n' <> a.offset",
            "hex(b.key) >= hex(a.key) COLLATE NOCASE",
            "b.offset * 2 > a.offset AND b.offset % 5 < a.offset",
            "b.value ->> 'n' > a.value ->> 'n' AND b.offset > a.offset",
        ] {
            let columns = "SELECT a.offset, b.offset FROM t a"
            try await expectSameRowsAsNestedLoops("\(columns) LEFT JOIN t b ON {\(condition)}")
            try await expectSameRowsAsNestedLoops(
                "\(columns) FULL JOIN t b ON {\(condition)} ORDER BY 1, 2"
            )
        }
    }

    @Test(arguments: [
        "t, u LEFT JOIN keys k ON {t.key = u.key} AND {k.value = t.value}",
        "t JOIN u ON t.offset BETWEEN 1 AND u.offset = t.offset % 2",
        "t JOIN u ON NOT u.key = t.key", "t JOIN u ON ({u.key = t.key}) IS NOT 1",
        "t LEFT JOIN u ON {u.offset % 3 = t.offset} WHERE {coalesce(u.key, 'k4') = t.key}",
        "t JOIN u ON {t.key = u.key} RIGHT JOIN keys k ON {k.value ->> 'n' = u.offset + 1}",
        "t JOIN u ON {u.offset % 2 = t.offset % 2} AND u.offset > t.offset",
        "t JOIN keys k ON {k.value ->> 'n' % 2 = t.offset % 2} AND k.key > t.key",
    ])
    func onlyAConditionThatEveryRowMustMeetIsLookedUp(tables: String) async throws {
        addTables(count: 6)
        try await expectSameRowsAsNestedLoops("SELECT count(*), total(t.offset) FROM \(tables)")
    }

    @Test func aJoinReportsInvalidDataUnlessAConditionSkipsIt() async throws {
        addTables(count: 9)
        let (t, u) = ("t.value ->> 'n'", "u.value ->> 'n'")
        let join = "SELECT count(u.key) FROM t LEFT JOIN u ON "
        // The first two scans, which fill the index, skip all rows.
        let late = join + "t.offset > 1 AND \(u) = \(t)"
        cluster.logs["u"]?[0][4].value = "{"
        let message = "malformed JSON near offset 4 of partition 0 of 'u'"
        #expect(try await cluster.error(late)?.message == message)
        cluster.logs["t"]?[0][5].value = "{"
        let valid = "json_valid(t.value) AND json_valid(u.value) AND "
        #expect(try await cluster.rows(join + valid + "\(u) = \(t)") == [[7]])
        #expect(try await cluster.rows(join + valid + "u.key = 'k' || (\(t))") == [[7]])
        for text in ["4", "2026-01-01", "true"] {
            addTables(count: 9)
            cluster.logs["u"]?[0][4].value = ByteSlice(#"{"n":"\#(text)"}"#)
            #expect(try await cluster.error(late)?.code == .invalidQuery)
            let bounded = join + "t.offset > 1 AND \(u) > \(t) + 9"
            #expect(try await cluster.error(bounded)?.code == .invalidQuery)
            let guarded = join + "json_type(u.value, '$.n') = 'integer' AND \(u) = \(t)"
            #expect(try await cluster.rows(guarded) == [[8]])
        }
    }

    @Test func anIndexBeyondANodesMemoryGivesWayToScans() async throws {
        cluster.addNumbers(count: 4)
        let value = ByteSlice(String(repeating: "x", count: 20_000))
        cluster.logs["u"] = [(0..<1_500).map { .init(key: ByteSlice("k\($0 % 3)"), value: value) }]
        var query = Query("SELECT count(u.raw_value) FROM t LEFT JOIN u USING (key)")
        query.limits = QueryLimits()
        query.limits?.memoryBytesMax = 24 << 20
        #expect(try await cluster.run(query).rows == [[1_500]])
    }
}
