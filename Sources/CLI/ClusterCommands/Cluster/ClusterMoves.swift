import ArgumentParser
import MartletCLISupport
import MartletClientCore
import MartletHost
import MartletModel

extension Cluster {
    struct Moves: AsyncParsableCommand {
        static let configuration = CommandConfiguration(
            commandName: "moves",
            abstract: "Show the replica moves in progress, and how many more are planned."
        )

        @OptionGroup var output: OutputOptions
        @OptionGroup(title: "Connection") var etcd: EtcdOptions

        func run() async throws {
            try await etcd.withClient(.cluster) { client, _ in
                let moves = try await client.moves()
                let names = MemberNames(try await client.memberList().members)
                let rows = moves.active.map { MoveRow($0, names) }
                let list = OutputValue.Field(name: "moves", value: .list(rows.map(\.activeValue)))
                moves.counts.appending([list]).show(as: output.format) {
                    Output.message(moves.summary)
                    Table.showSection(
                        MoveRow.activeHeader,
                        rows.map(\.activeCells),
                        of: moves.activeCount
                    )
                }
                moves.noteAwaitedNodes(names)
            }
        }
    }
}

extension ListMovesResponse {
    /// Such as "3 moves in progress (1 stalled), 12 planned".
    var summary: String {
        "\(Count.of(Int(activeCount), "move")) in progress"
            + (stalledCount > 0 ? " (\(stalledCount) stalled by a node that is down)" : "")
            + ", \(plannedCount) planned" + (isPaused ? "; rebalancing is paused" : "")
            + (isSettling ? "; waiting for a node that has just started" : "")
    }

    /// Explains on standard error why the plan may be incomplete.
    func noteAwaitedNodes(_ names: MemberNames) {
        guard !awaited.isEmpty else { return }
        Output.note(
            "down: \(names.cell(awaited)); balancing waits until they are back, or have been down for "
                + "dead.node.timeout.ms"
        )
    }

    var counts: OutputValue {
        [
            "paused": .flag(isPaused), "in_progress": .number(activeCount),
            "stalled": .number(stalledCount), "planned": .number(plannedCount),
        ]
    }
}

/// One row of `cluster moves` or `cluster rebalance --dry-run`.
struct MoveRow {
    static let activeHeader = ["GROUP", "FROM", "TO", "SIZE", "COPIED", "STALLED BY"]
    static let plannedHeader = ["GROUP", "FROM", "TO", "SIZE", "REASON"]

    private let move: MoveSummary
    private let names: MemberNames

    init(_ move: MoveSummary, _ names: MemberNames) {
        self.move = move
        self.names = names
    }

    var activeCells: [String] {
        cells + [percent.map { "\($0)%" } ?? "-", names.cell(move.stalledBy)]
    }

    var plannedCells: [String] { cells + [move.reason] }

    var activeValue: OutputValue {
        value.appending([
            OutputValue.Field(name: "percent_copied", value: .integer(percent)),
            OutputValue.Field(name: "stalled_by", value: names.value(move.stalledBy)),
        ])
    }

    var plannedValue: OutputValue {
        value.appending([OutputValue.Field(name: "reason", value: .text(move.reason))])
    }

    private var bytes: Int64? { move.bytes < 0 ? nil : move.bytes }
    private var percent: Int64? { move.percentCopied < 0 ? nil : move.percentCopied }

    private var cells: [String] {
        [move.name, names.cell(move.source), names.cell(move.target), NumberText.size(bytes)]
    }

    private var value: OutputValue {
        [
            "name": .text(move.name), "group": .integer(move.group),
            "from": names.value(move.source), "to": names.value(move.target),
            "bytes": .integer(bytes),
        ]
    }
}
