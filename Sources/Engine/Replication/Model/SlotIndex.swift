internal import MartletModel

/// Maps group IDs to table slots.
///
/// It is queried several times per request, so it uses binary search instead of hashing.
struct SlotIndex {
    private var ids: [GroupID] = []
    private var slots: [Int] = []

    var count: Int { ids.count }

    subscript(id: GroupID) -> Int? {
        let rank = rank(of: id)
        return rank < ids.count && ids[rank] == id ? slots[rank] : nil
    }

    mutating func insert(_ id: GroupID, at slot: Int) {
        let rank = rank(of: id)
        ids.insert(id, at: rank)
        slots.insert(slot, at: rank)
    }

    mutating func remove(_ id: GroupID) {
        let rank = rank(of: id)
        guard rank < ids.count, ids[rank] == id else { return }
        ids.remove(at: rank)
        slots.remove(at: rank)
    }

    /// The number of groups with a lower ID.
    private func rank(of id: GroupID) -> Int {
        var lower = 0
        var upper = ids.count
        while lower < upper {
            let middle = lower + (upper - lower) / 2
            if ids[middle] < id { lower = middle + 1 } else { upper = middle }
        }
        return lower
    }
}
