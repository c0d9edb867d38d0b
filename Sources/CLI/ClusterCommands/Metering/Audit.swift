import ArgumentParser
import MartletCLISupport
import MartletController
import MartletHost
import MartletModel
import MartletMonitoring

struct Audit: AsyncParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "audit",
        abstract: "Read and verify the log of administrative changes and denials.",
        discussion: """
            The log is the topic \(SystemTopic.audit), so these commands use the Kafka port.

            Examples:
              martlet audit list --from 1h --outcome denied
              martlet audit list -o json > audit.jsonl
              martlet audit verify
            """,
        subcommands: [List.self, Verify.self]
    )

    struct List: AsyncParsableCommand {
        static let configuration = CommandConfiguration(
            commandName: "list",
            abstract: "Print the audit records, oldest first.",
            discussion: """
                -o json prints the records as they are stored, one per line. Without filters, that is \
                the export that 'martlet audit verify --file' checks.
                """
        )

        enum Format: String, ExpressibleByArgument, CaseIterable {
            case table, json
        }

        enum Outcome: String, ExpressibleByArgument, CaseIterable {
            case succeeded, failed, denied, dropped
        }

        /// A table is held in memory to align it, so a longer list is printed as several.
        private static let tableRowsMax = 10_000

        private static let header = [
            "SEQUENCE", "TIME", "TENANT", "USER", "CLIENT", "API", "ACTION", "OUTCOME", "RESOURCE",
        ]

        @OptionGroup var range: TimeRange

        @Option(help: "Show only the requests of this tenant's users.")
        var tenant: String?

        @Option(help: "Show only this outcome. Repeatable.")
        var outcome: [Outcome] = []

        @Option(name: [.customShort("o"), .customLong("output")], help: "The output format.")
        var format = Format.table

        @OptionGroup(title: "Connection") var kafka: KafkaOptions

        func run() async throws {
            var rows: [[String]] = []
            try await kafka.withClient { client in
                let reader = SystemTopicReader(topic: SystemTopic.audit, client: client)
                let start = try await reader.start(for: range.from?.milliseconds)
                try await reader.read(from: start) { offset, value in
                    let record = AuditRecord(json: value)
                    if record == nil { Output.warn("offset \(offset) is not an audit record") }
                    guard record.map(matches) ?? true else { return true }
                    guard format == .table else {
                        try Output.send(value.array + [0x0a])
                        return true
                    }
                    if rows.count == Self.tableRowsMax {
                        Table.show([Self.header] + rows)
                        rows = []
                    }
                    if let record { rows.append(Self.row(record, at: offset)) }
                    return true
                }
            }
            if format == .table { Table.show([Self.header] + rows) }
        }

        private func matches(_ record: AuditRecord) -> Bool {
            record.time >= range.from?.milliseconds ?? .min
                && record.time < range.to?.milliseconds ?? .max
                && (tenant == nil || record.tenant == tenant)
                && (outcome.isEmpty || outcome.contains { $0.rawValue == record.outcome })
        }

        private static func row(_ record: AuditRecord, at offset: Int64) -> [String] {
            let dropped = record.droppedEvents.map {
                "\(Count.of($0, "event")) on \(record.node), including "
                    + Count.of(record.droppedChanges ?? 0, "change")
            }
            let cells = [
                record.tenant, record.user, record.client, record.api, record.action,
                record.outcome,
                dropped ?? record.resource,
            ]
            return ["\(record.sequence ?? offset)", UTCTime.text(record.time)]
                + cells.map { $0.flatMap { $0.isEmpty ? nil : $0 } ?? "-" }
        }
    }
}
