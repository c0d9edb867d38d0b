import ArgumentParser
import MartletCLISupport
import MartletClientCore
import MartletHost
import MartletModel

extension Cluster {
    struct Rebalance: AsyncParsableCommand {
        static let configuration = CommandConfiguration(
            commandName: "rebalance",
            abstract: "Follow, preview, pause or resume the automatic placement of replicas.",
            discussion: """
                The cluster rebalances by itself. Without flags, this command shows the progress \
                until nothing is left to do, and exits with 1 if a pause holds moves back.
                """
        )

        @Flag(help: "Show the planned moves and their reasons, and change nothing.")
        var dryRun = false

        @Flag(help: "Start no more automatic moves. Moves in progress finish.")
        var pause = false

        @Flag(help: "End a pause.")
        var resume = false

        @OptionGroup var wait: WaitOption
        @OptionGroup var output: OutputOptions
        @OptionGroup(title: "Connection") var etcd: EtcdOptions

        func validate() throws {
            guard [dryRun, pause, resume, wait.seconds != nil].count(where: { $0 }) <= 1 else {
                throw ValidationError("Give only one of --dry-run, --pause, --resume and --wait.")
            }
        }

        func run() async throws {
            try await etcd.withClient(.cluster) { client, target in
                if dryRun { return try await preview(client) }
                guard pause || resume else { return try await follow(client, target) }
                try await client.setRebalancing(isEnabled: resume)
                output.show(
                    ["paused": .flag(pause)],
                    message: pause
                        ? "paused rebalancing; moves in progress will finish"
                        : "resumed rebalancing"
                )
            }
        }

        private func preview(_ client: EtcdClient) async throws {
            let moves = try await client.moves(includePlanned: true)
            let names = MemberNames(try await client.memberList().members)
            let rows = moves.planned.map { MoveRow($0, names) }
            let list = OutputValue.Field(name: "moves", value: .list(rows.map(\.plannedValue)))
            moves.counts.appending([list]).show(as: output.format) {
                Output.message(moves.summary)
                Table.showSection(
                    MoveRow.plannedHeader,
                    rows.map(\.plannedCells),
                    of: moves.plannedCount
                )
            }
            moves.noteAwaitedNodes(names)
        }

        private func follow(_ client: EtcdClient, _ target: EtcdTarget) async throws {
            let names = MemberNames(try await client.memberList().members)
            let poller = ClusterPoller(target: target, output: output, waitSeconds: wait.seconds)
            let moves = try await poller.follow("rebalancing") {
                try await $0.moves()
            } remainingWork: {
                let isPlanning = ($0.plannedCount > 0 || $0.isSettling) && !$0.isPaused
                return $0.activeCount > 0 || isPlanning ? $0.summary : nil
            }
            guard moves.plannedCount == 0 else {
                throw CommandFailure.paused(leaving: Count.of(Int(moves.plannedCount), "move"))
            }
            output.show(
                moves.counts,
                message: "nothing left to move" + (moves.isPaused ? "; rebalancing is paused" : "")
            )
            moves.noteAwaitedNodes(names)
        }
    }
}

extension CommandFailure {
    static func paused(leaving work: String) -> CommandFailure {
        CommandFailure(
            failure: "rebalancing is paused, with \(work) left",
            cause: "the cluster setting auto.rebalance.enable is false",
            fix: "martlet cluster rebalance --resume"
        )
    }
}
