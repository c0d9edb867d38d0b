import ArgumentParser
import MartletCLISupport
import MartletController
import MartletModel
import MartletMonitoring

struct TenantUsage: AsyncParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "usage",
        abstract: "Show the tenants' requests, traffic and storage, for billing.",
        discussion: """
            This command reads the topic \(SystemTopic.usage) from the Kafka port. Traffic is summed over \
            the nodes, and storage is each period's peak. --from and --to are rounded down to a minute. \
            Without --from, it shows the hour before the end.

            Examples:
              martlet tenant usage acme
              martlet tenant usage --from 2026-11-01 --to 2026-12-01 --per day -o csv > november.csv
            """
    )

    enum Format: String, ExpressibleByArgument, CaseIterable {
        case table, csv, json, yaml
    }

    enum Period: String, ExpressibleByArgument, CaseIterable {
        case minute, hour, day

        var minutes: Int64 {
            switch self {
            case .minute: 1
            case .hour: 60
            case .day: 1_440
            }
        }
    }

    /// The report is held in memory.
    private static let rowsMax = 1_000_000
    private static let defaultRangeMilliseconds: Int64 = 3_600_000

    private static let serviceColumns = ["dns_queries", "cache_byte_seconds"]
    private static let basicColumns = [
        "time", "tenant", "tenant_id", "requests", "bytes_in", "bytes_out", "throttled_requests",
        "storage_bytes", "partitions",
    ]

    @Argument(help: "Show only this tenant, which may have been deleted.")
    var name: String?

    @OptionGroup var range: TimeRange

    @Option(help: "The period of one row, in UTC.")
    var per = Period.minute

    @Option(name: [.customShort("o"), .customLong("output")], help: "The output format.")
    var format = Format.table

    @Flag(help: "Add the columns for DNS queries and cache memory.")
    var services = false

    @OptionGroup(title: "Connection") var kafka: KafkaOptions

    private var columns: [String] { Self.basicColumns + (services ? Self.serviceColumns : []) }

    func run() async throws {
        let end = range.to?.milliseconds
        let from = UsageRecord.minute(
            of: range.from?.milliseconds ?? (end ?? UTCTime.now) - Self.defaultRangeMilliseconds
        )
        let minutes = from..<max(from, end.map(UsageRecord.minute(of:)) ?? .max)
        var report = UsageReport(periodMinutes: per.minutes)
        try await kafka.withClient { client in
            let reader = SystemTopicReader(topic: SystemTopic.usage, client: client)
            try await reader.read(from: reader.start(for: from)) { offset, value in
                guard let record = UsageRecord(json: value) else {
                    Output.warn("skipped offset \(offset), which is not a usage record")
                    return true
                }
                if minutes.contains(record.minute), name ?? record.tenant == record.tenant {
                    report.add(record)
                }
                guard report.rowCount <= Self.rowsMax else { throw Self.tooManyRows }
                return true
            }
        }
        try show(report.rows.map { Array(Self.cells(of: $0).prefix(columns.count)) })
        if report.rowCount == 0 {
            Output.note(
                "no usage\(name.map { " of tenant '\($0)'" } ?? "") is recorded in this range"
            )
        }
    }

    private static var tooManyRows: CommandFailure {
        CommandFailure(
            failure: "the report has more than \(rowsMax) rows",
            cause: "each tenant has a row for each period",
            fix: "name a tenant, shorten the range, or add --per hour or --per day"
        )
    }

    private static func cells(of row: UsageReport.Row) -> [OutputValue] {
        [
            .text(UTCTime.text(row.start).replacing(".000Z", with: "Z")), .text(row.tenant),
            .integer(row.tenantID), .integer(row.traffic.requests), .integer(row.traffic.bytesIn),
            .integer(row.traffic.bytesOut), .integer(row.traffic.throttledRequests),
            .integer(row.storage?.bytes), .integer(row.storage?.partitions),
            .integer(row.traffic.dnsQueries ?? 0), .integer(row.traffic.cacheByteSeconds ?? 0),
        ]
    }

    private func show(_ rows: [[OutputValue]]) throws {
        switch format {
        case .table:
            let header = columns.map { $0.uppercased().replacing("_", with: " ") }
            Table.show([header] + rows.map { $0.map(Self.tableCell) })
        case .csv:
            try Output.send(line: CSV.line(columns.map { .text($0) }))
            for row in rows { try Output.send(line: CSV.line(row)) }
        case .json, .yaml:
            let value = OutputValue.list(
                rows.map { .fields(zip(columns, $0).map { .init(name: $0, value: $1) }) }
            )
            try Output.send(line: format == .json ? value.json : value.yaml)
        }
    }

    private static func tableCell(_ value: OutputValue) -> String {
        switch value.tree {
        case .string(let text): text
        case .null: "-"
        default: value.json
        }
    }
}
