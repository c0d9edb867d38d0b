internal import HTTPTypes
internal import Hummingbird
internal import MartletClientCore
internal import MartletController
internal import MartletModel
internal import MartletMonitoring
internal import MartletNodeRuntime
internal import MartletOperations
internal import MartletResources

/// The state of the members and groups, and the moves between them.
enum ClusterRoutes {
    private enum Consistency: String, CaseIterable { case local, linearizable }
    private struct Pause: Codable { let paused: Bool }
    private struct DeletionScope: Codable { let topic: String? }

    static func add(to table: inout RouteTable) {
        table.add(.get, "cluster", query: ["consistency"], returns: ClusterView.self) {
            request,
            caller in
            let consistency: Consistency? = try request.choice("consistency")
            let report = try await caller.client.perform(
                DescribeCluster(consistency == .linearizable ? .current : .local)
            )
            return try await caller.compute { try .json(ClusterView(report, caller.metadata)) }
        }
        table.addRead("cluster/deletion") { _, caller in
            DeletionView(try await caller.client.perform(DescribeDeletionRequest()).response)
        }
        for (action, isPaused) in [("pause", true), ("resume", false)] {
            let query = isPaused ? [] : Consent.parameters
            table.add(.post, "cluster/deletion/\(action)", query: query, takes: DeletionScope.self)
            { request, caller in
                let topic = try await request.body(DeletionScope.self).topic
                guard topic != "" else {
                    throw APIError(.invalidRequest, "the topic's name is empty")
                }
                if try Consent(request).isDryRun {
                    let status = try await caller.client.perform(DescribeDeletionRequest()).response
                    if let topic, try await caller.refreshed().metadata.topic(named: topic) == nil {
                        throw APIError(.notFound, "the topic does not exist")
                    }
                    return try .plan(LossPlan(resumingDeletion: status, topic: topic))
                }
                try await caller.client.cluster().setDeletion(isPaused: isPaused, topic: topic)
                return .done
            }
        }
        table.add(.get, "moves", returns: MovesView.self) { _, caller in
            let survey = try await caller.client.perform(ListMovesRequest())
            return try await caller.compute {
                try .json(MovesView(survey.response(includePlanned: true)))
            }
        }
        table.add(.patch, "moves", takes: Pause.self) { request, caller in
            let isPaused = try await request.body(Pause.self).paused
            try await caller.client.cluster().setRebalancing(isEnabled: !isPaused)
            return .done
        }
    }
}

private struct ClusterView: Codable {
    struct Unhealthy: Codable {
        let name: String
        let leaderless: Bool
        let inSync: Int64
        let desired: Int64
        let missing: [String]
    }

    struct Violation: Codable {
        let name: String
        let problem: String
    }

    struct RemovedNode: Codable {
        let id: String
        let down: Bool
        let replicas: Int64
        let offlineReplicas: Int64
        let votes: Int64
    }

    let id: String
    let requiresAuthentication: Bool
    let featureLevel: Int
    let nodes: [NodeView]
    let toleratedFailures: Int
    let removedNodes: [RemovedNode]
    let groups: Int64
    let leaderless: Int64
    let underReplicated: Int64
    let unhealthy: [Unhealthy]
    let violations: [Violation]

    init(_ report: DescribeCluster.Report, _ image: MetadataImage) {
        let health = report.health.response
        id = report.id.hex
        requiresAuthentication = image.tenancy.requiresAuthentication
        featureLevel = Int(report.level)
        let voters = image.controlVoters.map(\.number)
        let down = voters.filter { id in !health.nodes.contains { $0.id == id && !$0.isDown } }
        toleratedFailures = max(0, VoterCount(voting: voters, down: down, health: health).spare)
        nodes = report.members.map { member in
            NodeView(
                member,
                isVoter: voters.contains(member.id.number),
                report.nodes.first { $0.id == member.id.number } ?? NodeSummary(),
                health.nodes.first { $0.id == member.id.number } ?? StopSafetySummary()
            )
        }.sorted { ($0.name, $0.id) < ($1.name, $1.id) }
        removedNodes = report.nodes.filter(\.isRemoved).map {
            RemovedNode(
                id: $0.id.hex,
                down: $0.isDown,
                replicas: $0.replicas,
                offlineReplicas: $0.offline,
                votes: $0.votes
            )
        }
        (groups, leaderless, underReplicated) = (
            health.groups, health.leaderless, health.underReplicated
        )
        unhealthy = health.unhealthy.map {
            Unhealthy(
                name: $0.name,
                leaderless: $0.isLeaderless,
                inSync: $0.inSync,
                desired: $0.desired,
                missing: $0.missing.map(\.hex)
            )
        }
        violations = health.violations.map { Violation(name: $0.name, problem: $0.problem) }
    }
}

private struct NodeView: Codable {
    let id: String
    let name: String
    let brokerId: Int64?
    let region: String?
    let rack: String?
    let down: Bool
    let drained: Bool
    let leaving: Bool
    let learner: Bool
    let voter: Bool
    let safeToStop: Bool
    let replicas: Int64
    let inSyncReplicas: Int64
    let peerUrls: [String]
    let clientUrls: [String]

    init(_ member: ClusterMember, isVoter: Bool, _ node: NodeSummary, _ safety: StopSafetySummary) {
        voter = isVoter
        (id, name, learner) = (member.id.number.hex, member.name, member.isLearner)
        (peerUrls, clientUrls) = (member.peerURLs, member.clientURLs)
        brokerId = node.broker > 0 ? node.broker : nil
        (region, rack) = (node.region.nonEmpty, node.rack.nonEmpty)
        (down, drained, leaving) = (node.isDown, node.isDrained, node.isLeaving)
        (replicas, inSyncReplicas) = (node.replicas, node.inSync)
        safeToStop = safety.groupsAtRisk == 0
    }
}

private struct DeletionView: Codable {
    let identity: String?
    let paused: String?
    let topics: [String: String]

    init(_ status: DescribeDeletionResponse) {
        (identity, paused) = (status.identity.nonEmpty, status.reason.nonEmpty)
        topics = Dictionary(status.topics.map { ($0.name, $0.reason) }) { first, _ in first }
    }
}

private struct MovesView: Codable {
    struct Move: Codable {
        let name: String
        let source: [String]
        let target: [String]
        let stalledBy: [String]
        let bytes: Int64?
        let percentCopied: Int64?
        let reason: String?

        init(_ move: MoveSummary) {
            (name, reason) = (move.name, move.reason.nonEmpty)
            (source, target) = (move.source.map(\.hex), move.target.map(\.hex))
            stalledBy = move.stalledBy.map(\.hex)
            bytes = move.bytes < 0 ? nil : move.bytes
            percentCopied = move.percentCopied < 0 ? nil : move.percentCopied
        }
    }

    let paused: Bool
    let activeCount: Int64
    let plannedCount: Int64
    let active: [Move]
    let planned: [Move]

    init(_ moves: ListMovesResponse) {
        (paused, activeCount, plannedCount) = (
            moves.isPaused, moves.activeCount, moves.plannedCount
        )
        (active, planned) = (moves.active.map(Move.init), moves.planned.map(Move.init))
    }
}

extension UInt64 {
    /// IDs are text, because JavaScript cannot represent every 64-bit integer.
    var hex: String { String(self, radix: 16) }
}

extension String {
    var nonEmpty: String? { isEmpty ? nil : self }
}
