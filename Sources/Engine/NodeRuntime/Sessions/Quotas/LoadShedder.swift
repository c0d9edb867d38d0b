internal import MartletController
internal import MartletModel

/// Decides which requests an overloaded shard rejects, sharing what it can serve fairly among tenants.
///
/// A shard is overloaded when its ticks keep running late although its input is paced. It then admits a
/// budget of work per tick, which shrinks while ticks are late and grows again afterwards. Tenants that ask
/// for less than an equal share keep all of it (max-min fairness). Within a tenant's share, bulk requests get
/// only what its interactive ones leave.
///
/// A late shard receives every tenant's requests in bursts, and its budget can shrink for reasons that no
/// tenant causes. A tenant whose average demand is too small to be the cause is therefore exempt.
struct LoadShedder {
    /// A tick that is later than this counts as late.
    static let latenessNanoseconds: UInt64 = 25_000_000

    /// Consecutive late ticks before shedding starts, so that one pause rejects nothing.
    static let lateTicksMin = 4

    /// Ticks without a rejection after which shedding stops.
    static let calmTicksMin = 20

    /// The work per tick that each tenant is always allowed, in requests.
    static let shareMin = 50

    /// The bytes that count as one more request.
    static let bytesPerUnit = 4_096

    /// The time constant of a tenant's average demand.
    private static let averageTicks = 32

    /// One tenant's work in the current tick, in units of one small request.
    final class Load {
        fileprivate var admitted = 0
        fileprivate var admittedBulk = 0
        fileprivate var demand = 0
        fileprivate var interactiveDemand = 0

        /// A decaying sum, which settles at `averageTicks` times a steady demand.
        fileprivate var recentDemand = 0

        /// The interactive demand of the previous tick, which bulk work must leave room for.
        fileprivate var reserved = 0

        /// Counts work that is done regardless of the budget.
        func add(_ units: Int, _ priority: RequestPriority) {
            admitted += units
            if priority == .bulk { admittedBulk += units }
            ask(units, priority)
        }

        fileprivate func ask(_ units: Int, _ priority: RequestPriority) {
            demand += units
            recentDemand += units
            if priority != .bulk { interactiveDemand += units }
        }
    }

    private var loads: [TenantID: Load] = [:]
    private var lateTicks = 0
    private var calmTicks = 0

    /// A quarter of an equal share of the work per tick when shedding started.
    private var modestDemand = 0

    /// The `recentDemand` below which a tenant is not shed.
    private var exemptDemand = 0

    /// The work per tick for all tenants; nil unless the shard is shedding.
    private var budget: Int?

    /// The most work that one tenant may have admitted in this tick.
    private var share = Int.max

    private(set) var rejectionCount: UInt64 = 0

    var isShedding: Bool { budget != nil }

    mutating func load(of tenant: TenantID) -> Load {
        if let load = loads[tenant] { return load }
        let load = Load()
        loads[tenant] = load
        return load
    }

    /// Forgets all tenants; their `Load`s must not be used afterwards.
    mutating func removeLoads() { loads = [:] }

    /// Whether the tenant has used up its share for requests of this priority.
    func isExhausted(_ load: Load, _ priority: RequestPriority) -> Bool {
        guard budget != nil, priority != .control, load.recentDemand >= exemptDemand else {
            return false
        }
        // Bulk work keeps a tenth, so that it slows down but does not stop.
        let bulkShare = max(share - load.reserved, share / 10)
        return load.admitted >= share || priority == .bulk && load.admittedBulk >= bulkShare
    }

    /// Records that work was rejected or postponed.
    mutating func reject(_ units: Int, _ load: Load, _ priority: RequestPriority) {
        load.ask(units, priority)
        calmTicks = 0
        rejectionCount &+= 1
    }

    /// Starts a new tick, which was due `lateness` nanoseconds ago.
    mutating func tick(lateness: UInt64) {
        lateTicks = lateness > Self.latenessNanoseconds ? lateTicks + 1 : 0
        calmTicks += 1
        let admitted = loads.values.reduce(0) { $0 + $1.admitted }
        if let current = budget {
            let next = lateTicks > 0 ? min(current, admitted) * 9 / 10 : current + current / 10
            budget = calmTicks > Self.calmTicksMin ? nil : min(max(next, Self.shareMin), 1 << 40)
        } else if lateTicks >= Self.lateTicksMin, admitted > Self.shareMin {
            budget = admitted * 9 / 10
            calmTicks = 0
            let activeCount = loads.values.count { $0.recentDemand > 0 }
            modestDemand = max(Self.shareMin, admitted / activeCount / 4)
        }
        let busiest = loads.values.reduce(0) { max($0, $1.recentDemand) }
        exemptDemand = min(modestDemand * Self.averageTicks, busiest / 2)
        share = budget.map { Self.fairShare(of: $0, among: loads.values.map(\.demand)) } ?? .max
        for load in loads.values {
            load.recentDemand = load.recentDemand * (Self.averageTicks - 1) / Self.averageTicks
            load.reserved = load.interactiveDemand
            (load.admitted, load.admittedBulk, load.demand, load.interactiveDemand) = (0, 0, 0, 0)
        }
    }

    /// The cap per tenant at which the demands, each cut to it, add up to the budget.
    static func fairShare(of budget: Int, among demands: [Int]) -> Int {
        var (remaining, count) = (budget, demands.count)
        for demand in demands.sorted() where count > 1 && demand * count <= remaining {
            remaining -= demand
            count -= 1
        }
        return max(shareMin, remaining / max(1, count))
    }
}
