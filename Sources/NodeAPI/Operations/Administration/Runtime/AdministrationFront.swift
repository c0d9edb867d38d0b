public import MartletController
internal import MartletEnvironment
public import MartletGroups
internal import MartletKeyspace
public import MartletModel
public import MartletNodeRuntime
internal import MartletRaftCore

/// Runs the operations of callers inside the node: the admin API and the features.
///
/// The home shard's instance admits and meters them; the others only confirm that they have the result.
public final class AdministrationFront: ProtocolFront {
    private struct Runner: OperationRunner {
        unowned let front: AdministrationFront
        let identity: Identity
        let host: String
        let trail: AuditTrail
        let topics: (any TopicHost)?

        var environment: FrontContext { front.context }

        func authority() throws -> CallAuthority {
            try authority(under: environment.shard.metadata?.tenancy ?? Tenancy())
        }

        func authority(under tenancy: Tenancy) throws -> CallAuthority {
            if tenancy.requiresAuthentication || identity.has(.fullAccess) || topics != nil {
                return CallAuthority(Permissions(of: identity, from: host, in: tenancy), host: host)
            }
            guard environment.shard.keyspace(.defaultKeyspace)?.isGuarded == false else {
                throw OperationError(.loginRequired)
            }
            return CallAuthority(inOpenCluster: tenancy, of: identity, from: host)
        }

        func waiter(_ completion: @escaping (CompletionResult) -> Void) -> Waiter {
            front.waiters.waiter(completion)
        }
        func didPropose(for waiter: Waiter) {}
        func awaitAllShards(_ completion: @escaping () -> Void) { front.awaitAllShards(completion) }
    }

    /// How long a `local` operation waits for the current users before it trusts this node's.
    private static let optionalReadNanoseconds: UInt64 = 2_000_000_000

    private let context: FrontContext
    private let router: Router<AdministrationFront>
    private let waiters = WaiterTable(client: 1 << 18)
    private var barriers: [UInt64: ResultCollector<Void>] = [:]
    private var lastBarrier: UInt64 = 0
    private var isShuttingDown = false
    private var optionalReads: [(deadline: Instant, finish: () -> Void)] = []

    /// The operations in progress, for which a graceful shutdown waits.
    private var pendingCount = 0

    public init(_ context: FrontContext) {
        self.context = context
        router = Router(context.routes)
        router.attach(self)
    }

    public var connectionCount: Int { isShuttingDown ? pendingCount : 0 }

    public func advance(to now: Instant) {
        while let first = optionalReads.first, first.deadline <= context.clock.now {
            optionalReads.removeFirst().finish()
        }
    }

    public func flush() {}
    public func beginShutdown() { isShuttingDown = true }

    public func deliver(_ effects: ShardEffects) {
        guard pendingCount > 0 else { return }
        for completion in effects.completions { waiters.complete(completion) }
    }

    /// Runs an operation on current metadata; `topics` is nil unless it is a ``TopicOperation``.
    public func perform<Operation: AdminOperation>(
        _ operation: Operation,
        as identity: Identity,
        from host: String,
        topics: (any TopicHost)?,
        completion: @escaping (Result<Operation.Output, OperationError>) -> Void
    ) {
        guard !isShuttingDown else {
            return completion(.failure(OperationError(.unavailable, "the node is shutting down")))
        }
        // The runner checks the login and the permissions once the metadata is current.
        let cost = RequestCost(.control)
        if let rejection = context.pipeline.admit(identity, .deferred, cost, whileCatchingUp: true)
        {
            return completion(.failure(OperationError(rejection)))
        }
        let runner = makeRunner(for: operation.action, as: identity, from: host, topics: topics)
        // The default keyspace's users decide who administers a cluster without required authentication.
        let needsUsers =
            context.shard.metadata?.tenancy.requiresAuthentication != true && topics == nil
        refresh(to: operation.freshness, needsUsers: needsUsers) { [unowned self] error in
            if let error { return completion(.failure(error)) }
            if needsUsers, context.shard.readiness(of: .defaultKeyspace)?.mayAnswer == false {
                let problem = "the keyspace default has not caught up on this node, or is halted"
                return completion(.failure(OperationError(.unavailable, problem)))
            }
            pendingCount += 1
            runner.perform(operation) { [unowned self] result in
                pendingCount -= 1
                completion(result)
            }
        }
    }

