public import MartletModel

/// A shard's replicas, and which of them need a step or ticks.
///
/// Iteration is by position, and a new replica takes the position of a closed one if there is any.
/// A replica is *touched* when it needs a step in the next turn, and
/// *awake* until its Raft is quiescent and it has no work. A touch or its machine's deadline wakes it.
public final class ReplicaTable: Sequence {
    private var slots: [Replica?] = []
    private var allocator = SlotAllocator()
    private var index = GroupIndex()
    private var touched: [Replica] = []
    private var stepping: [Replica] = []
    private var awake: [Replica] = []
    private var timers = WakeTimers()

    public var count: Int { index.count }

    /// The largest number of replicas that were open at once.
    public var positionCount: Int { slots.count }

    /// The slot of the next replica to be inserted.
    var nextSlot: Int { allocator.next }

    public var awakeCount: Int { awake.count { !$0.isClosed } }

    public var hasAwake: Bool { !awake.isEmpty }

    /// The positions of the awake replicas, and of those that were closed since the last tick.
    public var awakePositions: [Int] { awake.map(\.position) }

    var hasTouched: Bool { !touched.isEmpty }

    public subscript(id: GroupID) -> Replica? { index[id].flatMap { slots[$0] } }

    /// Nil if the slot's replica was closed.
    public subscript(slot slot: Int) -> Replica? {
        slots[SlotAllocator.position(of: slot)].flatMap { $0.slot == slot ? $0 : nil }
    }

    /// For a pass over `0..<positionCount` that takes several turns; an open replica keeps its position.
    public subscript(position position: Int) -> Replica? { slots[position] }

    public func makeIterator() -> Iterator { Iterator(table: self) }

    public struct Iterator: IteratorProtocol {
        fileprivate let table: ReplicaTable
        fileprivate var slot = 0

        public mutating func next() -> Replica? {
            while slot < table.slots.count {
                defer { slot += 1 }
                if let replica = table.slots[slot] { return replica }
            }
            return nil
        }
    }

    public func touch(_ replica: Replica) {
        if !replica.isAwake {
            replica.isAwake = true
            awake.append(replica)
        }
        guard !replica.isTouched else { return }
        replica.isTouched = true
        touched.append(replica)
    }

    func insert(_ replica: Replica) {
        precondition(index[replica.id] == nil, "group \(replica.id) is already open")
        precondition(replica.slot == nextSlot, "slots are assigned in order")
        allocator.takeNext()
        index[replica.id] = replica.position
        if replica.position == slots.count { slots.append(nil) }
        slots[replica.position] = replica
        touch(replica)
    }

    func remove(_ replica: Replica) {
        precondition(slots[replica.position] === replica, "group \(replica.id) is not open")
        index[replica.id] = nil
        allocator.release(replica.slot)
        slots[replica.position] = nil
        replica.isClosed = true
        timers.cancel(replica.slot)
    }

    /// Calls `step` for each touched replica.
    ///
    /// One that is touched again waits for the next call.
    func drainTouched(_ step: (Replica) -> Void) {
        guard hasTouched else { return }
        swap(&touched, &stepping)
        defer { stepping.removeAll(keepingCapacity: true) }
        for replica in stepping where !replica.isClosed {
            replica.isTouched = false
            step(replica)
        }
    }

    /// Sets the timer of a replica that goes to sleep.
    func scheduleWake(of replica: Replica) {
        guard let deadline = replica.machine.nextDeadline(in: replica) else { return }
        timers.schedule(replica.slot, by: deadline)
    }

    /// Wakes the replicas whose deadline has come, earliest first.
    func touchDue(at now: Instant, countMax: Int) {
        for _ in 0..<countMax {
            guard let slot = timers.popDue(at: now) else { return }
            self[slot: slot].map(touch)
        }
    }

    /// Calls `tick` for each awake replica; those for which it returns false go to sleep.
    func tickAwake(_ tick: (Replica) -> Bool) {
        let batch = awake
        awake.removeAll(keepingCapacity: true)
        for replica in batch where !replica.isClosed {
            if tick(replica) {
                awake.append(replica)
            } else {
                replica.isAwake = false
                scheduleWake(of: replica)
            }
        }
    }
}

/// A component's own state for each replica, found by slot without hashing or casting.
public struct ReplicaStates<State: AnyObject> {
    private var states: [(slot: Int, state: State?)] = []

    public init() {}

    public subscript(replica: Replica) -> State? {
        get {
            let position = replica.position
            guard position < states.count, states[position].slot == replica.slot else { return nil }
            return states[position].state
        }
        set {
            let position = replica.position
            guard newValue != nil || position < states.count else { return }
            while states.count <= position { states.append((0, nil)) }
            // Late work for a closed replica must not replace the state of its successor.
            if states[position].slot <= replica.slot { states[position] = (replica.slot, newValue) }
        }
    }
}

extension Replica {
    fileprivate var position: Int { SlotAllocator.position(of: slot) }
}
