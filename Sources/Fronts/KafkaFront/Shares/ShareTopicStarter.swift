internal import MartletController
internal import MartletGroups
internal import MartletKafkaWire
internal import MartletModel
internal import MartletNodeRuntime
internal import MartletStreams

/// Starts share groups in partitions from which no member has fetched, on their coordinators' shard.
///
/// Retention and the lag metric see a group only in the partitions where it has progress.
final class ShareTopicStarter: RequestHandler {
    unowned let context: HandlerContext
    private var nextCheck = Instant.zero

    /// For each group, the topics in all of whose partitions it has been or is being started.
    private var started: [ByteSlice: [CatalogTopic]] = [:]

    init(context: HandlerContext) { self.context = context }

    /// Applies `share.auto.offset.reset` to the topics that a group has just subscribed to, and assigns them.
    ///
    /// If a partition is unavailable, they stay unassigned until a later heartbeat succeeds.
    func startSubscribed(
        of id: ByteSlice,
        _ coordinator: ShareCoordinatorRuntime,
        completion: @escaping () -> Void
    ) {
        guard let record = coordinator.group(id), !record.isEmpty,
            case let topics = current(record.topics.filter { $0.partitionCount == 0 }),
            !topics.isEmpty
        else { return completion() }
        let operation = SharePeerRequest.Operation.start(
            appliesOffsetReset: true,
            stamp: record.stamp
        )
        send(operation, to: topics, of: id, attempts: Limits.shareAdminAttemptsMax) {
            coordinator.assign($0 ? topics : [], to: id, completion: completion)
        }
    }

    /// Starts a group at the log start wherever it has no progress; `tick` tries again after a failure.
    func startRemaining(of id: ByteSlice, _ coordinator: ShareCoordinatorRuntime) {
        guard shard.hasSafeQueues, let record = coordinator.group(id) else { return }
        var assigned = record.topics.filter { $0.partitionCount > 0 }
        // Without members, no heartbeat follows a topic that was created again.
        if record.isEmpty, let tenant = shard.metadata?.tenancy[TenantID(owning: id)] {
            let catalog = coordinators.catalog(of: tenant.name)
            assigned = record.topics.map { catalog.topic($0.name) ?? $0 }
        }
        let topics = current(assigned)
        guard topics != started[id] ?? [] else { return }
        let start = { [self] (stamp: UInt64, finish: @escaping () -> Void) in
            started[id.compacted] = topics
            send(.start(appliesOffsetReset: false, stamp: stamp), to: topics, of: id, attempts: 1) {
                if !$0 { self.forget(id) }
                finish()
            }
        }
        guard record.isEmpty else { return start(record.stamp) {} }
        // Progress that arrived after the group's deletion would stay for good.
        coordinator.freeze(id, adding: topics) { frozen in
            guard case .success(let record) = frozen else { return }
            start(record.stamp) { coordinator.unfreeze(id) { _ in } }
        }
    }

    /// Notes that a group may lack progress that it had.
    func forget(_ id: ByteSlice) { started[id] = nil }

    func tick() {
        guard now >= nextCheck else { return }
        nextCheck = now + Limits.shareStartCheckNanoseconds
        let led = Set(coordinators.shareCoordinators.flatMap(\.groupIDs))
        started = started.filter { led.contains($0.key) }
        for coordinator in coordinators.shareCoordinators {
            for id in coordinator.groupIDs { startRemaining(of: id, coordinator) }
        }
    }

    /// The topics that still exist, with their current partition counts.
    private func current(_ topics: [CatalogTopic]) -> [CatalogTopic] {
        topics.map {
            CatalogTopic(name: $0.name, id: $0.id, partitionCount: Int32(partitions(of: $0).count))
        }.filter { $0.partitionCount > 0 }
    }

    private func partitions(of topic: CatalogTopic) -> [GroupID] {
        guard let current = shard.metadata?.topic(TopicID(catalogID: topic.id)), !current.isDeleted
        else { return [] }
        return current.partitions.map(\.group)
    }

    /// Calls `completion` with false if a partition has to be asked again.
    private func send(
        _ operation: SharePeerRequest.Operation,
        to topics: [CatalogTopic],
        of id: ByteSlice,
        attempts: Int,
        completion: @escaping (Bool) -> Void
    ) {
        let requests = topics.flatMap(partitions).map { SharePeerRequest($0, operation) }
        SharePeers(context: context).send(requests, of: id, attempts: attempts) { results in
            // A partition that has too many groups reports that to the members' fetches.
            completion(results.allSatisfy { $0.code == .none || $0.code == .policyViolation })
        }
    }
}
