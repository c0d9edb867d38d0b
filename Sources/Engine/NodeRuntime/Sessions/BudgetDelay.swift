internal import Synchronization

/// A budget that makes work wait instead of failing it, so that only a counter shows when it is used up.
///
/// The counters belong to the process, and nothing but the metrics reads them.
public enum BudgetDelay: Int, CaseIterable, Sendable {
    case input, streams, requests, records, validation, jobs, hashing, threads, cache

    private final class Counter: Sendable { let value = Atomic<UInt64>(0) }

    private static let counters = allCases.map { _ in Counter() }

    public var count: UInt64 { Self.counters[rawValue].value.load(ordering: .relaxed) }

    /// Returns `isDelayed`, and counts it if it is true.
    @discardableResult
    public func note(if isDelayed: Bool = true) -> Bool {
        if isDelayed { Self.counters[rawValue].value.wrappingAdd(1, ordering: .relaxed) }
        return isDelayed
    }
}
