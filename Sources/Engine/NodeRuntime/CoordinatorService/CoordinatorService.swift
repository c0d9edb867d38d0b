internal import MartletController
public import MartletGroups
public import MartletKafkaWire
public import MartletModel
public import MartletStreams

/// Runs the group and transaction coordinators that one shard leads.
///
/// A coordinator is loaded from its replicated state once this node serves its Raft group, and resigns
/// when the term changes. A key, which is a consumer group ID or a transactional ID, maps to the same
/// coordinator on every node and forever. Requests must be submitted on the key's ``owner(of:)``, while
/// only the home shard knows all leaders.
public final class CoordinatorService {
    /// Work on some shard, which must call its second argument exactly once.
    public typealias Work<Value> = @Sendable (CoordinatorService, @escaping (Value) -> Void) -> Void

    /// A coordinator during one term of this node's leadership.
    private struct Active {
        let term: Term
        let groups: GroupCoordinatorRuntime
        let transactions: TransactionCoordinatorRuntime
        let shares: ShareCoordinatorRuntime
        let budget: CoordinatorBudget
        let endFence: EndTransactionFence
    }

    let shard: Shard
    unowned let host: any CoordinatorHost

    private var active: [GroupID: Active] = [:]
    private let charge: PoolCharge
    private var catalogCache = TopicCatalogCache()
    private var coordinatorIDs: [GroupID] = []

    /// The version from which the catalog, the IDs and the group settings were derived.
    private var metadataVersion: UInt64?

    /// The host must outlive the service.
    public init(shard: Shard, host: any CoordinatorHost) {
        self.shard = shard
        self.host = host
        charge = PoolCharge(to: shard.pools.state)
    }

    public var peers: TransactionPeers { TransactionPeers(service: self) }

    /// The Raft groups of all coordinators; empty until the first Kafka client needs them.
    public var coordinators: [GroupID] {
        refreshMetadata()
        return coordinatorIDs
    }

    /// A tenant's current topics, for requests that subscribe to them.
    public func catalog(of tenant: String) -> TopicCatalog {
        refreshMetadata()
        return catalogCache.catalog(of: tenant)
    }

    /// The Raft group that coordinates a key, or nil if there are no coordinators yet.
    public func coordinator(for key: ByteSlice) -> GroupID? {
        let all = coordinators
        return all.isEmpty ? nil : all[Self.position(of: key, among: all.count)]
    }

    /// The index of a key's coordinator among `count` coordinators.
    public static func position(of key: ByteSlice, among count: Int) -> Int {
        Int(FNV1a.hash(of: key) % UInt64(count))
    }

    /// The shard that serves a key if this node does.
    public func owner(of key: ByteSlice) -> ShardID {
        coordinator(for: key).map(shard.owner) ?? .home
    }

    /// On the home shard or the key's owner, the node that leads its coordinator, if one is known.
    public func leader(for key: ByteSlice) -> NodeID? {
        coordinator(for: key).flatMap { shard.seekLeader(of: $0)?.node }
    }

    /// The reason why this node cannot serve a key now, or nil if it can.
    public func unavailability(for key: ByteSlice) -> CoordinatorError? {
        guard let id = coordinator(for: key) else { return .coordinatorNotAvailable }
        return activate(id) == nil ? log(id).unavailability : nil
    }

    /// Loads and unloads coordinators and runs their timers; call it once per tick.
    public func tick() {
        var led = (count: 0, bytes: 0)
        for id in coordinators {
            guard let coordinator = activate(id) else { continue }
            coordinator.transactions.tick()
            coordinator.groups.tick()
            coordinator.shares.tick()
            coordinator.budget.tick()
            led = (led.count + 1, led.bytes + coordinator.budget.heldBytes)
        }
        // Followers measure nothing. Keys are hashed evenly, so their states are taken to be as large.
        let count = led.bytes > 0 ? coordinatorIDs.count { shard.coordinator($0) != nil } : 0
        charge.set(led.bytes * count / max(1, led.count))
    }

    /// Submits a request to the coordinator of a consumer group.
    ///
    /// - Returns: An error if this node cannot serve the group; `completion` is then not called.
    public func submit(
        _ request: GroupRequest,
        forGroup group: ByteSlice,
        completion: @escaping (GroupAnswer) -> Void
    ) -> CoordinatorError? {
        guard let id = coordinator(for: group) else { return .coordinatorNotAvailable }
        return submit(request, to: id, completion: completion)
    }

    /// Submits a request to one of ``coordinators``; a read is completed before this returns.
    public func submit(
        _ request: GroupRequest,
        to id: GroupID,
        completion: @escaping (GroupAnswer) -> Void
    ) -> CoordinatorError? {
        guard let coordinator = activate(id), let state = shard.coordinator(id) else {
            return log(id).unavailability
        }
        guard coordinator.budget.admit(request, in: state) else { return .policyViolation }
        coordinator.groups.submit(request, state: state, completion: completion)
        return nil
    }

    /// The memory of the coordinators that this shard serves.
    public var memoryGauges: [MemoryGauge] {
        coordinatorIDs.compactMap { active[$0]?.budget.memoryUsage() }
            .map { MemoryGauge(.coordinator, $0) }
    }

    /// The share coordinators that this shard serves.
    public var shareCoordinators: [ShareCoordinatorRuntime] {
        coordinators.compactMap { activate($0)?.shares }
    }

