internal import MartletController
internal import MartletEnvironment
internal import MartletFormats
internal import MartletGroups
internal import MartletModel
internal import MartletNodeRuntime
internal import Synchronization

/// A node's counts in its latest `TrafficInterval.keptCount` intervals, to which every shard adds its part.
///
/// Intervals are numbered by the monotonic clock. A tenant takes memory only in those in which it was active.
final class TrafficHistory: Sendable {
    struct Counts {
        var node = TrafficInterval()
        var tenants: [TenantID: TrafficInterval] = [:]
    }

    static let intervalNanoseconds = UInt64(TrafficInterval.milliseconds) * 1_000_000

    /// The time that the shards have to add an interval after its end.
    private static let graceNanoseconds: UInt64 = 500_000_000

    private let recorded = Mutex<[UInt64: Counts]>([:])

    /// Adds the same counts to each of the intervals, of which there are several after a stall.
    func add(_ counts: Counts, to numbers: Range<UInt64>) {
        let kept = Self.kept(before: numbers.upperBound)
        recorded.withLock { recorded in
            for number in recorded.keys.filter({ $0 < kept.lowerBound }) { recorded[number] = nil }
            for number in numbers.clamped(to: kept) {
                var sum = recorded.removeValue(forKey: number) ?? Counts()
                sum.node.add(counts.node)
                for (tenant, own) in counts.tenants {
                    sum.tenants[tenant, default: TrafficInterval()].add(own)
                }
                recorded[number] = sum
            }
        }
    }

    /// The finished intervals of a tenant, or for nil of the whole node, oldest first.
    func intervals(of tenant: TenantID?, at now: Instant) -> [TrafficInterval] {
        let end = (now.number - min(now.number, Self.graceNanoseconds)) / Self.intervalNanoseconds
        let all = recorded.withLock { $0 }
        return Self.kept(before: end).compactMap { all[$0] }.map { counts in
            guard let tenant else { return counts.node }
            return counts.tenants[tenant] ?? TrafficInterval()
        }
    }

    private static func kept(before end: UInt64) -> Range<UInt64> {
        end - min(end, UInt64(TrafficInterval.keptCount))..<end
    }
}

/// Adds one shard's traffic to the node's history after each interval, from the counters of the quotas.
struct TrafficSampler {
    private let context: FrontContext
    private let history: TrafficHistory

    /// Nil except on the home shard.
    private let cpuMicroseconds: (@Sendable () -> UInt64)?

    /// The interval in progress, and the counters at its start.
    private var number: UInt64
    private var usage: [TenantID: TenantUsage] = [:]
    private var cpu: UInt64

    init(_ context: FrontContext, _ sources: ReportSources) {
        self.context = context
        history = sources.history
        cpuMicroseconds = context.shard.id == .home ? sources.cpuMicroseconds : nil
        number = context.clock.now.number / TrafficHistory.intervalNanoseconds
        cpu = sources.cpuMicroseconds()
    }

    mutating func advance(to now: Instant) {
        let current = now.number / TrafficHistory.intervalNanoseconds
        guard current > number else { return }
        let count = current - number
        func share(_ old: UInt64, _ new: UInt64) -> UInt64 { (new - min(old, new)) / count }

        var counts = TrafficHistory.Counts()
        let totals = context.quotas.totalUsage
        for (tenant, new) in totals where new != usage[tenant] {
            let old = usage[tenant] ?? TenantUsage()
            var own = TrafficInterval()
            own.requests = share(old.requests, new.requests)
            own.bytesIn = share(old.writtenBytes, new.writtenBytes)
            own.bytesOut = share(old.readBytes, new.readBytes)
            own.throttled = share(old.throttledRequests, new.throttledRequests)
            counts.tenants[tenant] = own
            counts.node.add(own)
        }
        if let used = cpuMicroseconds?() { (counts.node.cpuUs, cpu) = (share(cpu, used), used) }
        history.add(counts, to: number..<current)
        (number, usage) = (current, totals)
    }
}
