internal import MartletBackup
internal import MartletClientCore
internal import MartletController
internal import MartletCoordinatorService
internal import MartletGroups
internal import MartletKafkaWire
internal import MartletKeyspaceModel
internal import MartletModel
internal import MartletNodeClient
internal import MartletNodeRuntime
internal import MartletSessions

/// The cluster as a node's backup and restore jobs reach it.
struct ClusterAccess: Sendable {
    /// Long enough for an election, or for a read from tiered storage.
    static let timeoutSeconds: Int64 = 30

    let node: LocalNode
    let runtime: NodeRuntime

    /// The address of whoever asked for the job, for the audit log.
    var host = ""

    var nodeID: NodeID { runtime.settings.record.id }

    /// A client that may do everything in a tenant; in `default` it administers the cluster.
    func client(in tenant: TenantID = .default) -> NodeClient {
        node.client(as: .backup(in: tenant), from: SessionPeer(host: host, isLoopback: false))
    }

    func withEtcd<Value>(
        in tenant: TenantID = .default,
        keyspace: String? = nil,
        _ body: (EtcdClient) async throws -> Value
    ) async throws -> Value {
        try await client(in: tenant)
            .withEtcd(keyspace: keyspace, timeoutSeconds: Self.timeoutSeconds, body)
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

    /// Pauses automatic deletion in one topic, given by its stored name, or in the whole cluster.
    func pauseDeletion(of topic: String?) async throws {
        try await retrying {
            try await withEtcd { _ = try await $0.setDeletion(isPaused: true, topic: topic) }
        }
    }

    /// Stores or removes one of the cluster's `InternalSetting`s, and waits until that is applied.
    func setHidden(_ name: String, to value: String?) async throws {
        let change =
            value.map { ClusterConfigChange(settings: [TopicSetting(name: name, value: $0)]) }
            ?? ClusterConfigChange(removed: [name])
        try await commit(name) {
            $0.clusterSettings.byName[name] == value ? [] : [.clusterConfigured(change)]
        }
    }

    /// Proposes the idempotent records that the metadata still lacks, until there are none.
    func commit(_ name: String, _ lacking: (MetadataImage) -> [ClusterRecord]) async throws {
        for attempt in 0..<2 * Self.timeoutSeconds {
            let records = lacking(try await metadata())
            if records.isEmpty { return }
            runtime.execute(on: .home) { for record in records { $0.shard.propose(record) } }
            try await Task.sleep(for: .milliseconds(min(10 << min(attempt, 6), 500)))
        }
        throw BackupError(
            failure: "the cluster did not record \(name)",
            cause: "it cannot change its metadata",
            fix: "check the cluster, and try again: martlet cluster health"
        )
    }

    func propose(_ change: ClusterConfigChange) {
        runtime.execute(on: .home) { $0.shard.propose(.clusterConfigured(change)) }
    }

    /// Whether this node finds that `peer` is down or no longer a member.
    func hasLost(_ peer: NodeID, onlyAsLeader: Bool = true) async -> Bool {
        let (answers, continuation) = AsyncStream.makeStream(of: Bool.self)
        runtime.execute(on: .home) { home in
            let shard = home.shard
            let isRemoved = shard.metadata?.members.contains { $0.id == peer } == false
            continuation.yield(
                (!onlyAsLeader || shard.status(.control)?.isLeader == true)
                    && (isRemoved || shard.isDown(peer))
            )
        }
        for await isLost in answers { return isLost }
        return false
    }

    /// Performs a step of the commit barrier at every coordinator.
    func perform(
        _ step: CommitBarrier.Step,
        token: UInt64,
        at coordinators: [GroupID]
    ) async -> [GroupID: (leader: NodeID, stamp: CommitStamp)] {
        typealias Answer = (leader: NodeID, stamp: CommitStamp)
        // Unlike a continuation, a stream also ends on cancellation, when the shard may have stopped.
        let (answers, continuation) = AsyncStream.makeStream(of: (GroupID, Answer?).self)
        runtime.execute(on: .home) { home in
            for id in coordinators {
                CommitBarrier(home.shard, home.peers).perform(step, token: token, at: id) {
                    continuation.yield((id, $0))
                }
            }
        }
        var found: [GroupID: Answer] = [:]
        for await (id, answer) in answers.prefix(coordinators.count) { found[id] = answer }
        return found
    }

    /// Repeats an idempotent operation while it fails for reasons that pass, such as an election.
    func retrying<Value>(_ body: () async throws -> Value) async throws -> Value {
        let deadline = ContinuousClock.now + .seconds(2 * Self.timeoutSeconds)
        while true {
            do {
                return try await body()
            } catch {
                guard Self.isTransient(error), ContinuousClock.now < deadline else { throw error }
                try await Task.sleep(for: .milliseconds(200))
            }
        }
    }

    private static func isTransient(_ error: any Error) -> Bool {
        switch error {
        // Under overload, a snapshot is among the first requests to be rejected.
        case ClientError.refused(_, "etcdserver: too many requests"): true
        case let error as ClientError: error.isTransient
        // Unlike for a command's user, an unknown topic is one that a node has not heard of yet.
        case KafkaClientError.refused(let code, _): code.isRetriable
        case KafkaClientError.loginRequired, KafkaClientError.invalidResponse: false
        default: error is KafkaClientError
        }
    }
}
