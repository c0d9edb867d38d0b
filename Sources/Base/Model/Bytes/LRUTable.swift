/// A dictionary that evicts its least recently used values to stay within a count and a total cost.
public struct LRUTable<Name: Hashable, Value> {
    private struct Node {
        var value: Value
        var cost: Int
        var older: Name?
        var newer: Name?
    }

    private let countMax: Int
    private let costMax: Int
    private var nodes: [Name: Node] = [:]
    private var oldest: Name?
    private var newest: Name?
    public private(set) var totalCost = 0

    public init(countMax: Int, costMax: Int) {
        self.countMax = countMax
        self.costMax = costMax
    }

    public var count: Int { nodes.count }

    /// Returns a value, and makes it the most recently used.
    public mutating func use(_ name: Name) -> Value? {
        guard let node = nodes[name] else { return nil }
        if name != newest { insert(node.value, for: name, cost: node.cost) }
        return node.value
    }

    /// Replaces a value; one that exceeds the total cost by itself is not kept.
    public mutating func insert(_ value: Value, for name: Name, cost: Int) {
        remove(name)
        guard cost <= costMax else { return }
        nodes[name] = Node(value: value, cost: cost, older: newest)
        if let newest { nodes[newest]?.newer = name } else { oldest = name }
        newest = name
        totalCost += cost
        while nodes.count > countMax || totalCost > costMax, let oldest { remove(oldest) }
    }

    public mutating func remove(_ name: Name) {
        guard let node = nodes.removeValue(forKey: name) else { return }
        if let older = node.older { nodes[older]?.newer = node.newer } else { oldest = node.newer }
        if let newer = node.newer { nodes[newer]?.older = node.older } else { newest = node.older }
        totalCost -= node.cost
    }

    public mutating func removeOldest() { if let oldest { remove(oldest) } }

    public mutating func removeAll() { self = LRUTable(countMax: countMax, costMax: costMax) }
}
