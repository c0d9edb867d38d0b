import ArgumentParser
import MartletCLISupport
import MartletClientCore
import MartletHost
import MartletModel

extension Cluster {
    struct Drain: AsyncParsableCommand {
        static let configuration = CommandConfiguration(
            commandName: "drain",
            abstract: "Move replicas and leaders off a member, and keep new ones away from it.",
            discussion: """
                Waits and shows progress. A replica stays if moving it would lower its group's \
                replica count or break a rack or region rule. The member stays drained, also across \
                restarts, until 'martlet cluster undrain'.
                """
        )

        @Argument(help: "The member's name, or its ID from 'cluster status'.")
        var member: String

        @Flag(help: "Return as soon as the member is marked as drained.")
        var noWait = false

        @OptionGroup var wait: WaitOption
        @OptionGroup var output: OutputOptions
        @OptionGroup(title: "Connection") var etcd: EtcdOptions

        func validate() throws {
            if noWait, wait.seconds != nil {
                throw ValidationError("--wait and --no-wait cannot be combined.")
            }
        }

        func run() async throws {
            try await etcd.withClient(.cluster) { client, target in
                let found = try await client.member(member)
                try await client.setDrained(true, member: found.id)
                guard !noWait else {
                    return show(try await client.drainStatus(of: found.id), found)
                }
                let poller = ClusterPoller(
                    target: target,
                    output: output,
                    waitSeconds: wait.seconds
                )
                let status = try await poller.follow("the drain of \(found.label)") {
                    try await $0.drainStatus(of: found.id)
                } remainingWork: { status in
                    let isHeldBack = status.isPaused && status.planned > 0 && status.moving == 0
                    return status.isDone || isHeldBack || !status.isDrained
                        ? nil : status.progress(of: found)
                }
                guard status.isDrained else {
                    throw CommandFailure(
                        failure: "\(found.label) was not drained",
                        cause: "it was undrained while this command waited",
                        fix: "run this command again"
                    )
                }
                guard status.isDone else {
                    let replicas = Count.of(Int(status.planned), "replica")
                    throw CommandFailure.paused(leaving: "\(replicas) of \(found.label)")
                }
                show(status, found)
            }
        }

        private func show(_ status: DescribeDrainResponse, _ member: Member) {
            let reasons: [OutputValue] = status.staying.map {
                [
                    "reason": .text($0.reason), "replicas": .number($0.count),
                    "examples": .texts($0.examples),
                ]
            }
            let value: OutputValue = [
                "name": .text(member.name), "id": .text(member.hex),
                "drained": .flag(status.isDrained), "done": .flag(status.isDone),
                "paused": .flag(status.isPaused),
                "replicas_to_move": .number(status.moving + status.planned),
                "leaderships_to_move": .number(status.leaderships),
                "replicas_staying": .number(status.staying.reduce(0) { $0 + $1.count }),
                "staying": .list(reasons),
            ]
            value.show(as: output.format) {
                Output.message(
                    status.isDone ? "drained \(member.label)" : status.progress(of: member)
                )
                for part in status.staying {
                    Output.message(
                        "\(part.count == 1 ? "1 replica has" : "\(part.count) replicas have") to stay: "
                            + "\(part.reason) (\(Excerpt.text(part.examples, of: part.count)))"
                    )
                }
            }
        }
    }

    struct Undrain: AsyncParsableCommand {
        static let configuration = CommandConfiguration(
            commandName: "undrain",
            abstract: "Let a drained member hold replicas and lead again."
        )

        @Argument(help: "The member's name, or its ID from 'cluster status'.")
        var member: String

        @OptionGroup var output: OutputOptions
        @OptionGroup(title: "Connection") var etcd: EtcdOptions

        func run() async throws {
            try await etcd.withClient(.cluster) { client, _ in
                let found = try await client.member(member)
                try await client.setDrained(false, member: found.id)
                output.show(found.result("drained", false), message: "undrained \(found.label)")
            }
        }
    }
}

extension DescribeDrainResponse {
    fileprivate var isDone: Bool { moving + planned + leaderships == 0 }

    fileprivate func progress(of member: Member) -> String {
        "draining \(member.label): \(Count.of(Int(moving + planned), "replica")) and "
            + "\(Count.of(Int(leaderships), "leadership")) to move"
            + (stalled > 0 ? "; \(stalled) stalled by a node that is down" : "")
            + (isPaused ? "; rebalancing is paused" : "")
    }
}
