public import MartletModel

/// One shard's unfinished calls to other nodes, with their IDs, timers and bounds.
public final class PendingCalls {
    /// Advances a call with a node's event, or with nil when its timer is due.
    ///
    /// It returns when the timer is due next, or nil to end the call. It is never reentered.
    public typealias Step<Event> = (_ id: UInt64, (event: Event, node: NodeID)?) -> Instant?

    private struct Call {
        let eventType: ObjectIdentifier
        let step: Step<Any>
        var dueAt = Instant.zero
    }

    private var calls: [UInt64: Call] = [:]
    private var counts: [ObjectIdentifier: Int] = [:]
    private var lastID: UInt64
    let shard: ShardID

    init(shard: ShardID, boots: UInt64) {
        self.shard = shard
        lastID = boots << 40
    }

    /// The shard that began a call, which is the highest byte of its ID.
    static func origin(of id: UInt64) -> ShardID { ShardID(Int(id >> 56)) }

    /// Returns a number above all that this shard has returned, even before a restart.
    public func makeID() -> UInt64 {
        lastID += 1
        return lastID
    }

    /// Starts a call and runs its first step, unless `limit` calls with such events are pending.
    public func begin<Event>(_ type: Event.Type, limit: Int, step: @escaping Step<Event>) -> UInt64?
    {
        let eventType = ObjectIdentifier(type)
        guard counts[eventType, default: 0] < limit else { return nil }
        counts[eventType, default: 0] += 1
        let id = UInt64(shard.number) << 56 | makeID() & (UInt64.max >> 8)
        calls[id] = Call(eventType: eventType) { id, input in
            step(id, input.flatMap { event, node in (event as? Event).map { ($0, node) } })
        }
        run(id, with: nil)
        return id
    }

    /// Passes an event to a call; it is ignored if the call has ended or expects another type.
    public func deliver<Event>(_ event: Event, from node: NodeID, to id: UInt64) {
        if calls[id]?.eventType == ObjectIdentifier(Event.self) { run(id, with: (event, node)) }
    }

    /// Runs the timers that are due, oldest call first.
    public func advance(to now: Instant) {
        let due = calls.compactMap { $0.value.dueAt <= now ? $0.key : nil }
        for id in due.sorted() { run(id, with: nil) }
    }

    func removeAll() { (calls, counts) = ([:], [:]) }

    private func run(_ id: UInt64, with input: (event: Any, node: NodeID)?) {
        guard var call = calls.removeValue(forKey: id) else { return }
        if let dueAt = call.step(id, input) {
            call.dueAt = dueAt
            calls[id] = call
        } else {
            counts[call.eventType, default: 1] -= 1
        }
    }
}
