import ArgumentParser
import MartletCLISupport
import MartletClientCore
import MartletEtcdWire
import MartletModel
import MartletMonitoring

extension Cluster {
    struct Status: AsyncParsableCommand {
        static let configuration = CommandConfiguration(
            commandName: "status",
            abstract:
                "Show each node's role, version, commit, Raft progress, replicas, location and disk use.",
            discussion: """
                Exits with 2 if a node is unreachable or down. Without a quorum, it also compares the \
                reachable members' logs group by group.
                """
        )

        @OptionGroup var output: OutputOptions
        @OptionGroup(title: "Connection") var etcd: EtcdOptions

        func run() async throws {
            try await etcd.withClient(.keyspace) { client, target in
                _ = try await target.connection.locatedInOneCluster()
                let list: MemberListResponse = try await client.call(
                    .memberList,
                    MemberListRequest()
                )
                // etcd and learners do not serve this call.
                let view: ListNodesResponse? = try? await client.call(
                    .listNodes,
                    ListNodesRequest()
                )
                let nodes = view?.nodes ?? []
                // Concurrent, so that the timeouts of unresponsive nodes do not add up.
                let queries = list.members.map { member in
                    Task { await NodeStatus(member, nodes.first { $0.id == member.id }, target) }
                }
                let sizes = await NodeSizes(client)
                var rows: [NodeStatus] = []
                for query in queries { rows.append(await query.value) }
                let reachable = rows.filter { $0.status != nil }.map(\.member)
                let logs =
                    NodeStatus.haveQuorum(rows)
                    ? nil : await SurvivorLogs(client, reachable: reachable, target)
                show(rows, sizes, logs)
                if list.members.contains(where: \.isStandby) {
                    let down = rows.filter { !$0.isHealthy }.map(\.member.id)
                    let count = VoterCount(
                        list.members,
                        down: down,
                        health: try? await client.health()
                    )
                    Output.note(count.summary(among: rows.count))
                }
                for node in nodes where node.isRemoved && node.replicas > 0 {
                    Output.note(
                        "removed member \(String(node.id, radix: 16)): \(node.replicas - node.offline) "
                            + "replicas are being rebuilt, \(node.offline) are offline"
                    )
                }
                if view?.isDeletionPaused == true {
                    Output.note(
                        "automatic deletion is paused: see 'martlet cluster deletion status'"
                    )
                }
                if let denial = rows.compactMap(\.error).first(where: \.isDenial) { throw denial }
                for row in rows {
                    if let problem = row.problem { Output.note("\(row.member.label): \(problem)") }
                }
                for note in logs?.notes ?? [] { Output.note(note) }
                if !rows.allSatisfy(\.isHealthy) { throw ExitCode.degraded }
            }
        }

        private func show(_ rows: [NodeStatus], _ sizes: NodeSizes, _ logs: SurvivorLogs?) {
            var table = NodeStatus.table(rows)
            table[0] += NodeSizes.header + ["VOTE"]
            if logs != nil { table[0] += SurvivorLogs.header }
            table[0].append("COMMIT")
            var values: [OutputValue] = []
            for (line, row) in zip(1..., rows) {
                let id = row.member.id
                table[line] += sizes.cells(of: id) + [row.member.vote]
                table[line] += logs?.cells(of: id) ?? []
                table[line].append(row.commit ?? "-")
                values.append(
                    row.value.appending(sizes.fields(of: id) + (logs?.fields(of: id) ?? []))
                )
            }
            output.show(.list(values), table: table)
        }
    }
}

/// One row of `cluster status`.
private struct NodeStatus {
    private static let header = [
        "NODE", "ID", "ENDPOINT", "ROLE", "TERM", "APPLIED", "REVISION", "VERSION", "BROKER",
        "STATE",
        "IN-SYNC",
    ]

