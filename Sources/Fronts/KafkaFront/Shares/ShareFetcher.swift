internal import MartletController
internal import MartletGroups
internal import MartletKafkaWire
internal import MartletModel
internal import MartletNodeRuntime
internal import MartletStreams

/// Acquires records for the fetches of one shard's share sessions.
///
/// A fetch first probes its partitions, each on its owning shard, and then divides its budget among those
/// with available records. If there are none, it waits until one of them applies a command.
final class ShareFetcher: RequestHandler {
    typealias Results = [(key: SharePartitionKey, result: Result<ShareDelivery, ShareError>)]

    private final class Operation {
        enum State {
            /// A probe or an acquisition is under way; `isStale` means that a partition has advanced since.
            case busy(isStale: Bool)
            case waiting
        }

        let id: UInt64
        let session: ShareSession
        let budget: ShareBudget
        let completion: (Results) -> Void
        let caller: ShareCaller
        var targets: [ShareTarget] = []
        var results: Results = []
        var state = State.waiting

        /// Whether it must end after its current pass.
        var isExpired = false

        /// Whether it must acquire nothing more, because its session has moved on.
        var isCancelled = false

        init(
            id: UInt64,
            _ budget: ShareBudget,
            in session: ShareSession,
            for caller: ShareCaller,
            completion: @escaping (Results) -> Void
        ) {
            self.id = id
            self.budget = budget
            self.session = session
            self.caller = caller
            self.completion = completion
        }
    }

    private typealias Order = RequestedPartition<(key: SharePartitionKey, budget: ShareBudget)>

    unowned let context: HandlerContext
    private var operationsByID: [UInt64: Operation] = [:]
    private var waiting = WaitingFetches()
    private var lastID: UInt64 = 0

    /// The fetches that wait for something that sends no notification, such as an initialization.
    private var retries: [UInt64] = []

    init(context: HandlerContext) { self.context = context }

    /// Calls `completion` with the partitions that have records or errors; with none, at the call's deadline.
    func fetch(
        _ budget: ShareBudget,
        in session: ShareSession,
        for caller: ShareCaller,
        waitingUpTo nanoseconds: UInt64,
        completion: @escaping (Results) -> Void
    ) {
        lastID += 1
        let operation = Operation(
            id: lastID,
            budget,
            in: session,
            for: caller,
            completion: completion
        )
        let deadline = min(caller.call.context.deadline ?? now, now + nanoseconds)
        operation.isExpired = deadline <= now || context.isShuttingDown
        findTargets(of: operation)
        session.latestFetch = operation.id
        operationsByID[operation.id] = operation
        if !operation.isExpired {
            waiting.insert(
                operation.id,
                connection: caller.call.client.id,
                groups: operation.targets.map(\.partition),
                deadline: deadline
            )
        }
        probe(operation)
    }

    /// Wakes the fetches that wait for partitions, of any shard, that have advanced.
    func wake(_ partitions: [GroupID]) {
        guard !operationsByID.isEmpty else { return }
        let advanced = Set(partitions)
        for id in partitions.flatMap(waiting.fetches(of:)).once { wake(id, only: advanced) }
    }

    func tick() {
        guard !operationsByID.isEmpty || !retries.isEmpty else { return }
        let (overdue, due) = (waiting.takeOverdue(at: now), retries)
        retries = []
        for id in overdue { operationsByID[id]?.isExpired = true }
        for id in (overdue + due).once { wake(id) }
    }

    /// Ends a fetch without acquiring more.
    func cancel(_ id: UInt64) {
        operationsByID[id]?.isCancelled = true
        wake(id)
    }

    func cancelAll() { for id in operationsByID.keys.sorted() { cancel(id) } }

    private func wake(_ id: UInt64, only partitions: Set<GroupID>? = nil) {
        guard let operation = operationsByID[id] else { return }
        switch operation.state {
        case .waiting: probe(operation, only: partitions)
        case .busy: operation.state = .busy(isStale: true)
        }
    }

    private func findTargets(of operation: Operation) {
        let authorizer = authorizer(operation.caller.call)
        operation.targets = []
        for key in operation.session.fetchOrder {
            do throws(ShareError) {
                let target = try ShareTarget(key, authorizer)
                if !target.isBeingReplaced { operation.targets.append(target) }
            } catch {
                operation.results.append((key, .failure(error)))
            }
        }
    }

