import ArgumentParser
import MartletCLISupport
import MartletClientCore
import MartletEtcdWire
import MartletModel
import MartletMonitoring
import MartletResources

struct ClusterUpgrade: AsyncParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "upgrade",
        abstract: "Show the cluster's feature level, and raise it after a rolling upgrade.",
        discussion: """
            Nodes that run with --hold-feature-level write no new formats, so they can be rolled \
            back until the upgrade is finalized.
            """,
        subcommands: [Status.self, Finalize.self]
    )

    struct Status: AsyncParsableCommand {
        static let configuration = CommandConfiguration(
            commandName: "status",
            abstract: "Show the feature level in effect, and the level that each node supports."
        )

        @OptionGroup var output: OutputOptions
        @OptionGroup(title: "Connection") var etcd: EtcdOptions

        func run() async throws {
            try await etcd.withClient(.cluster) { client, _ in
                let report = try await UpgradeReport(client)
                report.value.show(as: output.format) {
                    Output.message(Hints.completed(report.headline))
                    Table.showSection(["NODE", "STATE", "LEVEL", "SUPPORTS"], report.rows)
                }
            }
        }
    }

    struct Finalize: AsyncParsableCommand {
        static let configuration = CommandConfiguration(
            commandName: "finalize",
            abstract: "Raise the feature level to the newest that the nodes support.",
            discussion: """
                Waits until the new level is in effect. Afterwards, no node can return to an older \
                version. It is rejected while a node is down or runs an older version.
                """
        )

        @OptionGroup var wait: WaitOption
        @OptionGroup var confirmation: Confirmation
        @OptionGroup var output: OutputOptions
        @OptionGroup(title: "Connection") var etcd: EtcdOptions

        func run() async throws {
            try await etcd.withClient(.cluster) { client, target in
                let before = try await Self.settledStatus(client)
                let isApproved = try await confirmation.approve {
                    let status = try await client.upgradeStatus()
                    return LossPlan(raisingFeatureLevel: status.level, to: status.newestLevel)
                }
                let level = try await client.finalizeUpgrade(isDryRun: !isApproved)
                let rises = level > before.level
                if rises, !confirmation.dryRun { try await follow(to: level, target) }
                let value: OutputValue = [
                    "level": .number(level), "previous_level": .number(before.level),
                    "changed": .flag(rises && !confirmation.dryRun),
                ]
                let verb = confirmation.dryRun ? "would raise" : "raised"
                output.show(
                    value,
                    message: rises
                        ? "\(verb) the feature level from \(before.level) to \(level)"
                        : "the feature level is already \(level)"
                )
            }
        }

        /// Waits up to three seconds, because a restarted node hears the others' versions only once a second.
        private static func settledStatus(
            _ client: EtcdClient
        ) async throws -> DescribeUpgradeResponse {
            var status = try await client.upgradeStatus()
            for _ in 0..<15 {
                guard status.level < status.newestLevel,
                    status.nodes.contains(where: status.isBlocked)
                else { break }
                try await Task.sleep(for: .milliseconds(200))
                status = try await client.upgradeStatus()
            }
            return status
        }

        private func follow(to level: Int64, _ target: EtcdTarget) async throws {
            let poller = ClusterPoller(target: target, output: output, waitSeconds: wait.seconds)
            _ = try await poller.follow("the upgrade") {
                try await UpgradeReport($0)
            } remainingWork: { report in
                guard report.status.level < level else { return nil }
                let behind = report.names { $0.level < level }
                return
                    "waiting for \(behind.isEmpty ? "former members" : behind) to reach level \(level)"
            }
        }
    }
}

extension DescribeUpgradeResponse {
    /// Whether the node keeps the upgrade from being finalized.
    fileprivate func isBlocked(by node: NodeLevelSummary) -> Bool {
        node.isDown || node.supportedLevel < newestLevel
    }
}

/// The output of `cluster upgrade status`.
private struct UpgradeReport {
    let status: DescribeUpgradeResponse
    private let members: MemberNames

    init(_ client: EtcdClient) async throws {
        status = try await client.upgradeStatus()
        let list: MemberListResponse = try await client.call(.memberList, MemberListRequest())
        members = MemberNames(list.members)
    }

    private var nodes: [NodeLevelSummary] {
        status.nodes.sorted { members[$0.id] < members[$1.id] }
    }

    private var isFinalized: Bool { status.level >= status.newestLevel }

    func names(where isIncluded: (NodeLevelSummary) -> Bool) -> String {
        nodes.filter(isIncluded).map { members[$0.id] }.joined(separator: ", ")
    }

    var headline: String {
        let start = "feature level \(status.level)"
        guard !status.refusesOlderNodes else {
            return
                "\(start), which is too old for a rolling upgrade: refused nodes are shown as down; "
                + "see docs/operations/upgrade.md#from-an-older-release"
        }
        guard !isFinalized else { return "\(start), the newest that the nodes support" }
        let blocking = names(where: status.isBlocked)
        return blocking.isEmpty
            ? "\(start); to raise it to \(status.newestLevel): martlet cluster upgrade finalize"
            : "\(start); level \(status.newestLevel) needs these nodes upgraded and running: \(blocking)"
    }

    var rows: [[String]] {
        nodes.map { node in
            [members[node.id], node.isDown ? "down" : "up"]
                + [node.level, node.supportedLevel].map { $0 > 0 ? "\($0)" : "-" }
        }
    }

    var value: OutputValue {
        let list: [OutputValue] = nodes.map {
            [
                "name": .text(members[$0.id]), "id": .text(String($0.id, radix: 16)),
                "state": .text($0.isDown ? "down" : "up"),
                "level": .integer($0.level > 0 ? $0.level : nil),
                "supported_level": .integer($0.supportedLevel > 0 ? $0.supportedLevel : nil),
            ]
        }
        return [
            "level": .number(status.level), "newest_level": .number(status.newestLevel),
            "can_finalize": .flag(!isFinalized && !nodes.contains(where: status.isBlocked)),
            "nodes": .list(list),
        ]
    }
}
