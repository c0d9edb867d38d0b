internal import MartletCacheStore
internal import MartletController
internal import MartletEnvironment
internal import MartletModel
internal import MartletOperations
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

    /// How often the rules are read while they lack the empty prefix, whose fate the metadata decides.
    private static let unsettledInterval = Duration.milliseconds(500)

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
            tasks.addTask {
                while (try? await Runtime.sleep(for: Self.unsettledInterval)) != nil {
                    let rules = self.state.withLock { $0.rules?.all }
                    if rules?.first?.prefix.isEmpty != true { self.refresh() }
                }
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
        await node.closeBacking(of: tenant)
    }

    /// The rules, after storing the `DefaultRule` if it is due; nil asks for another read.
    private func read() async -> TenantRules? {
        guard let before = await views.keyspace.node.metadata()?.tenancy, !before.isInTrash(tenant),
            let snapshot = try? await views.current(as: .maintenance(in: tenant), from: "")
        else { return nil }
        let (rules, layout) = (snapshot.view.rules, snapshot.view.layout)
        guard rules.first?.prefix.isEmpty != true else { return TenantRules(rules, layout: layout) }
        // A tenant that has been in the trash meanwhile only seems to have no rules.
        guard let image = try? await views.keyspace.node.currentMetadata(), image.level != nil,
            image.tenancy.version == before.version, let record = image.tenancy[tenant]
        else { return nil }
        func refusing(_ reason: String) -> TenantRules {
            TenantRules(
                rules,
                layout: layout,
                refusal: CommandError("CLUSTERDOWN not executed: \(reason)")
            )
        }
        switch DefaultRule(among: rules, of: record, in: image) {
        case nil: return nil
        case .due(let rule):
            do {
                try await DefaultRule.store(rule, after: snapshot, of: record, in: views.keyspace)
                return nil
            } catch {
                // Keys under no rule are volatile too, so a mirror's target or a full disk loses nothing.
                guard rule.mode == .durable else { return TenantRules(rules, layout: layout) }
                return refusing("the default prefix cannot be created: \(APIError(error).message)")
            }
        case .withheld(let reason): return refusing(reason)
        case .awaitsUpgrade:
            // A cluster that is upgraded before it has served the cache gets the durable default.
            return TenantRules(rules, refusal: image.cache.epoch == 0 ? .noMembers : nil)
        }
    }

    private func apply(_ wanted: TenantRules, _ suspensions: Int) async {
        let former = state.withLock { $0.rules }
        var latest = former ?? TenantRules()
        let paused = wanted.layout.pausedRules(wanted.all)
        let all = paused ?? wanted.all
        if former == nil || latest.all != all || latest.layout.number != wanted.layout.number
            || latest.refusal != wanted.refusal || paused != nil
        {
            node.state.withLock { $0.setRules(nil, of: tenant) }
            latest = TenantRules(all, layout: wanted.layout, refusal: wanted.refusal)
            await node.adopt(latest, of: tenant, via: views.keyspace.node)
        }
        state.withLock { [latest] state in
            state.rules = latest
            guard state.suspensions == suspensions, paused == nil else { return }
            node.state.withLock { $0.setRules(latest, of: tenant) }
        }
        node.mover.note(wanted.layout, of: tenant)
    }
}
