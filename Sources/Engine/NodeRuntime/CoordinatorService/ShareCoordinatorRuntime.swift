internal import MartletController
internal import MartletGroups
public import MartletModel
public import MartletStreams

/// Runs the share groups of one coordinator for one term.
///
/// Every completion is called exactly once.
public final class ShareCoordinatorRuntime {
    private let log: CoordinatorLog
    private let term: Term
    private let budget: CoordinatorBudget
    private var coordinator = ShareCoordinator()

    /// The groups whose progress an administrator is changing; no member may join them meanwhile.
    private var frozenGroups: Set<ByteSlice> = []
    private var nextSessionCheck = GroupTime.zero
    private var nextCleanup: GroupTime

    init(_ log: CoordinatorLog, term: Term, budget: CoordinatorBudget) {
        self.budget = budget
        self.log = log
        self.term = term
        nextCleanup = log.time + log.host.groupSettings.offsetsCheckInterval
    }

    /// The stored IDs of the coordinator's share groups, sorted.
    public var groupIDs: [ByteSlice] { log.state?.shareGroupIDs ?? [] }

    public func group(_ id: ByteSlice) -> ShareGroupRecord? { log.state?.shareGroup(id) }

    /// Applies a heartbeat; after a success, ``answer(to:)`` has the response.
    public func heartbeat(
        _ heartbeat: ShareHeartbeat,
        catalog: TopicCatalog,
        timing: ShareGroupTiming,
        completion respond: @escaping (CoordinatorError?) -> Void
    ) {
        guard heartbeat.epoch != ConsumerEpoch.joining || !frozenGroups.contains(heartbeat.group)
        else { return respond(.coordinatorLoadInProgress) }
        do throws(CoordinatorError) {
            let command = try coordinator.receive(
                heartbeat,
                state: try state(),
                catalog: catalog,
                timing: timing,
                now: log.time
            )
            if let command { propose(command, completion: respond) } else { respond(nil) }
        } catch {
            respond(error)
        }
    }

    /// Records topics whose partitions have their start offsets, which assigns them to the members.
    public func assign(
        _ topics: [CatalogTopic],
        to id: ByteSlice,
        completion: @escaping () -> Void
    ) {
        var command = ShareGroupCommand(.update, group: id)
        command.topics = topics.filter { group(id)?.topic($0.name)?.id == $0.id }
        guard !command.topics.isEmpty else { return completion() }
        propose(command) { _ in completion() }
    }

    /// The response to a heartbeat that has been received, as of now.
    public func answer(
        to heartbeat: ShareHeartbeat
    ) -> Result<ShareHeartbeatAnswer, CoordinatorError> {
        Result { () throws(CoordinatorError) in
            try ShareCoordinator.answer(to: heartbeat, state: try state())
        }
    }

    /// Keeps members out of an empty group, and gives it a new stamp for changes of its progress.
    ///
    /// After a success the caller must call ``unfreeze(_:applying:completion:)``.
    ///
    /// - Parameters:
    ///   - id: The group's stored ID.
    ///   - topics: The topics to add to the group, which is created if necessary; nil if it must exist.
    ///   - completion: Gets the group's record once the log has it.
    public func freeze(
        _ id: ByteSlice,
        adding topics: [CatalogTopic]?,
        completion: @escaping (Result<ShareGroupRecord, CoordinatorError>) -> Void
    ) {
        do throws(CoordinatorError) {
            let state = try state()
            guard state.admitsShareGroup(id), topics != nil || group(id) != nil else {
                throw topics != nil && state.group(id) == nil ? .policyViolation : .groupIDNotFound
            }
            guard group(id)?.isEmpty ?? true else { throw .nonEmptyGroup }
            guard frozenGroups.insert(id.compacted).inserted else {
                throw .coordinatorLoadInProgress
            }
        } catch {
            return completion(.failure(error))
        }
        var command = ShareGroupCommand(.upsertIfEmpty, group: id)
        command.topics = topics ?? []
        propose(command) { [self] error in
            let record = group(id)
            if error == nil, let record, record.isEmpty { return completion(.success(record)) }
            frozenGroups.remove(id)
            completion(.failure(error ?? (record == nil ? .groupIDNotFound : .nonEmptyGroup)))
        }
    }

    /// Applies a last command, if there is one, and lets members join again.
    public func unfreeze(
        _ id: ByteSlice,
        applying command: ShareGroupCommand? = nil,
        completion: @escaping (CoordinatorError?) -> Void
    ) {
        let finish = { [self] (error: CoordinatorError?) in
            frozenGroups.remove(id)
            completion(error)
        }
        if let command { propose(command, completion: finish) } else { finish(nil) }
    }

    func tick() {
        let now = log.time
        guard now >= nextSessionCheck, let state = log.state else { return }
        nextSessionCheck = now + CoordinatorServiceLimits.shareSessionCheckMilliseconds
        // Every heartbeat interval is below the default timeout, so it suits any group after a failover.
        let removals = coordinator.expireSessions(
            state: state,
            timing: { _ in ShareGroupTiming() },
            now: now
        )
        for command in removals { propose(command) { _ in } }
        let latest = now + log.host.groupSettings.offsetsCheckInterval
        nextCleanup = min(nextCleanup, latest)
        guard now >= nextCleanup else { return }
        nextCleanup = latest
        guard groupIDs.contains(where: { group($0)?.isEmpty == true }) else { return }
        let waiter = log.host.waiter { [self] in if $0.isReadable { forgetDeletedTopics() } }
        log.shard.read(.control, for: waiter)
    }

    /// Removes deleted topics from empty groups, and deletes the groups that have no topic left.
    private func forgetDeletedTopics() {
        guard let image = log.shard.metadata else { return }
        let existing = Set(image.topics.map(\.id.catalogID))
        for id in groupIDs where !frozenGroups.contains(id) {
            guard let record = group(id), record.isEmpty else { continue }
            var command = ShareGroupCommand(.update, group: id)
            command.removedTopics = record.topics.filter { !existing.contains($0.id) }.map(\.name)
            if command.removedTopics.count == record.topics.count {
                propose(.delete(id, stamp: record.stamp)) { _ in }
            } else if !command.removedTopics.isEmpty {
                propose(command) { _ in }
            }
        }
    }

    private func state() throws(CoordinatorError) -> CoordinatorState {
        guard log.servingTerm == term, let state = log.state else { throw .notCoordinator }
        return state
    }

    private func propose(
        _ command: ShareGroupCommand,
        completion: @escaping (CoordinatorError?) -> Void
    ) {
        guard log.servingTerm == term else { return completion(.notCoordinator) }
        guard budget.admit(.shareGroup(command.group), growth: log.state?.growth(by: command) ?? 0)
        else { return completion(.policyViolation) }
        let waiter = log.host.waiter { result in
            guard case .streams(.coordinated) = result else {
                return completion(.coordinatorNotAvailable)
            }
            completion(nil)
        }
        log.shard.propose(.coordinateShareGroup, body: command.bytes, to: log.group, for: waiter)
    }
}
