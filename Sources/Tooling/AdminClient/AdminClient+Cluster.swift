internal import NIOHTTP1

// Nodes and moves, which need a cluster admin.
extension AdminClient {
    /// Returns the members and their health as one node sees them; this needs no quorum.
    public func cluster() async throws(AdminError) -> ClusterStatus {
        try await call(AdminRequest(.GET, "cluster"))
    }

    /// Moves leadership off a node, or lets it lead again; `node` is its ID in hexadecimal.
    public func setDrained(_ isDrained: Bool, node: String) async throws(AdminError) {
        try await send(AdminRequest(.PATCH, "nodes", node).with(["drained": isDrained]))
    }

    public func moves() async throws(AdminError) -> MoveCounts {
        try await call(AdminRequest(.GET, "moves"))
    }
}

/// The response to `GET /api/v1/cluster`; openapi.yaml describes its fields.
public struct ClusterStatus: Codable, Sendable, Equatable {
    public struct Node: Codable, Sendable, Equatable {
        public let id: String
        public let name: String
        public let brokerId: Int64?
        public let region: String?
        public let rack: String?
        public let down: Bool
        public let drained: Bool
        public let leaving: Bool
        public let learner: Bool

        public let voter: Bool
        public let safeToStop: Bool
        public let replicas: Int64
        public let inSyncReplicas: Int64
        public let peerUrls: [String]
        public let clientUrls: [String]
    }

    public let id: String
    public let featureLevel: Int
    public let nodes: [Node]

    /// The number of Raft groups, and of those that lack a leader or an in-sync replica.
    public let groups: Int64
    public let leaderless: Int64
    public let underReplicated: Int64
}

/// How many replica moves are running and waiting.
public struct MoveCounts: Codable, Sendable, Equatable {
    public let paused: Bool
    public let activeCount: Int64
    public let plannedCount: Int64
}
