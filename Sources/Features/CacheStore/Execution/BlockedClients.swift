public import MartletController
public import MartletModel
internal import Synchronization

/// The blocking commands that wait for the keys of this node, in the order of their arrival.
///
/// A blocking command never waits in its key's home. It runs as if it did not block, and if it finds nothing,
/// its reply is held back until one of its keys is written. The receiving node then tries again, so a client
/// that has left takes nothing. A command enters before each attempt, and therefore misses no write.
///
/// The commands that compete for a key's elements form a *lane*. Only its first is woken, and that one passes
/// the signal on when it leaves, so they are served in order.
public final class BlockedClients: Sendable {
    public typealias Wake = @Sendable () -> Void

    enum Lane: Hashable {
        /// An `XREAD` takes nothing from the others who wait.
        case none
        case pops(ValueType)
        case group(ByteSlice)

        var isGroup: Bool { if case .group = self { true } else { false } }
    }

    private struct Name: Hashable {
        let tenant: TenantID
        let key: CacheKey
    }

    private struct Waiter {
        let names: [Name]

        let lane: Lane
        var isSignaled = false

        /// Set while the reply is held back.
        var wake: Wake?

        /// When the hold ends, or after that when the waiter loses its place; nil during an attempt.
        var until: Instant?
        var isAway: Bool { until != nil && wake == nil }
    }

    private struct State {
        var waiters: [UInt64: Waiter] = [:]
        var queues: [Name: [UInt64]] = [:]
        var now = Instant.zero
        var woken: [Wake] = []

        /// Signals the first command of each lane that `isDue`; one that has timed out may not return.
        mutating func signal(_ name: Name, where isDue: (Lane) -> Bool) {
            var served: Set<Lane> = []
            for id in queues[name] ?? [] {
                guard let waiter = waiters[id], waiter.isSignaled || !waiter.isAway,
                    isDue(waiter.lane), waiter.lane == .none || served.insert(waiter.lane).inserted
                else { continue }
                waiters[id]?.isSignaled = true
                release(id)
            }
        }

        mutating func release(_ id: UInt64) {
            guard let wake = waiters[id]?.wake.take() else { return }
            waiters[id]?.until = now + BlockedClients.returnNanoseconds
            woken.append(wake)
        }

        /// The next in line gets a signal that this waiter may not have used.
        mutating func remove(_ id: UInt64, passesOn: Bool) {
            guard let waiter = waiters.removeValue(forKey: id) else { return }
            for name in waiter.names {
                queues[name]?.removeAll { $0 == id }
                if queues[name]?.isEmpty == true { queues[name] = nil }
                if passesOn, waiter.lane != .none { signal(name) { $0 == waiter.lane } }
            }
        }
    }

    /// How long a command that was woken keeps its place.
    private static let returnNanoseconds: UInt64 = 150_000_000

    private let state = Mutex(State())
    private let waiterCount = Atomic(0)

    var isEmpty: Bool { waiterCount.load(ordering: .sequentiallyConsistent) == 0 }

    /// Precedes each attempt.
    public func enter(_ id: UInt64, for operation: Operation, of tenant: TenantID) {
        change { state in
            let names =
                state.waiters[id]?.names
                ?? operation.awaitedKeys.map { Name(tenant: tenant, key: $0) }
            let waiter = Waiter(names: names, lane: operation.lane)
            guard state.waiters.updateValue(waiter, forKey: id) == nil else { return }
            for name in names { state.queues[name, default: []].append(id) }
        }
    }

    /// Follows an attempt that has found nothing; `wake` is called once, on any thread.
    public func hold(_ id: UInt64, until deadline: Instant, wake: @escaping Wake) {
        change { state in
            guard let waiter = state.waiters[id], waiter.wake == nil else {
                return state.woken.append(wake)
            }
            state.waiters[id]?.wake = wake
            state.waiters[id]?.until = deadline
            if waiter.isSignaled { state.release(id) }
        }
    }

    /// Follows any other attempt; one that has succeeded has signaled its own key.
    public func leave(_ id: UInt64, hasSucceeded: Bool) {
        change { state in
            guard let waiter = state.waiters[id] else { return }
            state.release(id)
            state.remove(id, passesOn: !hasSucceeded || waiter.isSignaled || waiter.names.count > 1)
        }
    }

    public func advance(to now: Instant, releasesAll: Bool = false) {
        change { state in
            state.now = now
            let due = state.waiters.filter { _, waiter in
                releasesAll && waiter.wake != nil || waiter.until.map { $0 <= now } == true
            }
            for (id, waiter) in due.sorted(by: { $0.key < $1.key }) {
                waiter.isAway ? state.remove(id, passesOn: waiter.isSignaled) : state.release(id)
            }
        }
    }

    public func countKeys(of tenant: TenantID) -> (all: Int, ofGroups: Int) {
        state.withLock { state in
            let queues = state.queues.filter { $0.key.tenant == tenant }
            let isGroup = { [waiters = state.waiters] (id: UInt64) in
                waiters[id]?.lane.isGroup == true
            }
            return (queues.count, queues.values.count { $0.contains(where: isGroup) })
        }
    }

    /// The deletion of a key only ends the wait of a group's consumers.
    func noteChange(of key: CacheKey, of tenant: TenantID, exists: Bool) {
        guard !isEmpty else { return }
        change { $0.signal(Name(tenant: tenant, key: key)) { exists || $0.isGroup } }
    }

    func noteFlush(of tenant: TenantID) {
        guard !isEmpty else { return }
        change { state in
            let keys = state.queues.keys.filter { $0.tenant == tenant }.map(\.key)
            for key in keys.sorted(by: { $0.precedes($1) }) {
                state.signal(Name(tenant: tenant, key: key), where: \.isGroup)
            }
        }
    }

    private func change(_ body: (inout State) -> Void) {
        let woken = state.withLock { state in
            body(&state)
            waiterCount.store(state.waiters.count, ordering: .sequentiallyConsistent)
            return exchange(&state.woken, with: [])
        }
        for wake in woken { wake() }
    }
}
