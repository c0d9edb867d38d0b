internal import MartletClientCore
public import MartletController
internal import MartletEnvironment
internal import MartletGroups
public import MartletModel
public import MartletNodeRuntime
internal import Synchronization

/// A running node, as asynchronous code in the same process sees it.
public struct LocalNode: Sendable {
    public typealias Job = @Sendable (_ home: ShardRuntime) -> Void

    let execute: @Sendable (@escaping Job) -> Void

    /// `execute` must run its jobs on the home shard, in order and after it has returned.
    public init(execute: @escaping @Sendable (@escaping Job) -> Void) { self.execute = execute }

    /// The metadata with every change that was acknowledged before the call.
    public func currentMetadata() async throws -> MetadataImage {
        try await onHomeShard { home, reply in
            home.front(AdministrationFront.self).read([.control]) { [unowned home] error in
                if let error { return reply(.failure(ClientError(error))) }
                reply(.success(home.shard.metadata ?? MetadataImage()))
            }
        }
    }

    /// The leader, revision and size of keyspaces that `ListKeyspacesRequest` has returned.
    public func summaries(
        of keyspaces: [(record: KeyspaceRecord, name: String)]
    ) async throws -> [KeyspaceSummary] {
        try await onHomeShard { home, reply in
            home.keyspaces.summarize(keyspaces) { reply(.success($0)) }
        }
    }

    /// Waits for `body` to reply; unlike a continuation, it also ends on cancellation.
    func onHomeShard<Value: Sendable>(
        _ body:
            @escaping @Sendable (
                ShardRuntime, _ reply: @escaping @Sendable (Result<Value, any Error>) -> Void
            ) -> Void
    ) async throws -> Value {
        try Task.checkCancellation()
        let (results, continuation) = AsyncStream.makeStream(of: Result<Value, any Error>.self)
        execute { body($0) { continuation.yield($0) } }
        for await result in results { return try result.get() }
        throw CancellationError()
    }

    /// Runs `body` even if the task is cancelled; it throws `CancellationError` if the shard has stopped.
    func withHomeShard<Value: Sendable>(
        _ body: @escaping @Sendable (ShardRuntime) throws -> Value
    ) async throws -> Value {
        try await withCheckedThrowingContinuation { continuation in
            let reply = PendingReply(continuation)
            execute { home in reply.resume(with: Result { try body(home) }) }
        }
    }

    /// The cluster's metadata as this node has applied it, which may be old; nil until it has any.
    public func metadata() async -> MetadataImage? {
        try? await withHomeShard { $0.shard.metadata }
    }

    /// See `Shard.isShortOfRoom`; false once the node has stopped.
    public func isShortOfRoom() async -> Bool {
        (try? await withHomeShard { $0.shard.isShortOfRoom }) ?? false
    }

    /// The metadata, once it may decide responses to clients; nil if the node is not ready within `limit`.
    public func servingMetadata(within limit: Duration = .seconds(6)) async -> MetadataImage? {
        let deadline = Runtime.now + limit
        while true {
            let state = try? await withHomeShard { runtime in
                runtime.noteTime()
                return (runtime.shard.readiness, runtime.shard.metadata)
            }
            guard let (readiness, image) = state else { return nil }
            if readiness.mayAnswer { return image }
            guard readiness.isPending, Runtime.now < deadline,
                (try? await Runtime.sleep(for: .milliseconds(25))) != nil
            else { return nil }
        }
    }

    /// A number that increases whenever the node or its replica of a keyspace begins or ends a catch-up.
    ///
    /// Other keyspaces may increase it too. Nil if the keyspace has no leader to catch up with.
    public func readinessEpoch(of group: GroupID) async throws -> UInt64? {
        try await onHomeShard { runtime, reply in
            runtime.noteTime()
            let node = runtime.shard.readiness
            let homeCount = runtime.shard.engine.readiness.changeCount
            runtime.node.execute(on: runtime.shard.owner(of: group)) { owner in
                let shard = owner.shard
                shard.requestLeader(of: group)
                let isLed =
                    shard.readiness(of: group).map { $0 == .current || $0.isPending }
                    ?? (node == .current && shard.leader(of: group) != nil)
                let epoch = homeCount + shard.engine.readiness.changeCount
                reply(.success(isLed || node.isPending ? epoch : nil))
            }
        }
    }

    /// Returns a client for a caller that has been authenticated, or for an anonymous one.
    public func client(as identity: Identity, from peer: SessionPeer) -> NodeClient {
        NodeClient(node: self, caller: InternalCaller(identity: identity, host: peer.host))
    }
}

extension ShardRuntime {
    var keyspaces: any KeyspaceOperations { front((any KeyspaceOperations).self) }
    var streams: any StreamOperations { front((any StreamOperations).self) }
}

/// Fails its continuation if it is released unanswered, as when a stopped shard drops its jobs.
private final class PendingReply<Value: Sendable>: Sendable {
    private let continuation: Mutex<CheckedContinuation<Value, any Error>?>

    init(_ continuation: CheckedContinuation<Value, any Error>) {
        self.continuation = Mutex(continuation)
    }

    deinit { resume(with: .failure(CancellationError())) }

    func resume(with result: Result<Value, any Error>) {
        continuation.withLock { $0.take() }?.resume(with: result)
    }
}
