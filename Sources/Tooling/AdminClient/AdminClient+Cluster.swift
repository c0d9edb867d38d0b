public import MartletBackup
public import MartletClientCore
internal import NIOHTTP1

// Nodes, moves and backups, which need a cluster admin.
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

    /// Starts a backup, and returns the node that runs it.
    public func startBackup(
        isFull: Bool = false
    ) async throws(AdminError) -> (job: BackupJob, node: Endpoint) {
        try await start(AdminRequest(.POST, "backups").with(["full": isFull]))
    }

    /// Starts a restore, and returns the node that runs it.
    public func startRestore(
        _ restore: RestoreRequest
    ) async throws(AdminError) -> (job: BackupJob, node: Endpoint) {
        try await start(AdminRequest(.POST, "restores").with(restore))
    }

    /// Returns a job's state; other nodes than its own read it from the backup store.
    public func backupJob(_ id: String, on node: Endpoint) async throws(AdminError) -> BackupJob {
        try await send(AdminRequest(.GET, "backup-jobs", id), to: node).decode()
    }

    /// Returns the running and recent jobs of all nodes, oldest first, without their notes and resources.
    public func backupJobs() async throws(AdminError) -> [BackupJob] {
        struct Jobs: Decodable { let items: [BackupJob] }
        let jobs: Jobs = try await call(AdminRequest(.GET, "backup-jobs"))
        return jobs.items
    }

    /// Asks a job to stop, and returns it with a node that can be polled until it has cleaned up.
    public func cancelBackupJob(
        _ id: String
    ) async throws(AdminError) -> (job: BackupJob, node: Endpoint) {
        try await start(AdminRequest(.DELETE, "backup-jobs", id))
    }

    private func start(
        _ request: AdminRequest
    ) async throws(AdminError) -> (job: BackupJob, node: Endpoint) {
        var request = request
        request.isLong = true
        let response = try await send(request)
        return (try response.decode(), response.node)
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

        /// Nil from a release that does not report it.
        public let voter: Bool?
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
