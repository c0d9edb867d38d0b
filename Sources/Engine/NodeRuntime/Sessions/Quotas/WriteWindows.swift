public import MartletController
internal import MartletModel

/// Limits the etcd writes that each tenant has in progress through one shard's connections (docs/design/budgets.md).
///
/// Writes share the queues of mailboxes, peer links and journals, on whichever node their leader is, so one
/// tenant's backlog there delays everyone. A full window rejects nothing: the tenant's input waits in its
/// sockets. Like a congestion window, it is a multiple of the throughput times the lowest recent latency,
/// and so grows for slow disks and distant replicas.
public final class WriteWindows {
    /// A write in progress.
    public struct Ticket: Sendable {
        fileprivate let tenant: TenantID
        fileprivate let tick: UInt32
    }

    /// The smallest window while other tenants use the shard; it still fills a batch.
    static let contestedWritesMin = 256

    /// The smallest window otherwise, which protects the clients of other shards and nodes.
    static let writesMin = 1_024

    /// With group commit a write can wait for two syncs, so a lower factor could not grow a window.
    private static let gain = 3.0

    /// The lowest latency is remembered for one to two periods of this many ticks.
    private static let periodTicks: UInt32 = 200

    private struct Window {
        /// The unfinished writes of this tick and of the previous one.
        ///
        /// Older ones do not count, so that a keyspace without a leader cannot stop its tenant's input.
        var pending = (current: 0, previous: 0)
        var completedCount = 0
        var fastest = (current: UInt64.max, previous: UInt64.max)
        var estimate = 0

        /// The size at which input was held; zero if none is.
        var heldAt = 0

        var count: Int { pending.current + pending.previous }

        /// Returns whether held input may continue.
        mutating func end(age: UInt32, latency: UInt64?) -> Bool {
            if age == 0 { pending.current -= 1 } else if age == 1 { pending.previous -= 1 }
            if let latency, latency > 0 {
                completedCount += 1
                fastest.current = min(fastest.current, latency)
            }
            guard count < heldAt else { return false }
            heldAt = 0
            return true
        }

        mutating func tick(after nanoseconds: UInt64) {
            let rate = Double(completedCount) / Double(max(1, nanoseconds))
            let needed = WriteWindows.gain * rate * Double(min(fastest.current, fastest.previous))
            estimate = max(Int(min(needed, Double(Int32.max))), estimate * 7 / 8)
            pending = (0, pending.current)
            (completedCount, heldAt) = (0, 0)
        }
    }

    /// Called when a tenant for which ``holdsInput(of:isContested:)`` returned true should ask again.
    public var onOpen: (TenantID) -> Void = { _ in }

    private var windows: [TenantID: Window] = [:]
    private var tickCount: UInt32 = 0
    private var tickedAt = Instant.zero

    public init() {}

    public func begin(for tenant: TenantID) -> Ticket {
        windows[tenant, default: Window()].pending.current += 1
        return Ticket(tenant: tenant, tick: tickCount)
    }

    /// Ends a write; `latency` is in nanoseconds, and nil if it failed.
    public func end(_ ticket: Ticket, latency: UInt64?) {
        let age = tickCount &- ticket.tick
        if windows[ticket.tenant, default: Window()].end(age: age, latency: latency) {
            onOpen(ticket.tenant)
        }
    }

    /// Whether the tenant's window is full; if so, ``onOpen`` follows by the next tick.
    public func holdsInput(of tenant: TenantID, isContested: Bool) -> Bool {
        guard let window = windows[tenant] else { return false }
        let size = max(window.estimate, isContested ? Self.contestedWritesMin : Self.writesMin)
        guard window.count >= size else { return false }
        windows[tenant]?.heldAt = size
        return true
    }

    func tick(at now: Instant) {
        let elapsed = now.number - min(now, tickedAt).number
        tickedAt = now
        tickCount &+= 1
        let held = windows.compactMap { $0.value.heldAt > 0 ? $0.key : nil }
        windows = windows.compactMapValues { old -> Window? in
            var window = old
            window.tick(after: elapsed)
            guard tickCount.isMultiple(of: Self.periodTicks) else { return window }
            window.fastest = (.max, old.fastest.current)
            return window.count == 0 && old.fastest.current == .max ? nil : window
        }
        for tenant in held.sorted() { onOpen(tenant) }
    }
}
