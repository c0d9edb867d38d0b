internal import MartletController
internal import MartletEnvironment
public import MartletGroups
internal import MartletModel
public import MartletNodeRuntime

/// A front's side of one administrative request on the home shard.
public protocol OperationRunner {
    var environment: FrontContext { get }
    var trail: AuditTrail { get }

    /// Nil for a protocol without topic operations.
    var topics: (any TopicHost)? { get }

    /// The caller's rights under the current metadata; throws if it has lost its access.
    func authority() throws -> CallAuthority

    /// Returns a waiter whose result reaches `completion` even if the client has gone.
    func waiter(_ completion: @escaping (CompletionResult) -> Void) -> Waiter

    /// Lets the front trace the proposal.
    func didPropose(for waiter: Waiter)

    /// Calls `completion` once every shard has the home shard's current metadata.
    func awaitAllShards(_ completion: @escaping () -> Void)
}

extension OperationRunner {
    public func perform<Operation: AdminOperation>(
        _ operation: Operation,
        completion: @escaping (Result<Operation.Output, OperationError>) -> Void
    ) {
        perform(each: [operation]) {
            try $0.plan(in: $1)
        } completion: {
            completion($0[0])
        }
    }

    /// Plans, limits, commits and audits the items of a request, which succeed or fail independently.
    ///
    /// The caller is authorized in the same turn in which its records are proposed. When `completion`
    /// is called, every shard of this node has applied them, and their audit events are safe.
    public func perform<Item, Output>(
        each items: [Item],
        plan: @escaping (Item, OperationContext) throws -> Plan<Output>,
        completion: @escaping ([Result<Output, OperationError>]) -> Void
    ) {
        let first = self.plan(items, plan)
        let conditions: [CacheCondition?] = first.map { try? $0.get().cacheCondition }
        guard conditions.contains(where: { $0 != nil }) else {
            return perform(items, planned: first, plan, completion: completion)
        }
        let checks = ResultCollector<OperationError?>(count: items.count) { errors in
            // The caller may have lost its rights while the nodes were asked.
            var plans = self.plan(items, plan)
            for (slot, error) in errors.enumerated() {
                if case .failure = first[slot] { plans[slot] = first[slot] }
                if let error { plans[slot] = .failure(error) }
            }
            perform(items, planned: plans, plan, completion: completion)
        }
        let isAdmin = (try? authority()).map { $0.isTenantAdmin || $0.isClusterAdmin } ?? false
        for (slot, condition) in conditions.enumerated() {
            guard let condition else {
                checks.set(nil, at: slot)
                continue
            }
            condition.check(on: environment, isAdmin: isAdmin) { checks.set($0, at: slot) }
        }
    }

    private func perform<Item, Output>(
        _ items: [Item],
        planned first: [Result<Plan<Output>, OperationError>],
        _ plan: @escaping (Item, OperationContext) throws -> Plan<Output>,
        completion: @escaping ([Result<Output, OperationError>]) -> Void
    ) {
        let version = environment.shard.metadataVersion
        guard let topics else { return commit(first, completion) }
        topics.checkImports(endedBy: first.map { try? $0.get().record }) { errors in
            // The check may have waited for another node.
            var plans =
                environment.shard.metadataVersion == version ? first : self.plan(items, plan)
            for (slot, error) in errors.enumerated() {
                if case .failure = first[slot] { plans[slot] = first[slot] }
                if let error { plans[slot] = .failure(OperationError(thrown: error)) }
            }
            commit(plans, completion)
        }
    }

    private func plan<Item, Output>(
        _ items: [Item],
        _ makePlan: (Item, OperationContext) throws -> Plan<Output>
    ) -> [Result<Plan<Output>, OperationError>] {
        let context = Result<OperationContext, any Error> {
            guard let image = environment.shard.metadata else {
                throw OperationError(proposal: .noLeader)
            }
            let caller = try authority()
            let (pipeline, identity) = (environment.pipeline, caller.identity)
            let login = pipeline.status(of: identity, .never)
            if let rejection = pipeline.recheck(identity, login, whileCatchingUp: true) {
                throw OperationError(rejection)
            }
            return OperationContext(image, caller, environment, topics: topics)
        }
        let excess = OperationError(
            .exhausted,
            "a request can name at most \(AdminLimits.itemsMax) resources; split it"
        )
        return items.enumerated().map { slot, item in
            guard slot < AdminLimits.itemsMax else { return .failure(excess) }
            do {
                let plan = try makePlan(item, context.get())
                if let record = plan.record { try context.get().protectSystemTopics(from: record) }
                return .success(plan)
            } catch {
                return .failure(OperationError(thrown: error))
            }
        }
    }