    /// Plans an operation on `image`, and returns that with its record applied; only a denial is audited.
    func rehearse<Operation: AdminOperation>(
        _ operation: Operation,
        on image: MetadataImage,
        as identity: Identity,
        from host: String,
        topics: (any TopicHost)?
    ) -> Result<MetadataImage, OperationError> {
        let runner = makeRunner(for: operation.action, as: identity, from: host, topics: topics)
        do {
            let authority: CallAuthority = try runner.authority(under: image.tenancy)
            var topicHost: (any TopicHost)?
            if let topics { topicHost = RehearsalTopicHost(host: topics, image: image) }
            let planning = OperationContext(image, authority, context, topics: topicHost)
            guard let record = try operation.plan(in: planning).record else {
                return .success(image)
            }
            try planning.preview(record)
            var controller = Controller(image: image)
            _ = controller.apply(image.addingCapacities(to: record))
            return .success(controller.image)
        } catch {
            let failure = OperationError(thrown: error)
            if let resource = failure.deniedResource {
                runner.trail.record([resource], .denied, on: context)
            }
            return .failure(failure)
        }
    }

    private func makeRunner(
        for action: String,
        as identity: Identity,
        from host: String,
        topics: (any TopicHost)?
    ) -> Runner {
        let trail = AuditTrail(
            identity,
            host: host,
            api: topics == nil ? .etcd : .kafka,
            action: action
        )
        return Runner(front: self, identity: identity, host: host, trail: trail, topics: topics)
    }

    private func refresh(
        to freshness: MetadataFreshness,
        needsUsers: Bool,
        completion: @escaping (OperationError?) -> Void
    ) {
        switch freshness {
        case .currentIfAvailable where context.shard.lacksQuorum(on: context.host): completion(nil)
        case .current, .currentIfAvailable:
            read(needsUsers ? [.control, .defaultKeyspace] : [.control], completion: completion)
        case .local:
            guard needsUsers, context.shard.leader(of: .defaultKeyspace) != nil else {
                return completion(nil)
            }
            var pending = Optional(completion)
            let finish: () -> Void = { pending.take()?(nil) }
            optionalReads.append((context.clock.now + Self.optionalReadNanoseconds, finish))
            read([.defaultKeyspace]) { _ in finish() }
        }
    }

    /// Calls `completion` with nil once this shard has applied all completed changes of the groups.
    public func read(_ groups: [GroupID], completion: @escaping (OperationError?) -> Void) {
        guard let group = groups.last else { return completion(nil) }
        pendingCount += 1
        let waiter = waiters.waiter { [unowned self] result in
            pendingCount -= 1
            if case .refused(let refusal) = result {
                return completion(OperationError(proposal: refusal))
            }
            read(Array(groups.dropLast()), completion: completion)
        }
        context.shard.read(group, for: waiter)
        context.host.requestTurn()
    }

    /// A routed message arrives after the metadata that the home shard has already published.
    private func awaitAllShards(_ completion: @escaping () -> Void) {
        lastBarrier += 1
        let id = lastBarrier
        barriers[id] = ResultCollector(count: router.shardCount) { [unowned self] _ in
            barriers[id] = nil
            completion()
        }
        for shard in router.shards {
            router.send(to: shard) { front in
                front.router.send(to: .home) { $0.barriers[id]?.set((), at: shard.number) }
            }
        }
    }
}

extension Shard {
    /// Whether the control group has no leader, and this node reaches too few voters to elect one.
    public func lacksQuorum(on host: any FrontHost) -> Bool {
        guard status(.control)?.leader == nil, let voters = members(.control)?.voters,
            !voters.isEmpty
        else { return false }
        return voters.count { $0 == node || host.isConnected(to: $0) } <= voters.count / 2
    }
}
