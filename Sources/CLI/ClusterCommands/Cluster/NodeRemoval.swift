import ArgumentParser
import MartletCLISupport
import MartletClientCore
import MartletEtcdWire
import MartletHost
import MartletModel
import MartletResources

/// Starts a member's removal and follows it until every replica has been handed over.
struct NodeRemoval {
    let member: Member

    /// The risks that the user has named.
    let accepted: [String]

    /// Nil waits without a limit.
    let waitSeconds: Int?
    let target: EtcdTarget
    let output: OutputOptions

    private static let pollInterval = Duration.milliseconds(250)

    /// How long all nodes may be unreachable before the command gives up.
    private static let outageMax = Duration.seconds(30)

    /// How long to wait for keyspaces to drop the vote of a member that is down or removed by force.
    private static let voteWaitMax = Duration.seconds(10)

    /// The risk of not waiting for the member to flush its cache, which only the user can foresee.
    static let writeBackRisk = "write-back-keys"

    private var force: Bool { accepted.contains(Self.writeBackRisk) }

    /// Whether partitions may be left behind.
    private var abandonsPartitions: Bool { accepted.contains("offline-partitions") }

    func plan(_ client: EtcdClient) async throws -> LossPlan {
        do {
            var plan = try await client.removalPlan(of: member.id, action: "remove \(member.label)")
            plan.addWriteBackLoss(ifAmong: accepted)
            return plan
        } catch {
            throw explained(error)
        }
    }

    func run(_ client: EtcdClient) async throws {
        let members = try await client.memberList().members
        try await begin(client)
        try await Progress.during("removing \(member.label)") {
            try await follow(client, among: members)
        }
    }

    private func begin(_ client: EtcdClient) async throws {
        do throws(ClientError) {
            let _: RemoveNodeResponse = try await client.call(
                .removeNode,
                RemoveNodeRequest(id: member.id, force: force, accept: accepted)
            )
        } catch {
            throw explained(error)
        }
    }

    private func explained(_ error: ClientError) -> any Error {
        guard let status = error.status else { return error }
        if error.reason == .unhealthyCluster {
            return fail(
                "was not removed",
                cause: "the other running members would have no quorum (\(status.message))",
                fix: "start or remove the members that are down first: martlet cluster status"
            )
        }
        guard [.needsAcceptance, .removalLosesData].contains(error.reason),
            let fix = status.parts.fix
        else { return error }
        let cause = status.parts.failure.trimmingPrefix(EtcdStatus.Origin.martlet.rawValue)
        return fail("was not removed", cause: String(cause), fix: fix)
    }

    private func follow(_ client: EtcdClient, among members: [Member]) async throws {
        let start = ContinuousClock.now
        var lastBusy = start
        var shown = ""
        while true {
            let nodes = try await listNodes(client, among: members)
            guard let node = nodes.first(where: { $0.id == member.id }) else { return }
            guard node.isLeaving || node.isRemoved else {
                throw fail(
                    "was not removed",
                    cause: "the removal was cancelled",
                    fix: "run this command again"
                )
            }
            let isVoteNeeded = node.votes > 0 && !node.isDown && !force
            if node.isRemoved, node.replicas == (abandonsPartitions ? node.offline : 0),
                !isVoteNeeded
            {
                if node.votes == 0 || lastBusy.duration(to: .now) > Self.voteWaitMax {
                    if node.offline > 0 { output.step("partitions left offline: \(node.offline)") }
                    return
                }
            } else {
                lastBusy = .now
                let line = progress(of: node, nodes, members)
                // Keyspaces normally drop a vote at once, which is not worth a line.
                if line != shown, node.replicas > 0 || start.duration(to: .now) > Self.voteWaitMax {
                    output.step(line)
                    shown = line
                }
                if let waitSeconds, start.duration(to: .now) >= .seconds(waitSeconds) {
                    throw fail(
                        "has not finished its handover after \(waitSeconds) s",
                        cause: "replicas are still being copied, or write-back cache keys flushed; "
                            + "the cluster continues by itself",
                        fix: "keep all nodes running, and follow it with martlet cluster status; "
                            + "to find a flush that fails, run martlet doctor",
                        exitCode: .timedOut
                    )
                }
            }
            try await Task.sleep(for: Self.pollInterval)
        }
    }

    private func progress(
        of node: NodeSummary,
        _ nodes: [NodeSummary],
        _ members: [Member]
    ) -> String {
        var line = "handing over replicas of \(member.label): \(node.replicas + node.votes) left"
        if node.offline > 0 { line += ", \(node.offline) without a live majority" }
        let down = members.filter { other in nodes.contains { $0.id == other.id && $0.isDown } }
        if !down.isEmpty { line += "; down: \(down.map(\.label).joined(separator: ", "))" }
        return line
    }

    /// Asks the connected node, or else the other members.
    ///
    /// Once the member is removed, its own answer is the last resort: it no longer learns which groups
    /// count its vote.
    private func listNodes(
        _ client: EtcdClient,
        among members: [Member]
    ) async throws -> [NodeSummary] {
        let others = members.filter { $0.id != member.id }.compactMap(\.endpoint)
        let candidates = target.connection.addresses + others
        let start = ContinuousClock.now
        while start.duration(to: .now) < Self.outageMax {
            let first = try? await view(from: client)
            if let first, first.isFromMember { return first.nodes }
            for endpoint in candidates {
                let other = try? await EtcdClient.withConnection(
                    to: [endpoint],
                    target.connection.access
                ) {
                    try await view(from: $0)
                }
                if let other, other.isFromMember { return other.nodes }
            }
            if let first { return first.nodes }
            try await Task.sleep(for: Self.pollInterval)
        }
        throw ClientError.timedOut
    }

    /// The linearizable member list comes first, so that the node's view includes the removal.
    private func view(
        from client: EtcdClient
    ) async throws(ClientError) -> (nodes: [NodeSummary], isFromMember: Bool) {
        let source = try await client.memberList().header?.memberID
        let nodes = try await client.listNodes()
        return (nodes, nodes.contains { $0.id == source && !$0.isRemoved })
    }

    private func fail(
        _ failure: String,
        cause: String,
        fix: String,
        exitCode: ExitCode = .failure
    ) -> CommandFailure {
        CommandFailure(exitCode, failure: "\(member.label) \(failure)", cause: cause, fix: fix)
    }
}

extension LossPlan {
    /// A removal waits for write-back keys, so they are at risk only if the user gives them up.
    mutating func addWriteBackLoss(ifAmong accepted: [String]) {
        guard accepted.contains(NodeRemoval.writeBackRisk) else { return }
        let text = "write-back keys that the member cannot flush are lost"
        add(.loss, NodeRemoval.writeBackRisk, text, fix: "repair the keyspace that backs them")
        // The request has one switch for both.
        add(
            .unknown,
            "offline-partitions",
            "partitions are given up if their nodes fail meanwhile",
            fix: "let the member flush"
        )
    }
}
