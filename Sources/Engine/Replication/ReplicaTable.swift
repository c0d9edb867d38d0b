public import MartletModel

/// A shard's replicas, and which of them need a step or ticks.
///
/// Iteration is in the order of opening. A replica is *touched* when it needs a step in the next turn, and
/// *awake* until its Raft is quiescent and nothing waits for time to pass. Touching a replica wakes it.
public final class ReplicaTable: Sequence {
    private var slots: [Replica?] = []
    private var index = SlotIndex()
    private var touched: [Replica] = []
    private var stepping: [Replica] = []
    private var awake: [Replica] = []

    public var count: Int { index.count }

    /// One more than the highest slot that was ever used.
    public var slotCount: Int { slots.count }

    public var awakeCount: Int { awake.count { !$0.isClosed } }

    public var hasAwake: Bool { !awake.isEmpty }

    var hasTouched: Bool { !touched.isEmpty }

    public subscript(id: GroupID) -> Replica? { index[id].flatMap { slots[$0] } }

    /// Nil if the slot's replica was closed.
    public subscript(slot slot: Int) -> Replica? { slots[slot] }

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
        precondition(replica.slot == slots.count, "slots are assigned in order")
        index.insert(replica.id, at: replica.slot)
        slots.append(replica)
        touch(replica)
    }

    func remove(_ replica: Replica) {
        precondition(slots[replica.slot] === replica, "group \(replica.id) is not open")
        index.remove(replica.id)
        slots[replica.slot] = nil
        replica.isClosed = true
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

    /// Calls `tick` for each awake replica; those for which it returns false go to sleep.
    func tickAwake(_ tick: (Replica) -> Bool) {
        let batch = awake
        awake.removeAll(keepingCapacity: true)
        for replica in batch where !replica.isClosed {
            if tick(replica) { awake.append(replica) } else { replica.isAwake = false }
        }
    }
}

/// A component's own state for each replica, found by slot without hashing or casting.
public struct ReplicaStates<State: AnyObject> {
    private var states: [State?] = []

    public init() {}

    public subscript(replica: Replica) -> State? {
        get { replica.slot < states.count ? states[replica.slot] : nil }
        set {
            guard newValue != nil || replica.slot < states.count else { return }
            while states.count <= replica.slot { states.append(nil) }
            states[replica.slot] = newValue
        }
    }
}