    private func commit<Output>(
        _ plans: [Result<Plan<Output>, OperationError>],
        _ completion: @escaping ([Result<Output, OperationError>]) -> Void
    ) {
        let shard = environment.shard
        let rights = try? authority()
        let shares = rights.flatMap { MetadataShares(of: $0, on: shard) }
        // Pipelined requests must count before they have committed.
        let (queue, caller) = (environment.audit, trail.identity)
        let need = RequestCost.Audit.certain(isClusterAdmin: rights?.isClusterAdmin == true)
        let isThrottled = !environment.pipeline.hasAuditRoom(for: caller, need)
        let eventCount = AuditTrail.eventCount(of: plans.compactMap { try? $0.get() })
        queue.hold(eventCount, for: caller)
        let results = ResultCollector<Result<Output, OperationError>>(count: plans.count) {
            results in
            shares?.release()
            queue.hold(-eventCount, for: caller)
            guard audit(plans, results) else { return completion(results) }
            awaitAllShards { environment.pipeline.awaitAudit { completion(results) } }
        }
        var isProposing = false
        var room = rights.flatMap { rights in
            shard.metadata.map { TrashRoom($0, of: rights.identity.tenant) }
        }
        for (slot, planned) in plans.enumerated() {
            do {
                let plan = try planned.get()
                if isThrottled, plan.record != nil { throw OperationError.throttled }
                let purges = try plan.record.flatMap { try room?.reserve(for: $0, within: shares) }
                guard let record = plan.record, !plan.isDryRun else {
                    results.set(outcome(of: plan, .metadataChanged(.unchanged)), at: slot)
                    continue
                }
                for item in purges ?? [] { shard.controlPlane.propose(TrashPurge(item, .creation)) }
                let pending = waiter { results.set(outcome(of: plan, $0), at: slot) }
                shard.propose(
                    plan.conditions.isEmpty ? record : .withConditions(plan.conditions, record),
                    for: pending
                )
                didPropose(for: pending)
                isProposing = true
            } catch {
                results.set(.failure(OperationError(thrown: error)), at: slot)
            }
        }
        guard isProposing else { return }
        // Creating the coordinators along with the first topic saves its consumers the wait.
        if topics != nil, shard.metadata?.coordinators.isEmpty == true {
            shard.propose(.coordinatorsFounded)
        }
        environment.host.requestTurn()
    }

    private func outcome<Output>(
        of plan: Plan<Output>,
        _ result: CompletionResult
    ) -> Result<Output, OperationError> {
        let image = environment.shard.metadata ?? MetadataImage()
        switch result {
        case .metadataChanged(.refused(let refusal)): return .failure(OperationError(refusal))
        case .metadataChanged(let delta):
            return Result { try plan.output(image, delta) }.mapError { OperationError(thrown: $0) }
        case .refused(let refusal): return .failure(OperationError(proposal: refusal))
        default: return .failure(OperationError(proposal: .timedOut))
        }
    }

    /// Records the denials and the attempted changes, and returns whether a change succeeded.
    private func audit<Output>(
        _ plans: [Result<Plan<Output>, OperationError>],
        _ results: [Result<Output, OperationError>]
    ) -> Bool {
        var items: [AuditEvent.Outcome: [String]] = [:]
        for (planned, result) in zip(plans, results) {
            switch planned {
            case .failure(let error):
                if let resource = error.deniedResource {
                    items[.denied, default: []].append(resource)
                }
            case .success(let plan):
                guard plan.record != nil, !plan.isDryRun else { continue }
                let output = try? result.get()
                let details = output.flatMap { plan.finalDetails?($0) } ?? plan.details
                items[output == nil ? .failed : .succeeded, default: []] += AuditTrail.items(
                    plan.subject,
                    details
                )
            }
        }
        for outcome in [AuditEvent.Outcome.denied, .failed, .succeeded] {
            trail.record(items[outcome] ?? [], outcome, on: environment)
        }
        return items[.succeeded] != nil
    }
}