    private func probe(_ operation: Operation, only partitions: Set<GroupID>? = nil) {
        // After a change of access or during a catch-up, the client's next fetch is admitted afresh.
        let rejection = context.recheck(operation.caller.call) { _ in false }
        guard !operation.isCancelled, rejection == nil else { return finish(operation) }
        operation.state = .busy(isStale: false)
        let targets = operation.targets.filter { partitions?.contains($0.partition) ?? true }
        let (caller, subscriber) = (operation.caller, context.router.shard)
        context.router.scatter(targets) { front, targets, completion in
            for target in targets { front.reader.subscribe(subscriber, to: target.partition) }
            completion(targets.map { front.context.shares.probe($0.partition, for: caller) })
        } completion: { [self] (probes: [ShareProbe]) in
            didProbe(targets, probes, for: operation)
        }
    }

    private func didProbe(
        _ targets: [ShareTarget],
        _ probes: [ShareProbe],
        for operation: Operation
    ) {
        var (ready, mustRetry) = ([(target: ShareTarget, count: Int64)](), false)
        for (target, probe) in zip(targets, probes) {
            switch probe {
            case .available(let count): if count > 0 { ready.append((target, count)) }
            case .pending: mustRetry = true
            case .failed(let error): operation.results.append((target.key, .failure(error)))
            }
        }
        let orders = operation.isCancelled ? [] : orders(for: ready, of: operation)
        guard !orders.isEmpty else {
            return finishPass(operation, mustRetry: mustRetry || !ready.isEmpty)
        }
        operation.session.lockedPartitions.formUnion(orders.compactMap(\.group))
        operation.session.lastServed = orders.first?.fields.key
        let caller = operation.caller
        context.router.scatter(orders) { front, orders, completion in
            let results = ResultCollector(count: orders.count, completion: completion)
            for (slot, order) in orders.enumerated() {
                front.context.shares.acquire(order.fields.budget, in: order.group, for: caller) {
                    results.set($0, at: slot)
                }
            }
        } completion: { [self] (acquisitions: [ShareAcquisition]) in
            for (order, acquisition) in zip(orders, acquisitions) {
                switch acquisition {
                case .delivered(let delivery):
                    operation.results.append((order.fields.key, .success(delivery)))
                case .failed(let error):
                    operation.results.append((order.fields.key, .failure(error)))
                case .skipped: operation.state = .busy(isStale: true)
                case .nothing: break
                }
            }
            finishPass(operation, mustRetry: true)
        }
    }

    /// Divides a fetch's budget; the result is empty while the node has no memory for responses.
    private func orders(
        for ready: [(target: ShareTarget, count: Int64)],
        of operation: Operation
    ) -> [Order] {
        guard !ready.isEmpty,
            case let allowance = context.buffers.recordAllowance(of: operation.caller.call),
            allowance > 0
        else { return [] }
        var (shares, remaining) = (
            [(target: ShareTarget, count: Int64)](), operation.budget.recordsMax
        )
        for (target, count) in ready.prefix(Limits.sharePartitionsPerFetchMax) where remaining > 0 {
            shares.append((target, min(count, remaining)))
            remaining -= count
        }
        let call = operation.caller.call
        let readRate = context.quotas.readRate(of: call.context.identity, client: call.quotaClient)
        let bytesMax = min(
            operation.budget.bytesMax,
            context.metadata.limits.fetchBytes,
            readRate,
            allowance
        )
        return shares.enumerated().map { position, share in
            var budget = operation.budget
            budget.recordsMax = share.count
            budget.bytesMax = bytesMax / shares.count
            budget.takesOversizedBatch = position == 0
            return Order(fields: (share.target.key, budget), group: share.target.partition)
        }
    }

    private func finishPass(_ operation: Operation, mustRetry: Bool) {
        guard operation.results.isEmpty, !operation.isExpired else { return finish(operation) }
        if case .busy(isStale: true) = operation.state { return probe(operation) }
        operation.state = .waiting
        if mustRetry { retries.append(operation.id) }
    }

    private func finish(_ operation: Operation) {
        operationsByID[operation.id] = nil
        waiting.remove(operation.id)
        operation.completion(operation.results)
    }
}
