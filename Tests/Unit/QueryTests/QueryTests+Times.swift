import MartletModel
import Testing

@testable import MartletQuery

extension QueryTests {
    @Test func timesAreOrderedAsInstantsAmongOtherTexts() {
        let ascending: [[ByteSlice]] = [
            ["2024-02"], ["2024-02-29 23:30", "2024-03-01T00:30+01", "20240229T233000Z"],
            ["2024-02-30"], ["2024-07-31 23:00", "2024-08-01T01:00+02:00"],
            ["2025-01-01", "2024-12-31 24:00", "2024-12-31T18:30:00-0530"],
            ["2025-01-01T00:00:00.000000001Z"], ["2025-01-01T08:00Z.log"], ["2025-01-01T09"], ["3"],
        ]
        let ranked = ascending.enumerated().flatMap { rank, texts in texts.map { (rank, $0) } }
        for (rank, text) in ranked {
            for (otherRank, other) in ranked {
                #expect(TimeCollation.compare(text, other).signum() == (rank - otherRank).signum())
            }
        }
    }

    @Test func secondsAsTextAreANumberOnlyIfTheyAreComparedWithOne() async throws {
        cluster.logs["t"] = [[.init(timestamp: 2_000)]]
        let sql = "SELECT strftime('%s', time) FROM t"
        #expect(try await cluster.rows(sql) == [["2"]])
        #expect(
            try await cluster.rows(sql + " WHERE timestamp / 100 > strftime('%s', time)") == [[2]]
        )
    }

    @Test func aParameterHasTheTypeOfItsValue() async throws {
        cluster.addNumbers(count: 3)
        let sql = "SELECT offset FROM t WHERE value ->> 'n' > ?"
        #expect(try await cluster.run(Query(sql, parameters: [1])).rows == [[2]])
        await #expect(throws: QueryError.self) {
            try await cluster.run(Query(sql, parameters: ["1"]))
        }
    }

    @Test func keysKeepTheOrderOfTheirBytes() async throws {
        cluster.keys = ["2026-03-02": "a", "2026-03-02T00:00Z": "b"]
        #expect(try await cluster.rows("SELECT sum(key = '2026-03-02') FROM keys") == [[1]])
    }

    @Test func aUnionMayUseAnOuterAggregate() async throws {
        cluster.addNumbers(count: 1)
        let sql = """
            SELECT offset FROM t GROUP BY 1
            HAVING max(timestamp) IN (SELECT max(t.timestamp) UNION SELECT 5)
            """
        #expect(try await cluster.rows(sql) == [[.integer(0)]])
    }

    @Test(arguments: [
        "COLUMN IN (SELECT FIELD FROM t)",
        "COLUMN IN (SELECT * FROM (SELECT FIELD FROM t))",
        "COLUMN IN (SELECT FIELD FROM t UNION SELECT FIELD FROM t)",
        "COLUMN IN (WITH u AS (SELECT FIELD FROM t) SELECT * FROM u ORDER BY 1 LIMIT 1)",
        "COLUMN IN (SELECT FIELD FROM t WHERE offset = o.offset)",
        "COLUMN = (SELECT max(x) FROM (SELECT FIELD AS x FROM t UNION SELECT NULL))",
        "(offset, COLUMN) IN (SELECT * FROM (SELECT offset, FIELD FROM t))",
        "(offset, COLUMN) = (SELECT * FROM (SELECT offset, FIELD FROM t))",
        "COLUMN IN (SELECT FIELD FROM t UNION SELECT COLUMN FROM t WHERE offset = 0)",
        "COLUMN IN (WITH u(x) AS (SELECT FIELD FROM t) SELECT * FROM u JOIN u AS v USING (x))",
        "COLUMN IN (WITH u(x) AS (SELECT FIELD FROM t) SELECT v.* FROM u JOIN u AS v USING (x))",
        "COLUMN IN (WITH u(x) AS (SELECT FIELD FROM t) SELECT * FROM u NATURAL JOIN u AS v)",
        "(COLUMN, topic) IN (SELECT FIELD, 'T' COLLATE NOCASE FROM t)",
        "1 GROUP BY 1 HAVING max(COLUMN) IN (SELECT max(FIELD) FROM t WHERE offset = max(o.offset))",
    ])
    func aSubquerysFieldMustHaveTheFormatOfTheTime(condition: String) async throws {
        let value: ByteSlice = #"{"time":"1970-01-01 00:00:01","timestamp":1000}"#
        cluster.logs["t"] = [
            [.init(value: value, timestamp: 1_000), .init(value: value, timestamp: 2_000)]
        ]
        func sql(_ column: String, _ field: String) -> String {
            "SELECT offset FROM t AS o WHERE "
                + condition.replacing("COLUMN", with: column)
                .replacing("FIELD", with: "value ->> '\(field)'")
        }
        for (column, other) in [("time", "timestamp"), ("timestamp", "time")] {
            #expect(try await cluster.rows(sql(column, column)) == [[.integer(0)]])
            #expect(try await cluster.error(sql(column, other))?.code == .invalidQuery)
        }
    }
}
