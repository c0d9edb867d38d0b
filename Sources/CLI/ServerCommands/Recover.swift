import ArgumentParser
import MartletCLISupport
import MartletGroups
import MartletModel
import MartletNode
import MartletNodeSettings
import MartletSystemEnvironment

struct Recover: AsyncParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "recover",
        abstract:
            "After a lost quorum, make a stopped node a new cluster with the survivors' data.",
        usage:
            "martlet recover [--from <directory> ...] [--dry-run] [--accept <risk> ...] [<settings>]",
        discussion: """
            Run it on one survivor with the settings of 'martlet start', while all nodes are stopped. \
            It keeps the most recent copy of each keyspace, partition and coordinator, and of the \
            metadata. If it is interrupted, repeat it. See docs/operations/recovery.md#lost-quorum.
            """
    )

    @Option(
        help: ArgumentHelp(
            "A copy of another survivor's data directory. Can be repeated.",
            valueName: "directory"
        ),
        completion: .directory
    )
    var from: [String] = []

    @OptionGroup var confirmation: Confirmation
    @OptionGroup var output: OutputOptions
    @OptionGroup(visibility: .hidden) var settings: SettingsArguments

    func run() async throws {
        let configuration = try Output.usage { () throws(CLIError) in
            try settings.load().nodeConfiguration(available: .ofThisProcess())
        }
        Descriptors.raiseLimit()
        Descriptors.share(amongNodes: from.count + 1)
        do {
            let recovery = try await OfflineRecovery(
                configuration,
                from: from,
                isDryRun: confirmation.dryRun
            )
            defer { recovery.close() }
            try await carryOut(recovery)
        } catch let error as CLIError {
            throw CommandFailure(error)
        }
    }

    private func carryOut(_ recovery: OfflineRecovery) async throws {
        let groups = RecoveryReport.Outcome.allCases.reversed().flatMap(recovery.report.groups)
        if recovery.isRepeated {
            Output.note("an earlier run has finished this recovery")
        } else if output.format == .table {
            Table.show(
                [["GROUP", "OUTCOME", "KEPT", "OTHER COPIES", "UNKNOWN"]] + groups.map(\.cells)
            )
            Output.flush()
        }
        let cluster = try confirmation.approve(recovery.plan) ? try await recovery.run() : nil
        output.show(
            [
                "cluster": .optional(cluster?.hex), "dry_run": .flag(cluster == nil),
                "groups": .list(groups.map(\.value)),
            ],
            message: cluster.map {
                "recovered as cluster \($0.hex): start the node. The report is in \(recovery.reportPath)"
            } ?? "dry run: nothing was recovered"
        )
    }
}

extension RecoveryReport.Group {
    fileprivate var cells: [String] {
        let lists = [others.map(\.text), unknown].map {
            $0.isEmpty ? "-" : $0.joined(separator: ",")
        }
        return [name, outcome.rawValue, kept?.text ?? "-"] + lists
    }

    fileprivate var value: OutputValue {
        [
            "name": .text(name), "outcome": .text(outcome.rawValue), "kept": kept?.value ?? .null,
            "other_copies": .list(others.map(\.value)), "unknown": .texts(unknown),
        ]
    }
}

extension RecoveryReport.Copy {
    fileprivate var text: String { "\(node)@\(lastTerm)/\(lastIndex)" }

    fileprivate var value: OutputValue {
        [
            "node": .text(node), "term": .integer(lastTerm.number),
            "index": .integer(lastIndex.number),
        ]
    }
}
