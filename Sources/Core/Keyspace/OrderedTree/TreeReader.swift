/// Reads a subtree through a pointer, which must not outlive the tree.
///
/// Calling methods on the nodes would retain their arrays at each level, which doubles the time of a
/// read.
struct TreeReader<Key: TreeKey, Value: TreeValue> {
    private typealias Slots = UnsafeBufferPointer<TreeNode<Key, Value>.Slot>

    private let node: UnsafePointer<TreeNode<Key, Value>>

    init(_ node: UnsafePointer<TreeNode<Key, Value>>) { self.node = node }

    /// Reads the node at `index`, for as long as `nodes` stays alive and unchanged.
    init(_ nodes: borrowing [TreeNode<Key, Value>], at index: Int) {
        guard let first = nodes.withUnsafeBufferPointer({ $0.baseAddress }),
            nodes.indices.contains(index)
        else {
            preconditionFailure("there is no such node")
        }
        node = first + index
    }

    private var isLeaf: Bool { node.pointee.children.isEmpty }

    private var slots: Slots { node.pointee.slots.withUnsafeBufferPointer { $0 } }

    private func child(_ index: Int) -> TreeReader { TreeReader(node.pointee.children, at: index) }

    /// Returns the first slot at or above `key`, and whether it matches.
    ///
    /// The shared prefix is compared only on a miss, so a hit usually touches one key's storage.
    func slot(of key: Key) -> (index: Int, isFound: Bool) {
        let (prefix, slots) = (node.pointee.sharedPrefix, slots)
        var (low, high) = Self.range(of: key.fingerprint(after: prefix), in: slots)
        while low < high {
            let middle = (low + high) / 2
            let order = slots[middle].key.order(against: key)
            if order == 0 { return (middle, true) }
            if order < 0 { low = middle + 1 } else { high = middle }
        }
        guard prefix > 0, !slots.isEmpty else { return (low, false) }
        let order = prefixOrder(of: key)
        return (order == 0 ? low : order < 0 ? 0 : slots.count, false)
    }

    /// A key that ends within the prefix may count as equal, since its fingerprint is the lowest.
    private func prefixOrder(of key: Key) -> Int {
        let unusedBits = UInt64.bitWidth - 8 * node.pointee.sharedPrefix
        guard unusedBits >= 0 else {
            return key.prefixOrder(node.pointee.sharedPrefix, against: slots[0].key)
        }
        let (own, shared) = (
            key.fingerprint(after: 0) &>> unusedBits, node.pointee.head &>> unusedBits
        )
        return own == shared ? 0 : own < shared ? -1 : 1
    }

    /// Returns the slots that have `fingerprint`, or its insertion point.
    ///
    /// Branch-free counting, across rows and then within one, loads cache lines in parallel, unlike
    /// a binary search.
    private static func range(of fingerprint: UInt64, in slots: Slots) -> (low: Int, high: Int) {
        var rows = 0
        var first = 0
        while first < slots.count {
            rows &+= slots[first].fingerprint < fingerprint ? 1 : 0
            first &+= KeyspaceLimits.treeSlotsPerRow
        }
        var low = max(0, rows &- 1) &* KeyspaceLimits.treeSlotsPerRow
        let end = min(low &+ KeyspaceLimits.treeSlotsPerRow, slots.count)
        for position in low..<end { low &+= slots[position].fingerprint < fingerprint ? 1 : 0 }
        var high = low
        while high < slots.count, slots[high].fingerprint == fingerprint { high &+= 1 }
        return (low, high)
    }

    /// The child in which `key` is, if it is anywhere.
    func child(for key: Key) -> Int {
        let (index, isFound) = slot(of: key)
        return isFound || index == 0 ? index : index - 1
    }

    func value(of key: Key) -> Value? {
        guard isLeaf else { return child(child(for: key)).value(of: key) }
        let (index, isFound) = slot(of: key)
        return isFound ? slots[index].value : nil
    }

    func last(upTo key: Key) -> (key: Key, value: Value)? {
        guard isLeaf else {
            let index = child(for: key)
            return child(index).last(upTo: key) ?? (index > 0 ? child(index - 1).last : nil)
        }
        let (index, isFound) = slot(of: key)
        return entry(at: isFound ? index : index - 1)
    }

    var first: (key: Key, value: Value)? { isLeaf ? entry(at: 0) : child(0).first }

    var last: (key: Key, value: Value)? {
        isLeaf ? entry(at: slots.count - 1) : child(slots.count - 1).last
    }

    private func entry(at index: Int) -> (key: Key, value: Value)? {
        slots.indices.contains(index) ? slots[index].value.map { (slots[index].key, $0) } : nil
    }

    /// Visits `lower ..< upper` in order; false if `body` stopped the traversal.
    @discardableResult
    func visit(from lower: Key?, to upper: Key?, _ body: (Key, Value) -> Bool) -> Bool {
        guard isLeaf else { return visitChildren(from: lower, to: upper, body) }
        let slots = slots
        let end = upper.map { slot(of: $0).index } ?? slots.count
        for index in stride(from: lower.map { slot(of: $0).index } ?? 0, to: end, by: 1) {
            if let value = slots[index].value, !body(slots[index].key, value) { return false }
        }
        return true
    }

    private func visitChildren(
        from lower: Key?,
        to upper: Key?,
        _ body: (Key, Value) -> Bool
    ) -> Bool {
        let start = lower.map { child(for: $0) } ?? 0
        let end = upper.map { child(for: $0) } ?? slots.count - 1
        return stride(from: start, through: end, by: 1).allSatisfy {
            child($0).visit(from: $0 == start ? lower : nil, to: $0 == end ? upper : nil, body)
        }
    }

    /// Visits the live values with these ranks, which may reach beyond the subtree at both ends.
    func visit(liveRanks ranks: Range<Int>, _ body: (Value) -> Void) {
        let slots = slots
        var rank = 0
        for index in slots.indices {
            guard rank < ranks.upperBound else { return }
            let count =
                isLeaf
                ? Int(node.pointee.liveMask &>> index & 1) : child(index).node.pointee.liveCount
            defer { rank += count }
            guard count > 0, rank + count > ranks.lowerBound else { continue }
            if let value = slots[index].value {
                body(value)
            } else {
                child(index)
                    .visit(liveRanks: ranks.lowerBound - rank..<ranks.upperBound - rank, body)
            }
        }
    }

    func liveCount(below key: Key) -> Int {
        guard isLeaf else {
            let index = child(for: key)
            return (0..<index).reduce(child(index).liveCount(below: key)) {
                $0 + child($1).node.pointee.liveCount
            }
        }
        return (node.pointee.liveMask & ((1 << UInt64(slot(of: key).index)) - 1)).nonzeroBitCount
    }
}

extension TreeNode {
    mutating func slot(of key: Key) -> (index: Int, isFound: Bool) {
        withUnsafePointer(to: &self) { TreeReader($0).slot(of: key) }
    }

    mutating func child(for key: Key) -> Int {
        withUnsafePointer(to: &self) { TreeReader($0).child(for: key) }
    }
}
