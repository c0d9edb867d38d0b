extension TreeNode {
    mutating func remove(_ key: Key) -> Value? {
        guard isLeaf else {
            let index = child(for: key)
            guard let removed = children[index].remove(key) else { return nil }
            if removed.isLive { liveCount -= 1 }
            mend(index)
            return removed
        }
        let (index, isFound) = slot(of: key)
        guard isFound else { return nil }
        let below: UInt64 = (1 << UInt64(index)) - 1
        liveMask = (liveMask & below) | ((liveMask >> 1) & ~below)
        liveCount = liveMask.nonzeroBitCount
        return slots.remove(at: index).value
    }

    /// Collapses a root that has a single child.
    mutating func shrink() {
        while children.count == 1 { self = children[0] }
    }

    /// Merges an underfull child with a sibling, or redistributes their slots evenly.
    private mutating func mend(_ index: Int) {
        guard children[index].count < KeyspaceLimits.treeSlotsMin else { return }
        if children[index].count == 0 {
            _ = removeChild(at: index)
            return
        }
        guard children.count > 1 else { return }
        let left = max(0, index - 1)
        var right = removeChild(at: left + 1)
        let wanted = (children[left].count + right.count) / 2
        let liveBefore = children[left].liveCount
        if wanted * 2 <= KeyspaceLimits.treeSlotsAfterJoinMax {
            children[left].append(right)
            liveCount += children[left].liveCount - liveBefore
        } else if children[left].count > wanted {
            var upper = children[left].split(at: wanted)
            liveCount += children[left].liveCount - liveBefore
            upper.append(right)
            insert(child: upper, at: left + 1)
        } else {
            let upper = right.split(at: wanted - children[left].count)
            children[left].append(right)
            liveCount += children[left].liveCount - liveBefore
            insert(child: upper, at: left + 1)
        }
    }

    private mutating func removeChild(at index: Int) -> TreeNode {
        slots.remove(at: index)
        let child = children.remove(at: index)
        liveCount -= child.liveCount
        return child
    }

    /// Merges the right sibling into this node; the result must fit in one node.
    private mutating func append(_ right: TreeNode) {
        precondition(
            count + right.count <= KeyspaceLimits.treeSlotsMax,
            "merged nodes exceed one node"
        )
        liveMask |= right.liveMask << UInt64(count)
        liveCount += right.liveCount
        makeRoom(for: right.count)
        slots += right.slots
        children += right.children
        refreshFingerprints()
    }

    /// Whether keys are in order, fingerprints and counts right, and no node is too full.
    var isWellFormed: Bool {
        guard count <= KeyspaceLimits.treeSlotsMax else { return false }
        for (index, slot) in slots.enumerated() {
            guard slot.fingerprint == slot.key.fingerprint(after: sharedPrefix),
                (slot.value != nil) == isLeaf
            else { return false }
            if index > 0, slots[index - 1].key.order(against: slot.key) >= 0 { return false }
        }
        guard !isLeaf else {
            return liveCount == slots.count { $0.value?.isLive == true }
                && liveMask.nonzeroBitCount == liveCount
        }
        return children.count == count && areChildrenWellFormed
    }

    private var areChildrenWellFormed: Bool {
        for index in children.indices {
            let child = children[index]
            guard child.isWellFormed, child.count > 0 else { return false }
            if let first = TreeReader(children, at: index).first?.key,
                slots[index].key.order(against: first) > 0
            {
                return false
            }
            if index + 1 < count, let last = TreeReader(children, at: index).last?.key,
                last.order(against: slots[index + 1].key) >= 0
            {
                return false
            }
        }
        return liveCount == children.reduce(0) { $0 + $1.liveCount }
    }

    var entryCount: Int { isLeaf ? count : children.reduce(0) { $0 + $1.entryCount } }
}
