internal import MartletBackup
internal import MartletClientCore
internal import MartletController
internal import MartletEtcdWire
internal import MartletGroups
internal import MartletHost
internal import MartletKafkaWire
internal import MartletModel
internal import MartletNodeRuntime
internal import MartletOperations
internal import MartletResilience

/// The cluster as a node's backup and restore jobs reach it.
struct ClusterAccess: Sendable {
    /// Long enough for an election, or for a read from tiered storage.
    static let timeoutSeconds: Int64 = 30
    static let timeout = Duration.seconds(timeoutSeconds)
    static let backoff = Backoff.constant(.milliseconds(200))

    let node: LocalNode
    let runtime: NodeRuntime

    /// The address of whoever asked for the job, for the audit log.
    var host = ""

    var nodeID: NodeID { runtime.settings.record.id }

    /// A client that may do everything in a tenant; in `default` it administers the cluster.
    func client(in tenant: TenantID = .default) -> NodeClient {
        node.client(as: .backup(in: tenant), from: SessionPeer(host: host, isLoopback: false))
    }

    /// The operations on one of a tenant's keyspaces, or without a name on the cluster.
    func keyspace(
        _ name: String? = nil,
        in tenant: TenantID = .default
    ) async throws -> any KeyspaceAPI {
        try await client(in: tenant).keyspace(name, timeout: Self.timeout)
    }

    /// A keyspace's revision by a linearizable read; nil while an import keeps clients out.
    ///
    /// The list of keyspaces cannot decide that, because it may come from a lagging replica.
    func revision(of name: String, in tenant: TenantID) async throws -> Int64? {
        do {
            let probe = RangeRequest(key: "\0", countOnly: true)
            return try await keyspace(name, in: tenant).call(probe).header?.revision ?? 0
        } catch  where error.failureReason == .importInProgress {
            return nil
        }
    }

    /// Streams a snapshot with every write that was acknowledged before the call.
    ///
    /// - Returns: False, without a snapshot, if an import into the keyspace is unfinished.
    @discardableResult
    func snapshot(
        of name: String,
        in tenant: TenantID,
        _ receive: (ByteSlice) async throws -> Void
    ) async throws -> Bool {
        // This read also brings the local replica, which serves the snapshot, up to date.
        guard try await revision(of: name, in: tenant) != nil else { return false }
        try await keyspace(name, in: tenant).stream(SnapshotRequest()) {
            try await receive($0.blob)
        }
        return true
    }

    func withStreams<Value>(
        in tenant: TenantID = .default,
        _ body: (any KafkaCluster) async throws -> Value
    ) async throws -> Value {
        try await client(in: tenant).withStreams(timeoutSeconds: Self.timeoutSeconds, body)
    }

    /// The metadata with every change that was acknowledged before the call.
    func metadata() async throws -> MetadataImage {
        try await retrying { try await node.currentMetadata() }
    }

    /// Pauses automatic deletion in the whole cluster.
    func pauseDeletion() async throws {
        try await retrying {
            _ = try await keyspace().setDeletion(isPaused: true, topic: nil)
        }
    }

    /// Stores or removes one of the cluster's `InternalSetting`s, and waits until that is applied.
    ///
    /// `check` can reject the metadata before each proposal.
    func setHidden(
        _ name: String,
        to value: String?,
        check: (MetadataImage) throws -> Void = { _ in }
    ) async throws {
        let change =
            value.map { ClusterConfigChange(settings: [TopicSetting(name: name, value: $0)]) }
            ?? ClusterConfigChange(removed: [name])
        try await commit(name) {
            try check($0)
            return $0.clusterSetting(name) == value ? [] : [.clusterConfigured(change)]
        }
    }

    /// Proposes the idempotent records that the metadata still lacks, until there are none.
    func commit(_ name: String, _ lacking: (MetadataImage) throws -> [ClusterRecord]) async throws {
        let pending = CLIError(
            failure: "the cluster did not record \(name)",
            cause: "it cannot change its metadata",
            fix: "check the cluster, and try again: martlet cluster health"
        )
        try await Retry.run(
            attempts: 60,
            backoff: .exponential(
                initial: .milliseconds(10),
                maximum: .milliseconds(500),
                jitter: 0
            ),
            while: { (error: any Error) in error as? CLIError == pending }
        ) {
            let records = try lacking(await metadata())
            if records.isEmpty { return }
            runtime.execute(on: .home) { for record in records { $0.shard.propose(record) } }
            throw pending
        }
    }

    /// Whether this node finds that `peer` is down or no longer a member.
    func hasLost(_ peer: NodeID, onlyAsLeader: Bool = true) async -> Bool {
        await onHomeShard { home, reply in
            let shard = home.shard
            let isRemoved = shard.metadata?.members.contains { $0.id == peer } == false
            reply(
                (!onlyAsLeader || shard.status(.control)?.isLeader == true)
                    && (isRemoved || shard.isDown(peer))
            )
        } ?? false
    }

    /// Waits for `body` to reply; nil if the task is cancelled, since the shard may have stopped.
    func onHomeShard<Value: Sendable>(
        _ body: @escaping @Sendable (ShardRuntime, _ reply: @escaping (Value) -> Void) -> Void
    ) async -> Value? {
        let (answers, continuation) = AsyncStream.makeStream(of: Value.self)
        runtime.execute(on: .home) { body($0) { continuation.yield($0) } }
        for await answer in answers { return answer }
        return nil
    }

    /// Repeats an idempotent operation while it fails for reasons that pass, such as an election.
    func retrying<Value>(_ body: () async throws -> Value) async throws -> Value {
        try await Retry.run(
            for: Self.timeout * 2,
            backoff: Self.backoff,
            while: { Self.isTransient($0) },
            body
        )
    }

    private static func isTransient(_ error: any Error) -> Bool {
        switch error {
        // Under overload, a snapshot is among the first requests to be rejected.
        case let error as ClientError: error.isTransient || error.reason == .throttled
        // Unlike for a command's user, an unknown topic is one that a node has not heard of yet.
        case KafkaClientError.refused(let code, _): code.isRetriable
        case KafkaClientError.loginRequired, KafkaClientError.invalidResponse: false
        default: error is KafkaClientError
        }
    }
}