    /// The table has the columns REGION and RACK only if some node has a location.
    static func table(_ rows: [NodeStatus]) -> [[String]] {
        guard rows.contains(where: { $0.region != nil || $0.rack != nil }) else {
            return [header] + rows.map(\.cells)
        }
        return [header + ["REGION", "RACK"]]
            + rows.map { $0.cells + [$0.region ?? "-", $0.rack ?? "-"] }
    }

    /// Whether most of the voters that have started answer, and know a leader.
    static func haveQuorum(_ rows: [NodeStatus]) -> Bool {
        let voters = rows.filter { !$0.member.isLearner && !$0.member.name.isEmpty }
        return voters.count { $0.status?.leader ?? 0 != 0 } > voters.count / 2
    }

    let member: Member

    /// The connected node's view of this member.
    let summary: NodeSummary?

    /// The member's own response, or why there is none.
    ///
    /// Both are nil if it has never started.
    private(set) var status: StatusResponse?
    private(set) var error: ClientError?

    /// Nil for etcd, and for releases that do not report it.
    private var martletVersion: String?
    private(set) var commit: String?

    init(_ member: Member, _ summary: NodeSummary?, _ target: EtcdTarget) async {
        self.member = member
        self.summary = summary
        guard let endpoint = member.endpoint else { return }
        do {
            status = try await target.withClient(at: [endpoint]) { client -> StatusResponse in
                try await client.call(.status, StatusRequest())
            }
            let directory = await target.connection.directory(at: endpoint)
            (martletVersion, commit) = (directory?.version, directory?.commit)
        } catch {
            self.error = error as? ClientError
        }
    }

    var isHealthy: Bool { status != nil && summary?.isDown != true }

    var problem: String? {
        guard member.name.isEmpty else { return error?.description }
        return "no node has started at \(member.peerURLs.joined(separator: ",")); if that address "
            + "is wrong, run 'martlet cluster remove \(member.hex)'"
    }

    private var role: String {
        guard let status else {
            if error?.isDenial == true { return "unknown" }
            return member.name.isEmpty ? "not started" : "unreachable"
        }
        if status.isLearner, !member.isStandby { return "learner" }
        return status.leader == member.id ? "leader" : status.leader == 0 ? "no leader" : "follower"
    }

    private var version: String? {
        martletVersion ?? status.map { summary == nil ? $0.version : "older" }
    }

    private var broker: Int64? { summary.flatMap { $0.broker > 0 ? $0.broker : nil } }
    private var state: String? { summary.map { $0.isDown ? "down" : "up" } }
    private var region: String? { summary.flatMap { $0.region.isEmpty ? nil : $0.region } }
    private var rack: String? { summary.flatMap { $0.rack.isEmpty ? nil : $0.rack } }

    private var cells: [String] {
        let leaving = summary?.isLeaving == true ? ",leaving" : ""
        let drained = summary?.isDrained == true ? ",drained" : ""
        let cells: [String?] = [
            member.name.isEmpty ? nil : member.name, member.hex, member.endpoint?.description, role,
            status?.raftTerm.description, status?.raftAppliedIndex.description,
            status?.header?.revision.description, version, broker?.description,
            state.map { $0 + leaving + drained }, summary.map { "\($0.inSync)/\($0.replicas)" },
        ]
        return cells.map { $0 ?? "-" }
    }

    var value: OutputValue {
        [
            "name": .text(member.name), "id": .text(member.hex),
            "endpoint": .optional(member.endpoint?.description), "role": .text(role),
            "term": .integer(status?.raftTerm), "applied": .integer(status?.raftAppliedIndex),
            "revision": .integer(status?.header?.revision), "version": .optional(status?.version),
            "broker_id": .integer(broker), "state": .optional(state),
            "leaving": .flag(summary?.isLeaving == true), "replicas": .integer(summary?.replicas),
            "in_sync_replicas": .integer(summary?.inSync), "error": .optional(error?.description),
            "region": .optional(region), "rack": .optional(rack),
            "drained": .flag(summary?.isDrained == true),
            "martlet_version": .optional(martletVersion), "voter": .flag(!member.isLearner),
            "commit": .optional(commit),
        ]
    }
}
