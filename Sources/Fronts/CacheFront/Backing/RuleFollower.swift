internal import MartletBytes
internal import MartletCacheStore
internal import MartletController
internal import MartletEnvironment
internal import MartletNodeClient
internal import MartletSystemKeyspaces
internal import Synchronization

/// Applies one tenant's prefix rules to this node, whenever they change or a refresh is asked for.
///
/// Before a prefix changes its mode, its writes are flushed and its keys are dropped, while the tenant's
/// commands wait. A value from one mode therefore never appears in another.
final class RuleFollower: Sendable {
    private struct State {
        var rules: TenantRules?

        /// A read that began before the last suspension must not end it.
        var suspensions = 0
        var task: Task<Void, Never>?
    }

    /// The least time between two reads, and after one that has failed.
    private static let readInterval = Duration.milliseconds(20)
    private static let retryInterval = Duration.milliseconds(100)

    let tenant: TenantID
    private let views: ViewCache<PrefixView>
    private let node: CacheNode
    private let requests: AsyncStream<Void>.Continuation
    private let state = Mutex(State())

    init(_ tenant: TenantID, views: ViewCache<PrefixView>, node: CacheNode) {
        self.tenant = tenant
        self.views = views
        self.node = node
        let (stream, requests) = AsyncStream.makeStream(
            of: Void.self,
            bufferingPolicy: .bufferingNewest(1)
        )
        self.requests = requests
        let task = Runtime.task { await run(stream) }
        state.withLock { $0.task = task }
    }

    var backings: [Backing] { state.withLock { $0.rules?.backings ?? [] } }

    func refresh() { requests.yield() }

    func suspend() {
        state.withLock { state in
            state.suspensions += 1
            node.state.withLock { $0.setRules(nil, of: tenant) }
        }
        refresh()
    }

    func stop() async {
        let task = state.withLock { $0.task.take() }
        task?.cancel()
        await task?.value
    }

    private func run(_ requests: AsyncStream<Void>) async {
        await withDiscardingTaskGroup { tasks in
            tasks.addTask {
                for await _ in await self.views.updates(of: self.tenant) { self.refresh() }
            }
            for await _ in requests {
                let suspensions = state.withLock { $0.suspensions }
                let rules = await read()
                if let rules { await apply(rules, suspensions) } else { refresh() }
                try? await Runtime.sleep(
                    for: rules == nil ? Self.retryInterval : Self.readInterval
                )
                if Task.isCancelled { break }
            }
            tasks.cancelAll()
        }
        for backing in backings { await backing.close() }
    }

    /// Nil also if the tenant may have been in the trash meanwhile, where it seems to have no rules.
    private func read() async -> [PrefixRule]? {
        let local = views.keyspace.node
        guard let before = await local.metadata()?.tenancy, !before.isInTrash(tenant),
            let snapshot = try? await views.current(as: .maintenance(in: tenant), from: "")
        else { return nil }
        let rules = snapshot.view.rules
        guard rules.isEmpty, !backings.isEmpty else { return rules }
        return await local.metadata()?.tenancy.version == before.version ? rules : nil
    }

    private func apply(_ wanted: [PrefixRule], _ suspensions: Int) async {
        let former = state.withLock { $0.rules }
        var latest = former ?? TenantRules()
        if latest.all != wanted {
            node.state.withLock { $0.setRules(nil, of: tenant) }
            let ended = latest.backings.filter { !wanted.contains($0.rule) }
            for backing in ended { await backing.close() }
            let (kept, keptDurable) = (latest.backings, latest.durable.map(\.prefix))
            latest = TenantRules(
                wanted,
                backings: wanted.filter { $0.mode != .durable }.map { rule in
                    kept.first { $0.rule == rule }
                        ?? Backing(rule, of: tenant, on: node, via: views.keyspace.node)
                }
            )
            let added = latest.backings.filter { backing in !kept.contains { $0 === backing } }
            await node.purge((ended + added).map(\.prefix), of: tenant)
            let durable = latest.durable.map(\.prefix).filter { !keptDurable.contains($0) }
            await node.purge(durable.map(\.bytes), database: nil, of: tenant)
        }
        state.withLock { [latest] state in
            state.rules = latest
            guard state.suspensions == suspensions else { return }
            node.state.withLock { $0.setRules(latest, of: tenant) }
        }
    }
}
