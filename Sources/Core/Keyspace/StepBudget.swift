/// Limits the tree entries that a read visits, including tombstones, to bound its time on the event
/// loop.
struct StepBudget {
    private var left: Int

    /// Whether the read stopped early, leaving its result incomplete.
    private(set) var isExceeded = false

    init(_ steps: Int) { left = steps }

    static var unlimited: StepBudget { StepBudget(.max) }

    /// Checks that `steps` remain without spending them, and otherwise sets `isExceeded`.
    mutating func allows(_ steps: Int) -> Bool {
        if steps > left { isExceeded = true }
        return !isExceeded
    }

    /// Spends one step, or returns false if none remains.
    mutating func spend() -> Bool {
        guard left > 0 else {
            isExceeded = true
            return false
        }
        left -= 1
        return true
    }
}
