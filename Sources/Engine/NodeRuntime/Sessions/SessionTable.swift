/// A front's sessions, indexed by the small numbers that their waiters carry.
///
/// Numbers are reused, so a front must be able to recognize a late result for a closed session, for
/// example by request numbers that keep increasing.
public struct SessionTable<Session> {
    private var slots: [Session?] = []
    private var freeNumbers: [UInt32] = []
    private var ticks = SessionTicks()
    private let capacity: Int

    /// Creates a table that holds at most `capacity` sessions.
    public init(capacity: Int) { self.capacity = capacity }

    public var count: Int { slots.count - freeNumbers.count }

    /// A snapshot of the sessions in the order of their numbers, so they may close during iteration.
    public var sessions: [Session] { slots.compactMap { $0 } }

    /// Includes a session in the next `takeDue`.
    public mutating func requestTick(for number: UInt32) { ticks.request(Int(number)) }

    /// The sessions that get this tick: those that requested it, and a share of the others in turn.
    public mutating func takeDue() -> [Session] {
        ticks.takeDue(of: slots.count).compactMap { slots[$0] }
    }

    /// Adds a session and returns its number, or nil if the table is full.
    public mutating func insert(_ session: Session) -> UInt32? {
        if let number = freeNumbers.popLast() {
            slots[Int(number)] = session
            return number
        }
        guard slots.count < capacity else { return nil }
        slots.append(session)
        return UInt32(slots.count - 1)
    }

    /// Removes a session, which must be in the table.
    public mutating func remove(_ number: UInt32) {
        precondition(self[number] != nil, "session \(number) is not in the table")
        slots[Int(number)] = nil
        freeNumbers.append(number)
    }

    public subscript(number: UInt32) -> Session? {
        Int(number) < slots.count ? slots[Int(number)] : nil
    }
}