    /// The coordinator of a share group; it throws if this node cannot serve the group.
    public func shareCoordinator(
        for group: ByteSlice
    ) throws(CoordinatorError) -> ShareCoordinatorRuntime {
        guard let id = coordinator(for: group) else { throw .coordinatorNotAvailable }
        guard let coordinator = activate(id) else { throw log(id).unavailability }
        return coordinator.shares
    }

    /// Submits a producer's request, whose outcome is linearizable.
    public func submit(
        _ request: TransactionRequest,
        forTransaction transactionalID: ByteSlice,
        completion: @escaping (TransactionOutcome) -> Void
    ) {
        guard let id = coordinator(for: transactionalID) else {
            return completion(.failure(.coordinatorNotAvailable))
        }
        guard let coordinator = activate(id) else {
            return completion(.failure(log(id).unavailability))
        }
        if let growth = request.growth,
            !coordinator.budget.admit(.transaction(transactionalID), growth: growth)
        {
            return completion(.failure(.policyViolation))
        }
        coordinator.transactions.submit(request, for: transactionalID, completion: completion)
    }

    /// Submits a request without confirming the leadership; a read is completed before this returns.
    public func submitUnconfirmed(
        _ request: TransactionRequest,
        to id: GroupID,
        completion: @escaping (TransactionOutcome) -> Void
    ) {
        guard let coordinator = activate(id) else {
            return completion(.failure(log(id).unavailability))
        }
        coordinator.transactions.submitUnconfirmed(request, completion: completion)
    }

    /// Confirms with a majority that this node still leads those coordinators of `keys` that it led.
    ///
    /// A leader that is cut off does not know what has been committed since.
    public func confirmLeadership(for keys: [ByteSlice], completion: @escaping (Bool) -> Void) {
        let ids = Set(keys.compactMap(coordinator(for:)))
        let logs = ids.sorted().map(log).filter(\.isLeader)
        let results = ResultCollector<Bool>(count: logs.count) { completion(!$0.contains(false)) }
        for (slot, log) in logs.enumerated() { log.confirm { results.set($0, at: slot) } }
    }

    /// Records that a producer has just been given a new epoch.
    public func noteInitialized(_ producer: ProducerIdentity) {
        guard let id = coordinator(for: producer.transactionalID) else { return }
        active[id]?.endFence.begin(producer, nextConnection: host.nextConnectionID)
    }

    /// Whether an EndTxn arrived on an outdated connection and might end the wrong transaction.
    public func isStale(_ end: EndTransactionRequest, on connection: UInt64) -> Bool {
        guard !end.raisesEpoch, let id = coordinator(for: end.identity.transactionalID),
            let fence = activate(id)?.endFence
        else { return false }
        return fence.isStale(end.identity, on: connection, nextConnection: host.nextConnectionID)
    }

    private func log(_ id: GroupID) -> CoordinatorLog {
        CoordinatorLog(group: id, shard: shard, host: host)
    }

    /// Returns the coordinator for the current term, or nil if this node does not serve the group.
    private func activate(_ id: GroupID) -> Active? {
        refreshMetadata()
        let term = shard.servingTerm(id)
        if let coordinator = active[id] {
            if coordinator.term == term { return coordinator }
            active[id] = nil
            coordinator.groups.resign()
            coordinator.transactions.resign()
            // A completion may have loaded the successor already.
            return activate(id)
        }
        guard let term, let state = shard.coordinator(id) else { return nil }
        let log = log(id)
        let settings = transactionSettings(of: id)
        let groups = GroupCoordinatorRuntime(log, term: term, state: state)
        let budget = CoordinatorBudget(log, groups: groups)
        active[id] = Active(
            term: term,
            groups: groups,
            transactions: TransactionCoordinatorRuntime(
                log,
                term: term,
                state: state,
                settings: settings,
                markers: MarkerSender(log, term: term, service: self)
            ),
            shares: ShareCoordinatorRuntime(log, term: term, budget: budget),
            budget: budget,
            endFence: EndTransactionFence(nextConnection: host.nextConnectionID)
        )
        return active[id]
    }

    /// A coordinator can become active before the cluster has the identity that sets the origin.
    private func transactionSettings(of id: GroupID) -> TransactionSettings {
        var settings = host.transactionSettings
        let start =
            Int64(coordinatorIDs.firstIndex(of: id) ?? 0)
            * CoordinatorServiceLimits.producersPerCoordinator
        settings.producerIDBase = (shard.metadata?.producerIDOrigin ?? 0) + start
        return settings
    }

    /// Passes changed settings to the coordinators, and deletes the offsets of deleted topics.
    private func refreshMetadata() {
        let version = shard.metadataVersion
        guard version != metadataVersion, let image = shard.metadata else { return }
        metadataVersion = version
        coordinatorIDs = image.coordinators.map(\.group)
        let deleted = catalogCache.update(image.topics, version: version)
        guard !active.isEmpty else { return }
        let settings = host.groupSettings
        for id in coordinatorIDs {
            active[id]?.groups.configure(settings)
            active[id]?.transactions.configure(transactionSettings(of: id))
        }
        guard !deleted.isEmpty else { return }
        for id in coordinatorIDs where active[id] != nil {
            _ = submit(GroupRequest.forgetTopics(deleted), to: id) { _ in }
        }
    }
}

extension CoordinatorError {
    /// The raw values are Kafka's error codes.
    public var code: KafkaErrorCode { KafkaErrorCode(rawValue: rawValue) }
}

extension Optional<CoordinatorError> {
    public var code: KafkaErrorCode { self?.code ?? .none }
}
