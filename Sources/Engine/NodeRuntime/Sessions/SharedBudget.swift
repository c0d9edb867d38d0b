public import MartletController
public import MartletGroups
internal import Synchronization

/// A limit on bytes or objects, with a share for each tenant and a reserve for admins.
///
/// Any thread may use it, and no method takes a lock. An amount must be released under the holder that
/// took it. The budget only counts: its users decide what to reject, delay or evict.
public final class SharedBudget: Sendable {
    /// What each tenant holds; tenants whose IDs differ by a multiple of `count` have one share.
    private final class TenantCounters: @unchecked Sendable {
        static let count = 16_384
        let values = UnsafeMutablePointer<Atomic<Int>>.allocate(capacity: TenantCounters.count)

        init() { for index in 0..<Self.count { (values + index).initialize(to: Atomic(0)) } }

        deinit { values.deallocate() }
    }

    private enum Source {
        case fixed
        case pool(MemoryPool, bytesMin: Int)
        case part(of: SharedBudget)
    }

    /// The pool hears only of whole steps of 64 KiB, so that small changes write no further shared memory.
    private static let poolStepMask = ~0xFFFF

    /// The limit while nothing else needs the memory.
    public let limitMax: Int
    private let source: Source
    private let total = Atomic(0)
    private let admins = Atomic(0)
    private let unauthenticated = Atomic(0)
    private let tenants = AtomicLazyReference<TenantCounters>()

    /// With a pool, the budget counts bytes against it, and its limit falls as other uses fill that.
    public init(limit: Int, in pool: MemoryPool? = nil, atLeast bytesMin: Int = 0) {
        precondition(limit >= 0, "a budget cannot be negative")
        limitMax = limit
        source = pool.map { .pool($0, bytesMin: max(bytesMin, MemoryPool.useBytesMin)) } ?? .fixed
    }

    /// A budget for bytes that `whole` counts too, which shrinks in proportion to it.
    public init(limit: Int, partOf whole: SharedBudget) {
        limitMax = limit
        source = .part(of: whole)
    }

    public var limit: Int {
        switch source {
        case .fixed: limitMax
        case .pool(let pool, let bytesMin):
            pool.limit(upTo: limitMax, atLeast: bytesMin, held: used)
        case .part(let whole): limitMax * whole.limit / max(1, whole.limitMax)
        }
    }

    public var used: Int { total.load(ordering: .relaxed) }

    public func held(by holder: BudgetHolder) -> Int {
        withCounter(of: holder) { $0.load(ordering: .relaxed) }
    }

    /// The amount that the holder may still take, which is negative if it holds too much.
    public func available(to holder: BudgetHolder) -> Int {
        holder.available(limit: limit, used: used, held: held(by: holder))
    }

    /// Takes `amount` regardless of the limit, or releases it if it is negative.
    public func add(_ amount: Int, for holder: BudgetHolder) {
        guard amount != 0 else { return }
        let held = withCounter(of: holder) { $0.add(amount, ordering: .relaxed).newValue }
        precondition(held >= 0, "more was released than was taken")
        let sum = holder == .soleTenant ? held : total.add(amount, ordering: .relaxed).newValue
        let steps = (sum & Self.poolStepMask) - ((sum - amount) & Self.poolStepMask)
        if steps != 0, case .pool(let pool, _) = source { pool.add(steps) }
    }

    /// Takes `amount` unless the holder's share is already used up, so one reservation may overshoot it.
    public func reserve(_ amount: Int = 1, for holder: BudgetHolder) -> Bool {
        guard available(to: holder) > 0 else { return false }
        add(amount, for: holder)
        return true
    }

    /// Like ``reserve(_:for:)``, for as long as the result is kept.
    public func lease(_ amount: Int = 1, for holder: BudgetHolder) -> BudgetLease? {
        available(to: holder) > 0 ? BudgetLease(amount, of: self, for: holder) : nil
    }

    private func withCounter(of holder: BudgetHolder, _ body: (borrowing Atomic<Int>) -> Int) -> Int
    {
        switch holder {
        case .soleTenant: return body(total)
        case .admin: return body(admins)
        case .unauthenticated: return body(unauthenticated)
        case .tenant(let id):
            let counters = tenants.load() ?? tenants.storeIfNil(TenantCounters())
            return body(counters.values[Int(id.number) % TenantCounters.count])
        }
    }
}

/// An amount that counts against a ``SharedBudget`` until this object is released.
public final class BudgetLease: Sendable {
    public let holder: BudgetHolder
    public let amount: Int
    private let budget: SharedBudget

    /// Takes `amount` regardless of the limit.
    public init(_ amount: Int, of budget: SharedBudget, for holder: BudgetHolder) {
        self.amount = amount
        self.budget = budget
        self.holder = holder
        budget.add(amount, for: holder)
    }

    deinit { budget.add(-amount, for: holder) }
}

/// One shard's account with a ``SharedBudget`` of bytes.
///
/// Consecutive small changes of one holder stay local, so ordinary requests write no shared memory. A shard
/// sees its own usage exactly, and each other shard's to within ``publishStepBytes``.
public struct BudgetAccount {
    /// The change in local usage at which it is published.
    public static let publishStepBytes = 64 << 10

    private let budget: SharedBudget
    private var unpublished = (holder: BudgetHolder.soleTenant, bytes: 0)

    /// The bytes that this shard holds.
    public private(set) var localBytes = 0

    public init(_ budget: SharedBudget) { self.budget = budget }

    public var limitBytes: Int { budget.limit }

    /// The bytes that the whole node holds.
    public var usedBytes: Int { budget.used + unpublished.bytes }

    public var isExceeded: Bool { usedBytes > limitBytes }

    /// The bytes that the holder has on the whole node.
    public func held(by holder: BudgetHolder) -> Int {
        budget.held(by: holder) + (unpublished.holder == holder ? unpublished.bytes : 0)
    }

    /// The bytes that the holder may still take, which is negative if it holds too much.
    public func available(to holder: BudgetHolder) -> Int {
        holder.available(limit: limitBytes, used: usedBytes, held: held(by: holder))
    }

    /// Whether ``available(to:)`` is positive; it skips the holder's counter while half the budget is free.
    public func hasRoom(for holder: BudgetHolder) -> Bool {
        usedBytes < limitBytes / 2 || available(to: holder) > 0
    }

    /// Records that this shard holds `byteCount` more bytes for the holder, or fewer if it is negative.
    public mutating func add(_ byteCount: Int, for holder: BudgetHolder) {
        guard byteCount != 0 else { return }
        localBytes += byteCount
        precondition(localBytes >= 0, "more bytes were released than were held")
        if unpublished.holder != holder { publish() }
        unpublished = (holder, unpublished.bytes + byteCount)
        if abs(unpublished.bytes) >= Self.publishStepBytes || localBytes == 0 { publish() }
    }

    private mutating func publish() {
        budget.add(unpublished.bytes, for: unpublished.holder)
        unpublished.bytes = 0
    }
}
