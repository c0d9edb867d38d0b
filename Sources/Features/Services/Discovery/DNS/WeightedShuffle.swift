internal import MartletResilience

/// Items in a new random order at each iteration, which costs nothing for those that it does not reach.
///
/// The order is that of a shuffle of all given items from which repetitions are then removed.
struct WeightedShuffle<Item: Hashable & Sendable>: Sequence, Sendable {
    /// One for each given item; equal items are adjacent, and `run` is their range.
    fileprivate typealias Slot = (item: Item, run: Range<Int>)

    private var slots: [Slot] = []

    /// The number of given items, with repetitions.
    var weight: Int { slots.count }

    init(_ items: [Item]) {
        slots.reserveCapacity(items.count)
        for (item, count) in Dictionary(items.map { ($0, 1) }, uniquingKeysWith: +) {
            let slot: Slot = (item, slots.count..<slots.count + count)
            slots += repeatElement(slot, count: count)
        }
    }

    func makeIterator() -> Iterator { Iterator(slots) }

    struct Iterator: IteratorProtocol {
        private let slots: [Slot]
        private var remaining: Int

        /// The runs of the items so far, in ascending order.
        private var drawn: [Range<Int>] = []

        /// The system's generator makes a system call for each number.
        private var random = RandomSource()

        fileprivate init(_ slots: [Slot]) {
            self.slots = slots
            remaining = slots.count
        }

        mutating func next() -> Item? {
            guard remaining > 0 else { return nil }
            var (slot, position) = (Int.random(in: 0..<remaining, using: &random), 0)
            while position < drawn.count, drawn[position].lowerBound <= slot {
                slot += drawn[position].count
                position += 1
            }
            drawn.insert(slots[slot].run, at: position)
            remaining -= slots[slot].run.count
            return slots[slot].item
        }
    }
}
