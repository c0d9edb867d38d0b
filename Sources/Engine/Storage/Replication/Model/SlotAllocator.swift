/// Issues the slots of a replica table: a serial number in the high bits, and an array position below.
///
/// Positions are reused, so the table's size follows the open replicas. Slots are not, so a late completion
/// for a closed replica cannot reach another.
struct SlotAllocator {
    /// Far more positions than a cluster can have groups, which leaves 2^39 serial numbers.
    private static let positionsMax = 1 << 24

    private var serial = 0
    private var positionCount = 0
    private var freePositions: [Int] = []

    static func position(of slot: Int) -> Int { slot & (positionsMax - 1) }

    var next: Int { serial * Self.positionsMax + (freePositions.last ?? positionCount) }

    mutating func takeNext() {
        serial += 1
        if freePositions.popLast() == nil { positionCount += 1 }
        precondition(positionCount < Self.positionsMax, "a shard has too many replicas")
    }

    mutating func release(_ slot: Int) { freePositions.append(Self.position(of: slot)) }
}
