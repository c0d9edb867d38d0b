/// Limits the background turns that begin in one tick to what the nodes finish within a tick.
///
/// A client's messages queue behind all elections in progress, on every node and disk that they pass.
struct ElectionRate {
    /// Keeps elections going where a distant peer or a slow disk makes each last for several ticks.
    private static let perTickMin = 16

    /// The background elections that may be in progress beside an election that a client waits for.
    private static let besideClientsMax = 2 * perTickMin

    private var perTick = perTickMin
    private var begunCount = 0
    private var allowedCount = 0

    var allowsTurn: Bool { begunCount < allowedCount }

    mutating func didBeginTurn() { begunCount += 1 }

    /// Additive increase and multiplicative decrease; `electingCount` turns are left from earlier ticks.
    mutating func beginTick(electingCount: Int, hasWaitingClient: Bool) {
        if electingCount > perTick / 4 {
            perTick = max(Self.perTickMin, perTick / 2)
        } else if begunCount == perTick {
            perTick += Self.perTickMin / 2
        }
        begunCount = 0
        allowedCount =
            hasWaitingClient ? min(perTick, Self.besideClientsMax - electingCount) : perTick
    }
}
