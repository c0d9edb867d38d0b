internal import NIOHTTP1

// Removals and upgrades, which need a cluster admin.
extension AdminClient {
    /// Returns the members with every completed change, which needs a quorum.
    public func membership() async throws(AdminError) -> Membership {
        let response = try await send(
            AdminRequest(.GET, "cluster", query: ["consistency": "linearizable"])
        )
        let departures: Departures = try response.decode()
        return Membership(cluster: try response.decode(), removedNodes: departures.removedNodes)
    }

    /// Starts to move a member's replicas to other nodes, after which the cluster removes it.
    public func removeNode(_ id: String) async throws(AdminError) {
        try await send(AdminRequest(.DELETE, "nodes", id))
    }

    public func cancelRemoval(ofNode id: String) async throws(AdminError) {
        try await send(AdminRequest(.PATCH, "nodes", id).with(["leaving": false]))
    }

    public func featureLevels() async throws(AdminError) -> FeatureLevels {
        try await call(AdminRequest(.GET, "upgrade"))
    }

    /// Raises the feature level, after which no node can be rolled back.
    public func finalizeUpgrade() async throws(AdminError) {
        try await send(AdminRequest(.POST, "upgrade").with(["dry_run": false]))
    }
}

/// The current members, and the former ones that some groups still count.
public struct Membership: Sendable {
    public struct RemovedNode: Decodable, Sendable {
        public let down: Bool
        public let replicas: Int64

        /// The replicas that cannot be rebuilt, because their groups have no live majority.
        public let offlineReplicas: Int64
        public let votes: Int64
    }

    public let cluster: ClusterStatus
    public let removedNodes: [RemovedNode]
}

private struct Departures: Decodable {
    let removedNodes: [Membership.RemovedNode]
}

/// The response to `GET /api/v1/upgrade`.
public struct FeatureLevels: Decodable, Sendable {
    public struct Node: Decodable, Sendable {
        public let down: Bool
        public let supportedLevel: Int?
    }

    public let level: Int
    public let newestLevel: Int
    public let nodes: [Node]
}
