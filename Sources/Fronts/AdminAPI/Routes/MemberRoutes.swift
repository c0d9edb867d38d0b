internal import HTTPTypes
internal import Hummingbird
internal import MartletClientCore
internal import MartletEtcdWire
internal import MartletFormats
internal import MartletModel
internal import MartletMonitoring
internal import MartletOperations
internal import MartletResources

/// The members, their changes and the feature level; no route waits for replicas to move.
enum MemberRoutes {
    private struct NewNode: Codable { let peerUrl: String }
    private struct Finalization: Codable { let dryRun: Bool? }

    private struct Finalized: Codable {
        let level: Int64
        let plan: LossPlan?
    }

    private struct Update: Codable {
        let drained: Bool?
        let learner: Bool?
        let leaving: Bool?
    }

    static func add(to table: inout RouteTable) {
        table.addRead("nodes") { _, caller in
            Page(items: try await caller.client.cluster().reports([.host]).map(NodeUsage.init))
        }
        table.add(.post, "nodes", takes: NewNode.self) { request, caller in
            let url = try await request.body(NewNode.self).peerUrl
            let response = try await caller.client.cluster().call(
                MemberAddRequest(peerURLs: [url], isLearner: true)
            )
            return try .json(["id": response.member?.id.hex ?? ""], status: .created)
        }
        table.add(.patch, "nodes/{id}", takes: Update.self) { request, caller in
            let (id, body) = try await (nodeID(in: request), request.body(Update.self))
            try await update(id, body, caller.client.cluster())
            return .done
        }
        table.add(.delete, "nodes/{id}", query: Consent.parameters) { request, caller in
            let (id, consent) = try (nodeID(in: request), Consent(request))
            return try await remove(id, consent, caller.client.cluster())
        }
        table.addRead("upgrade") { _, caller in
            UpgradeView(try await caller.client.perform(DescribeUpgradeRequest()))
        }
        table.add(.post, "upgrade", takes: Finalization.self, returns: Finalized.self) {
            request,
            caller in
            let isDryRun = try await request.body(Finalization.self).dryRun == true
            let level = try await caller.client.cluster().finalizeUpgrade(isDryRun: isDryRun)
            guard isDryRun else { return try .json(Finalized(level: level, plan: nil)) }
            let current = try await caller.client.perform(DescribeUpgradeRequest()).level
            let plan = LossPlan(raisingFeatureLevel: current, to: level)
            return try .json(Finalized(level: level, plan: plan))
        }
    }

    private static func nodeID(in request: APIRequest) throws(APIError) -> UInt64 {
        guard let id = UInt64(try request.path("id"), radix: 16) else {
            throw APIError(.invalidRequest, "id must be a node's ID in hexadecimal")
        }
        return id
    }

    /// The cluster checks and audits the removal itself, so the plan is needed only if it refuses.
    private static func remove(
        _ id: UInt64,
        _ consent: Consent,
        _ client: any KeyspaceAPI
    ) async throws -> Response {
        func begin(accepting risks: [String]) async throws -> Response {
            try await client.call(RemoveNodeRequest(id: id, accept: risks))
            return .done
        }
        do {
            if !consent.isDryRun { return try await begin(accepting: []) }
        } catch {
            guard error.failureReason == .needsAcceptance else { throw error }
        }
        let plan = try await client.removalPlan(of: id, action: "remove member \(id.hex)")
        return try await consent.perform(plan) {
            try await begin(accepting: plan.risks.map(\.name))
        }
    }

    private static func update(
        _ id: UInt64,
        _ update: Update,
        _ client: any KeyspaceAPI
    ) async throws {
        switch (update.drained, update.learner, update.leaving) {
        case (let isDrained?, nil, nil): try await client.setDrained(isDrained, member: id)
        case (nil, false?, nil): try await promote(id, client)
        case (nil, nil, false?):
            try await client.call(CancelRemovalRequest(id: id))
        default:
            throw APIError(
                .invalidRequest,
                "give exactly one of drained, learner: false and leaving: false"
            )
        }
    }

    /// Succeeds if the member already votes in every group, so that a client can repeat it.
    private static func promote(_ id: UInt64, _ client: any KeyspaceAPI) async throws {
        do {
            try await client.call(MemberPromoteRequest(id: id))
        } catch {
            guard error.reason == .notLearner else { throw error }
        }
    }
}

private struct UpgradeView: Codable {
    struct Node: Codable {
        let id: String
        let down: Bool
        let level: Int64?
        let supportedLevel: Int64?
    }

    let level: Int64
    let newestLevel: Int64
    let nodes: [Node]

    init(_ status: DescribeUpgradeResponse) {
        (level, newestLevel) = (status.level, status.newestLevel)
        nodes = status.nodes.map {
            Node(
                id: $0.id.hex,
                down: $0.isDown,
                level: $0.level > 0 ? $0.level : nil,
                supportedLevel: $0.supportedLevel > 0 ? $0.supportedLevel : nil
            )
        }
    }
}
