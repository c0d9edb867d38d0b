internal import MartletCacheStore
internal import MartletController
internal import MartletEnvironment
internal import MartletGroups
internal import MartletModel
internal import MartletNodeRuntime
internal import MartletOperations
internal import Synchronization

/// Starts a `MoveDriver` for each tenant that has a move and whose memory partition belongs to this node.
///
/// While no node holds the cache, the leader of the control group drives all moves.
final class Mover: Sendable {
    private struct State {
        var due = Instant.zero
        var isStopped = false
        var survey: Task<Void, Never>?
        var drivers: [TenantID: Task<Void, Never>] = [:]

        /// The stored layout by which each tenant's rules on this node were last set.
        var revisions: [TenantID: Int64] = [:]

        /// The highest layouts that this node's partitions have demanded since the last survey.
        var floors: [TenantID: UInt64] = [:]
    }

    private static let surveyNanoseconds: UInt64 = 1_000_000_000

    private let state = Mutex(State())

    func note(_ layout: RuleLayout, of tenant: TenantID) {
        state.withLock { state in
            state.revisions[tenant] = layout.revision == 0 ? nil : layout.revision
            if layout.move != nil, state.drivers[tenant] == nil { state.due = .zero }
        }
    }

    func hasApplied(_ layout: RuleLayout, of tenant: TenantID) -> Bool {
        state.withLock { $0.revisions[tenant] == layout.revision }
    }

    func noteFloor(_ floor: UInt64, of tenant: TenantID) {
        guard floor > 0 else { return }
        state.withLock { $0.floors[tenant] = max(floor, $0.floors[tenant] ?? 0) }
    }

    /// Runs on the home shard.
    func tick(on front: CacheFront, at now: Instant) {
        let (node, shard, post) = (front.node, front.context.shard, front.router.poster)
        guard state.withLock({ now >= $0.due && $0.survey == nil }), let image = shard.metadata,
            let views = node.views
        else { return }
        let own = image.tenancy.tenants.filter { tenant in
            image.keyspace(named: tenant.qualify(SystemKeyspaceName.cache.rawValue)) != nil
                && (image.cache.owner(of: tenant.id)?.node ?? shard.leader(of: .control)?.node)
                    == shard.node
        }.map(\.id)
        state.withLock { state in
            state.due = now + Self.surveyNanoseconds
            for (tenant, driver) in state.drivers.sorted(by: { $0.key < $1.key })
            where !own.contains(tenant) {
                driver.cancel()
            }
            let floors = exchange(&state.floors, with: [:]).sorted { $0.key < $1.key }
            guard !state.isStopped, !own.isEmpty || !floors.isEmpty else { return }
            state.survey = Runtime.task { [self] in
                for tenant in own where await views.loaded(of: tenant)?.view.layout.move != nil {
                    drive(tenant) {
                        await MoveDriver(of: tenant, on: node, views, post: post).run()
                    }
                }
                for (tenant, floor) in floors {
                    try? await Self.reach(floor, of: tenant, in: views)
                }
                self.state.withLock { $0.survey = nil }
            }
        }
    }

    func stop() async {
        let tasks = state.withLock { state in
            state.isStopped = true
            return state.drivers.valuesByKey + [state.survey].compactMap { $0 }
        }
        for task in tasks { task.cancel() }
        for task in tasks { await task.value }
    }

    private func drive(_ tenant: TenantID, _ body: @escaping @Sendable () async -> Void) {
        state.withLock { state in
            guard !state.isStopped, state.drivers[tenant] == nil else { return }
            state.drivers[tenant] = Runtime.task { [self] in
                await body()
                self.state.withLock { ($0.drivers[tenant], $0.due) = (nil, .zero) }
            }
        }
    }

    /// Raises the layout for partitions that were restored from elsewhere, or whose rules were.
    private static func reach(
        _ floor: UInt64,
        of tenant: TenantID,
        in views: ViewCache<PrefixView>
    ) async throws {
        // A seal demands the next layout.
        func isShort(_ layout: RuleLayout) -> Bool {
            floor > layout.number + (layout.move == nil ? 0 : 1)
        }
        // A write would create the keyspace of the rules, and so be in the way of their restore.
        guard let view = await views.loaded(of: tenant)?.view, !view.rules.isEmpty,
            isShort(view.layout)
        else { return }
        let current = try await views.current(as: .maintenance(in: tenant), from: "").view
        var layout = current.layout
        guard !current.rules.isEmpty, isShort(layout) else { return }
        layout.number += (floor - layout.number + 2) / 2 * 2
        try await layout.store(of: tenant, in: views.keyspace)
    }
}
