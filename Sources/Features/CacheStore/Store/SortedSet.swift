internal import MartletModel

/// Members with scores, found by name in a hash table and by rank or score in a tree.
final class SortedSet: ScoredSet {
    /// Ordered by score, which is never NaN, and then by name.
    struct Member: Comparable {
        let name: ByteSlice
        let score: Double

        static func < (left: Member, right: Member) -> Bool {
            left.score == right.score ? left.name < right.name : left.score < right.score
        }
    }

    private static let objectBytes = 64

    let table = EntryTable()

    /// The names share the allocations of the table's entries.
    private var order = RankTree<Member>()
    var undoLog: UndoLog?

    var count: Int { table.count }

    var byteCount: Int { Self.objectBytes + table.byteCount + order.byteCount }

    func score(of name: ByteSlice) -> Double? {
        table.position(of: CacheKey(element: name)).map { table.entries[$0].score }
    }

    func rank(of member: Member) -> Int { order.rank { $0 < member } }

    func rank(after precedes: (Member) -> Bool) -> Int { order.rank(after: precedes) }

    func members(at ranks: Range<Int>) -> [Member] { order[ranks] }

    func set(_ name: ByteSlice, score: Double) {
        precondition(!score.isNaN, "scores must have an order")
        let key = CacheKey(element: name)
        let existing = table.position(of: key)
        if let existing {
            let former = order.remove(at: rank(of: member(at: existing)))
            undoLog?.record(keeping: name.count) { self.set(former.name, score: former.score) }
        }
        let position = existing ?? table.insert(Entry(key, value: .empty))
        table.update(at: position) { $0.score = score }
        let member = member(at: position)
        order.insert(member, at: rank(of: member))
        if existing == nil { undoLog?.record(keeping: name.count) { self.remove(member.name) } }
    }

    func remove(_ name: ByteSlice) {
        guard let position = table.position(of: CacheKey(element: name)) else { return }
        remove(rank: rank(of: member(at: position)))
    }

    func remove(ranks: Range<Int>) {
        for rank in ranks.reversed() { remove(rank: rank) }
    }

    /// Frees up to `limit` members of a set that will not be used again.
    func dismantle(_ limit: Int) {
        // The tree goes first, because it would keep the entries' memory alive.
        guard order.count > 0 else { return table.dismantle(limit) { _ in } }
        for _ in 0..<min(limit, order.count) { order.remove(at: order.count - 1) }
    }

    private func remove(rank: Int) {
        let former = order.remove(at: rank)
        guard let position = table.position(of: CacheKey(element: former.name)) else {
            preconditionFailure("the table has every member of the order")
        }
        table.remove(at: position)
        undoLog?.record(keeping: former.name.count) {
            self.set(former.name, score: former.score)
            self.table.moveLast(to: position)
        }
    }

    private func member(at position: Int) -> Member {
        Member(name: table.entries[position].key, score: table.entries[position].score)
    }
}
