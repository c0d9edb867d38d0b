extension TreeNode {
    /// What a `set` did to a node.
    struct Change {
        /// The key's new value.
        var value: Value
        var replaced: Value?

        /// The upper part, if the node had to be split.
        var sibling: TreeNode?
    }

    /// Sets the value that `make` derives from the previous one, in a single search.
    mutating func set(_ key: Key, isRightmost: Bool, _ make: (Value?) -> Value) -> Change {
        guard isLeaf else { return setInChild(key, isRightmost: isRightmost, make) }
        let (index, isFound) = slot(of: key)
        guard isFound else {
            let value = make(nil)
            let sibling = insert(key, value, at: index, isRightmost: isRightmost)
            return Change(value: value, replaced: nil, sibling: sibling)
        }
        let replaced = slots[index].value.take()
        let value = make(replaced)
        // Replace the key too, to release the previous request's buffer.
        slots[index].key = key
        slots[index].value = value
        setLive(value.isLive, at: index)
        return Change(value: value, replaced: replaced, sibling: nil)
    }

    private mutating func setInChild(
        _ key: Key,
        isRightmost: Bool,
        _ make: (Value?) -> Value
    ) -> Change {
        let slot = slot(of: key)
        let index = slot.isFound || slot.index == 0 ? slot.index : slot.index - 1
        if slot.index == 0 && !slot.isFound { lowerFirstKey(to: key.separator) }
        let isLast = isRightmost && index == children.count - 1
        var change = children[index].set(key, isRightmost: isLast, make)
        liveCount += (change.value.isLive ? 1 : 0) - (change.replaced?.isLive ?? false ? 1 : 0)
        guard let added = change.sibling else { return change }
        // Inserting the split-off sibling adds its count back.
        liveCount -= added.liveCount
        change.sibling = insert(child: added, at: index + 1, isLast: isLast)
        return change
    }

    private mutating func lowerFirstKey(to key: Key) {
        slots[0].key = key
        refreshFingerprints()
    }

    private mutating func insert(child: TreeNode, at index: Int, isLast: Bool) -> TreeNode? {
        if count < KeyspaceLimits.treeSlotsMax {
            insert(child: child, at: index)
            return nil
        }
        if isLast { return TreeNode(only: child) }
        var upper = split(at: count / 2)
        if index <= count {
            insert(child: child, at: index)
        } else {
            upper.insert(child: child, at: index - count)
        }
        return upper
    }

    private mutating func insert(
        _ key: Key,
        _ value: Value,
        at index: Int,
        isRightmost: Bool
    ) -> TreeNode? {
        if count < KeyspaceLimits.treeSlotsMax {
            insertSlot(key, value, at: index)
            return nil
        }
        // Ascending insertions leave full leaves rather than half-full ones.
        let isAppending = isRightmost && index == count
        var upper = isAppending ? TreeNode() : split(at: count / 2)
        if index <= count && !isAppending {
            insertSlot(key, value, at: index)
        } else {
            upper.insertSlot(key, value, at: index - count)
        }
        return upper
    }

    mutating func insertSlot(_ key: Key, _ value: Value, at index: Int) {
        precondition(count < KeyspaceLimits.treeSlotsMax, "inserting into a full leaf")
        insertKey(key, value, at: index)
        let below: UInt64 = (1 << UInt64(index)) - 1
        liveMask = (liveMask & below) | ((liveMask & ~below) << 1)
        setLive(value.isLive, at: index)
    }

    private mutating func setLive(_ isLive: Bool, at index: Int) {
        let bit: UInt64 = 1 << UInt64(index)
        if isLive { liveMask |= bit } else { liveMask &= ~bit }
        liveCount = liveMask.nonzeroBitCount
    }

    mutating func insert(child: TreeNode, at index: Int) {
        guard let key = child.slots.first?.key else { return }
        insertKey(key.separator, nil, at: index)
        children.insert(child, at: index)
        liveCount += child.liveCount
    }

    private mutating func insertKey(_ key: Key, _ value: Value?, at index: Int) {
        // The keys between two others have their prefix.
        let isOutermost = index == 0 || index == count
        let fingerprint = key.fingerprint(after: sharedPrefix)
        makeRoom(for: 1)
        slots.insert(Slot(fingerprint: fingerprint, key: key, value: value), at: index)
        guard isOutermost else { return }
        if count == 1 || commonPrefix < sharedPrefix { refreshFingerprints() }
    }

    /// Grows in small steps, because doubling would leave a third of a tree's memory unused.
    mutating func makeRoom(for added: Int) {
        guard count + added > slots.capacity else { return }
        slots.reserveCapacity(min(count + added + count / 8, KeyspaceLimits.treeSlotsMax))
    }

    private var commonPrefix: Int { slots[0].key.sharedPrefix(with: slots[count - 1].key) }

    /// Recomputes the fingerprints after the prefix that the first and last keys share.
    mutating func refreshFingerprints() {
        guard count > 0 else { return }
        (sharedPrefix, head) = (commonPrefix, slots[0].key.fingerprint(after: 0))
        for index in slots.indices {
            slots[index].fingerprint = slots[index].key.fingerprint(after: sharedPrefix)
        }
    }

    init(only child: TreeNode) {
        self.init()
        insert(child: child, at: 0)
    }

    /// A root that was split becomes the first child of a new one.
    mutating func grow(beside sibling: TreeNode) {
        var root = TreeNode(only: self)
        root.insert(child: sibling, at: 1)
        self = root
    }

    /// Moves the slots from `index` on into a new right sibling.
    mutating func split(at index: Int) -> TreeNode {
        var upper = TreeNode()
        (slots, upper.slots) = (Array(slots[..<index]), Array(slots[index...]))
        if isLeaf {
            upper.liveMask = liveMask >> UInt64(index)
            liveMask &= (1 << UInt64(index)) - 1
            upper.liveCount = upper.liveMask.nonzeroBitCount
        } else {
            upper.children = Array(children[index...])
            children.removeSubrange(index...)
            upper.liveCount = upper.children.reduce(0) { $0 + $1.liveCount }
        }
        liveCount -= upper.liveCount
        refreshFingerprints()
        upper.refreshFingerprints()
        return upper
    }

    mutating func modify(_ key: Key, _ body: (inout Value) -> Void) {
        guard isLeaf else { return children[child(for: key)].modify(key, body) }
        let (index, isFound) = slot(of: key)
        guard isFound, var value = slots[index].value.take() else { return }
        body(&value)
        slots[index].value = value
    }
}
