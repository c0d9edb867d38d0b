/// The fast path for ascending keys, which needs no search and fills leaves completely.
extension TreeNode {
    /// Appends an entry and returns a new right sibling if the node was full.
    mutating func append(_ key: Key, _ value: Value) -> TreeNode? {
        guard isLeaf else { return appendInChild(key, value) }
        precondition(count == 0 || slots[count - 1].key.order(against: key) < 0, "key out of order")
        guard count < KeyspaceLimits.treeSlotsMax else {
            var sibling = TreeNode()
            sibling.slots.reserveCapacity(KeyspaceLimits.treeSlotsMax)
            sibling.insertSlot(key, value, at: 0)
            return sibling
        }
        insertSlot(key, value, at: count)
        return nil
    }

    private mutating func appendInChild(_ key: Key, _ value: Value) -> TreeNode? {
        guard let added = children[children.count - 1].append(key, value) else {
            if value.isLive { liveCount += 1 }
            return nil
        }
        guard count < KeyspaceLimits.treeSlotsMax else { return TreeNode(only: added) }
        insert(child: added, at: count)
        return nil
    }
}
