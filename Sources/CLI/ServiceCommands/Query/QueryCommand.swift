import ArgumentParser
import MartletCLISupport
import MartletClientCore
import MartletHost
import MartletQuery

struct QueryCommand: AsyncParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "query",
        abstract: "Run a SQL query over topics and keys.",
        discussion: """
            Examples:
              martlet query 'SELECT * FROM orders LIMIT 10'
              martlet query "SELECT value ->> 'city', count(*) FROM orders GROUP BY 1"
              martlet query "SELECT * FROM orders WHERE time >= datetime('now', '-1 hour')" -o json
              martlet query "SELECT key, value FROM keys WHERE key LIKE '/app/%'" -o csv

            The query runs on this machine, in SQLite's dialect. Its tables and their columns are:
              TOPIC, topic('NAME'): partition, offset, time, key, value, headers; and by name only: timestamp, schema_id, topic, raw_key, raw_value
              keys, keyspace('NAME'): key, value, version, create_revision, mod_revision, lease; and by name only: raw_key, raw_value
            Conditions on partition, offset, time and a keyspace's key limit what is read.
            """
    )

    @Argument(help: "One SELECT statement, or - to read it from standard input.")
    var sql: String

    @Option(name: .shortAndLong, help: "The output format; json is one object per line.")
    var output = QueryFormat.table

    @Option(
        help: ArgumentHelp(
            "Assume that no record is older than an earlier one of its partition by more than this, such as 5m, so that an upper bound on the time ends the scan.",
            valueName: "duration"
        )
    )
    var maxLateness: String?

    @Flag(help: "Print what the query has read on standard error.")
    var stats = false

    @OptionGroup(title: "Connection") var connection: QueryConnectionOptions

    func run() async throws {
        StandardStreams.allowClosedPipe()
        let query = try Query(sql == "-" ? Self.readInput() : sql, maxLateness: lateness())
        let (connection, format) = (connection, output)
        let start = ContinuousClock.now
        let task = Task { try await Self.print(query, as: format, from: connection) }
        let trap = SignalTrap { isFirst in if isFirst { task.cancel() } else { Output.endAtOnce() }
        }
        defer { withExtendedLifetime(trap) {} }
        do {
            report(try await task.value, after: .now - start)
        } catch is CancellationError {
            throw ExitCode.interrupted
        } catch let error as QueryError {
            throw Self.explain(error)
        }
    }

    private static func print(
        _ query: Query,
        as format: QueryFormat,
        from options: QueryConnectionOptions
    ) async throws -> QueryStatistics {
        var printer = QueryPrinter(format)
        let statistics: QueryStatistics
        do {
            statistics = try await CommandQuerySource.with(options) { source in
                try await query.run(on: source) { rows in
                    try printer.print(rows)
                    return true
                }
            }
        } catch {
            try? printer.finish()
            throw error
        }
        try printer.finish()
        return statistics
    }

    private static func readInput() throws(CLIError) -> String {
        guard let text = String(validating: try LineReader.standardInput(), as: UTF8.self) else {
            throw CLIError(
                failure: "the query is not valid UTF-8",
                cause: "standard input has another encoding",
                fix: "convert it with iconv, and write bytes as x'e9'"
            )
        }
        return text
    }

    private func lateness() throws(CLIError) -> Duration? {
        guard let maxLateness else { return nil }
        guard maxLateness != "0" else { return .zero }
        guard case .ago(let milliseconds) = RecordPosition(argument: maxLateness) else {
            throw CLIError(
                failure: "invalid --max-lateness '\(maxLateness)'",
                cause: "expected a duration such as 0, 30s, 1h30m or 2d",
                fix: "--max-lateness 5m"
            )
        }
        return .milliseconds(milliseconds)
    }

    private func report(_ statistics: QueryStatistics, after duration: Duration) {
        if statistics.undecodedValues > 0 {
            let values = Count.of(statistics.undecodedValues, "value")
            Output.warn(
                "\(values) stayed as bytes, so conditions may have missed them: the schema in their "
                    + "header is unknown or does not match; read other binary data as raw_key or raw_value"
            )
        }
        guard stats else { return }
        Output.writeError(
            "\(Count.of(statistics.rows, "row")) in \(Int(duration / .milliseconds(1))) ms; read "
                + "\(Count.of(statistics.recordsRead, "record")), "
                + "\(Count.of(statistics.keysRead, "key")), "
                + "\(Count.of(statistics.bytesRead, "byte"))\n"
        )
    }

    private static func explain(_ error: QueryError) -> CommandFailure {
        let isInvalid = error.code == .invalidQuery
        return CommandFailure(
            isInvalid ? .usage : .failure,
            failure: error.message,
            cause: isInvalid ? "the query is not valid" : "the query failed while it ran",
            fix: error.hint ?? "see 'martlet query --help' for the tables and their columns"
        )
    }
}
