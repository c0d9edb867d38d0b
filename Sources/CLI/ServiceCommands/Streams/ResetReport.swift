import MartletCLISupport
import MartletResources

/// The offsets of a consumer group or a queue before and after a reset.
struct ResetReport {
    /// The field that names the group, and its value.
    let owner: (kind: String, name: String)
    let topic: String
    let isDryRun: Bool
    let rows: [OffsetReset.Move]

    func show(as format: OutputFormat) {
        let partitions: [OutputValue] = rows.map { row in
            [
                "partition": .integer(row.partition), "before": .integer(row.before),
                "offset": .number(row.offset),
            ]
        }
        let value: OutputValue = [
            owner.kind: .text(owner.name), "topic": .text(topic), "changed": .flag(!isDryRun),
            "partitions": .list(partitions),
        ]
        value.show(as: format) {
            Table.show(
                [["PARTITION", "BEFORE", isDryRun ? "WOULD BE" : "NOW"]]
                    + rows.map {
                        ["\($0.partition)", $0.before.map { "\($0)" } ?? "-", "\($0.offset)"]
                    }
            )
        }
    }
}
