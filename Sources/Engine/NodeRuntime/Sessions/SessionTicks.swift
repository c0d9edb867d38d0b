/// Chooses the sessions that get a tick, so that idle connections cost little.
///
/// A session that requests the next tick gets it. The others only have timeouts to check, and take turns.
struct SessionTicks {
    /// The most ticks between two turns of a session: a second by default.
    static let periodTicks = 20

    /// Up to this many sessions all get every tick.
    static let turnsPerTickMin = 256

    private var requested: [Int] = []
    private var isRequested: [Bool] = []
    private var nextTurn = 0

    mutating func request(_ number: Int) {
        while isRequested.count <= number { isRequested.append(false) }
        guard !isRequested[number] else { return }
        isRequested[number] = true
        requested.append(number)
    }

    /// Returns the numbers in `0..<count` that get this tick, in ascending order.
    mutating func takeDue(of count: Int) -> [Int] {
        let end = min(count, nextTurn + max(Self.turnsPerTickMin, count / Self.periodTicks + 1))
        for number in nextTurn..<end { request(number) }
        nextTurn = end == count ? 0 : end
        for number in requested { isRequested[number] = false }
        defer { requested.removeAll(keepingCapacity: true) }
        return requested.sorted()
    }
}
