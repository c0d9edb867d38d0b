internal import DequeModule
internal import HeapModule
internal import MartletController
internal import NIOCore

/// The connections whose input waits, in the order that gives each tenant an equal share of a loop's time.
///
/// This is start-time fair queueing: the tenant that has used the least time goes next, and an idle tenant
/// saves none up. A tenant therefore gains nothing from more connections.
final class InputQueue {
    /// The waiting connections of one tenant, or of all clients whose tenant is unknown.
    private final class Lane {
        let tenant: TenantID?
        var light: Deque<PacedInputHandler> = []
        var heavy: Deque<PacedInputHandler> = []

        /// The virtual time at which the lane's last turn ended.
        var finish = TimeAmount.zero

        /// The time spent on light connections since a heavy one had a turn.
        var lightTime = TimeAmount.zero
        var hasTurn = false

        init(_ tenant: TenantID?) { self.tenant = tenant }

        var isEmpty: Bool { light.isEmpty && heavy.isEmpty }
    }

    private struct Turn: Comparable {
        let start: TimeAmount
        let number: UInt64
        let lane: Lane

        static func == (left: Turn, right: Turn) -> Bool { left.number == right.number }

        static func < (left: Turn, right: Turn) -> Bool {
            (left.start, left.number) < (right.start, right.number)
        }
    }

    private var lanes: [TenantID?: Lane] = [:]
    private var turns = Heap<Turn>()
    private var turnCount: UInt64 = 0
    private var virtualTime = TimeAmount.zero

    /// Whether any input waits, other than that of held tenants.
    var hasTurns: Bool { !turns.isEmpty }

    func hasInput(of tenant: TenantID?) -> Bool { lanes[tenant]?.isEmpty == false }

    func append(_ connection: PacedInputHandler, isLight: Bool) {
        let tenant = connection.tenant()
        let lane = lanes[tenant] ?? Lane(tenant)
        lanes[tenant] = lane
        if isLight { lane.light.append(connection) } else { lane.heavy.append(connection) }
        addTurn(for: lane)
    }

    /// Gives a tenant that was held its turns again.
    func resume(_ tenant: TenantID) {
        if let lane = lanes[tenant] { addTurn(for: lane) }
    }

    /// Runs the next turn; `serve` returns the time that it took, and may append connections.
    ///
    /// The heavy connections of a tenant that `isHeld` wait for ``resume(_:)``, or until its light ones have
    /// used a round: those are never held, and could keep the window full for good.
    func runTurn(isHeld: (TenantID?) -> Bool, serve: (PacedInputHandler) -> TimeAmount) {
        guard let turn = turns.popMin() else { return }
        let lane = turn.lane
        virtualTime = turn.start
        let isHeavyDue = lane.lightTime >= InputPacer.roundTime
        let isHeavy =
            !lane.heavy.isEmpty && (isHeavyDue || lane.light.isEmpty && !isHeld(lane.tenant))
        let connection = isHeavy ? lane.heavy.popFirst() : lane.light.popFirst()
        let time = connection.map(serve)
        lane.hasTurn = false
        if let time {
            lane.finish = turn.start + time
            lane.lightTime = isHeavy ? .zero : lane.lightTime + time
            addTurn(for: lane)
        }
        if turns.isEmpty { lanes = lanes.filter { !$0.value.isEmpty } }
    }

    private func addTurn(for lane: Lane) {
        guard !lane.hasTurn, !lane.isEmpty else { return }
        lane.hasTurn = true
        turnCount += 1
        turns.insert(Turn(start: max(virtualTime, lane.finish), number: turnCount, lane: lane))
    }
}
