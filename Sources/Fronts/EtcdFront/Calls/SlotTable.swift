/// Identifies an element of a `SlotTable`; it stays invalid after its slot has been reused.
struct SlotID: Hashable, Sendable {
    /// The generation in the upper half and the index in the lower; never zero for a live element.
    let number: UInt64

    init(number: UInt64) { self.number = number }

    fileprivate init(generation: UInt32, index: Int) {
        number = UInt64(generation) << 32 | UInt64(UInt32(truncatingIfNeeded: index))
    }

    fileprivate var index: Int { Int(UInt32(truncatingIfNeeded: number)) }
}

/// Values under IDs that the table assigns.
///
/// Slots are reused, so a grown table does not allocate.
struct SlotTable<Value> {
    private var values = SlotMap<Value>()
    private var freeIndices: [Int] = []
    private var generation: UInt32 = 1

    var count: Int { values.count }

    /// The IDs of all elements in slot order; the table may change while the caller iterates.
    var ids: [SlotID] { values.ids }

    /// The ID that the next `insert` returns.
    var nextID: SlotID {
        SlotID(generation: generation, index: freeIndices.last ?? values.count)
    }

    @discardableResult
    mutating func insert(_ value: consuming Value) -> SlotID {
        let id = nextID
        _ = freeIndices.popLast()
        generation = generation == .max ? 1 : generation + 1
        values.insert(value, for: id)
        return id
    }

    func contains(_ id: SlotID) -> Bool { values.contains(id) }

    /// The element, or nil if it was removed.
    ///
    /// Assigning neither inserts nor removes.
    subscript(id: SlotID) -> Value? {
        @inline(__always) get { values[id] }
        @inline(__always) _modify { yield &values[id] }
    }

    @discardableResult
    mutating func remove(_ id: SlotID) -> Value? {
        guard let value = values.remove(id) else { return nil }
        freeIndices.append(id.index)
        return value
    }

    func firstID(where isMatch: (Value) -> Bool) -> SlotID? { values.firstID(where: isMatch) }
}

/// Values for some IDs of one `SlotTable`, stored by slot: no hashing and a deterministic order.
///
/// A handler keeps its per-call state in one, and removes the state when the call ends.
struct SlotMap<Value> {
    /// The ID of the element in each slot; zero where there is none.
    private var numbers: [UInt64] = []
    private var values: [Value?] = []
    private(set) var count = 0

    var isEmpty: Bool { count == 0 }

    /// The IDs of all elements in slot order; the map may change while the caller iterates.
    var ids: [SlotID] { isEmpty ? [] : numbers.compactMap { $0 == 0 ? nil : SlotID(number: $0) } }

    /// Stores a value, replacing any that the same ID had.
    mutating func insert(_ value: consuming Value, for id: SlotID) {
        let index = id.index
        while numbers.count <= index {
            numbers.append(0)
            values.append(nil)
        }
        precondition(
            numbers[index] == 0 || numbers[index] == id.number,
            "the slot's previous element was never removed"
        )
        if numbers[index] == 0 { count += 1 }
        numbers[index] = id.number
        values[index] = value
    }

    func contains(_ id: SlotID) -> Bool {
        id.index < numbers.count && numbers[id.index] == id.number && id.number != 0
    }

    /// The element, or nil if there is none.
    ///
    /// Assigning neither inserts nor removes.
    subscript(id: SlotID) -> Value? {
        // A `_read` accessor would allocate its coroutine's frame.
        @inline(__always) get { contains(id) ? values[id.index] : nil }
        @inline(__always) _modify {
            if contains(id) {
                yield &values[id.index]
            } else {
                var missing: Value?
                yield &missing
            }
        }
    }

    /// Most maps have nothing for most calls, so that case is inlined.
    @discardableResult @inline(__always)
    mutating func remove(_ id: SlotID) -> Value? { contains(id) ? removeExisting(id) : nil }

    private mutating func removeExisting(_ id: SlotID) -> Value? {
        numbers[id.index] = 0
        count -= 1
        return values[id.index].take()
    }

    func firstID(where isMatch: (Value) -> Bool) -> SlotID? {
        values.firstIndex { $0.map(isMatch) == true }.map { SlotID(number: numbers[$0]) }
    }
}
