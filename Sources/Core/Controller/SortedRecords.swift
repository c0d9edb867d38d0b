internal import MartletModel

/// A record with a unique key that orders it.
public protocol KeyedRecord: Sendable, Equatable {
    associatedtype Key: Comparable & Sendable

    var key: Key { get }
}

/// An ordered set of records whose copies share their storage: a persistent B-tree.
///
/// A look-up or a change takes logarithmic time, however many copies exist. Comparing two versions takes
/// time in proportion to the changes between them.
public struct SortedRecords<Element: KeyedRecord>: Sendable {
    /// One record that differs between two versions; `old` is nil if it was added, `new` if it was removed.
    public typealias Change = (old: Element?, new: Element?)

    /// Nil if there are no records.
    private var root: RecordNode<Element>?

    /// Of several records with one key, the last is kept.
    public init(_ records: some Sequence<Element>) {
        for record in records { put(record) }
    }

    public subscript(key key: Element.Key) -> Element? {
        last(atOrBefore: key).flatMap { $0.key == key ? $0 : nil }
    }

    /// Returns the record with the greatest key that is not greater than `key`.
    func last(atOrBefore key: Element.Key) -> Element? { root?.last(atOrBefore: key) }

    /// Inserts a record, or replaces the one with its key.
    mutating func put(_ record: Element) {
        let nodes = root?.replacing(record.key, with: record) ?? [RecordNode(records: [record])]
        root = nodes.count == 1 ? nodes.first : RecordNode(children: nodes)
    }

    mutating func remove(_ key: Element.Key) {
        root = root?.replacing(key, with: nil).first
        while let children = root?.children, children.count == 1 { root = children[0] }
    }

    /// Returns the records that differ from those of `old`, in key order.
    public func changes(since old: SortedRecords) -> [Change] {
        guard root !== old.root else { return [] }
        var (before, after) = unsharedRecords(with: old)
        var changes: [Change] = []
        while let oldKey = before.first?.key, let newKey = after.first?.key {
            let old = oldKey <= newKey ? before.popFirst() : nil
            let new = newKey <= oldKey ? after.popFirst() : nil
            if old != new { changes.append((old, new)) }
        }
        for record in before { changes.append((record, nil)) }
        for record in after { changes.append((nil, record)) }
        return changes
    }

    /// Returns the records of each version that are in leaves which the other does not have.
    func unsharedRecords(
        with old: SortedRecords
    ) -> (old: ArraySlice<Element>, new: ArraySlice<Element>) {
        var (before, after) = (old.root.map { [$0] } ?? [], root.map { [$0] } ?? [])
        while true {
            (before, after) = (
                Self.subtract(after, from: before), Self.subtract(before, from: after)
            )
            guard let height = (before + after).map(\.height).max(), height > 0 else { break }
            before = before.flatMap { $0.height == height ? $0.children : [$0] }
            after = after.flatMap { $0.height == height ? $0.children : [$0] }
        }
        return (before.flatMap(\.records)[...], after.flatMap(\.records)[...])
    }

    /// Both lists are in key order.
    private static func subtract(
        _ others: [RecordNode<Element>],
        from nodes: [RecordNode<Element>]
    ) -> [RecordNode<Element>] {
        var others = others[...]
        return nodes.filter { node in
            others = others.drop { $0.firstKey < node.firstKey }
            return others.first !== node
        }
    }
}

extension SortedRecords: RandomAccessCollection {
    public var startIndex: Int { 0 }
    public var endIndex: Int { root?.count ?? 0 }

    /// Iterating takes constant time per record, unlike a loop over the indices.
    public func makeIterator() -> FlattenSequence<[[Element]]>.Iterator {
        (root?.leaves ?? []).joined().makeIterator()
    }

    public subscript(position: Int) -> Element {
        guard let root, indices.contains(position) else {
            preconditionFailure("position \(position) of \(count) records")
        }
        return root.record(at: position)
    }
}

extension SortedRecords: Equatable, ExpressibleByArrayLiteral {
    public init(arrayLiteral records: Element...) { self.init(records) }

    public static func == (left: Self, right: Self) -> Bool {
        left.count == right.count && left.changes(since: right).isEmpty
    }
}

/// An immutable, non-empty subtree: a leaf with records, or a branch with children of one height.
///
/// Nodes are not merged after removals; an empty one is dropped.
private final class RecordNode<Element: KeyedRecord>: Sendable {
    /// A node with more records or children is split in two.
    private static var widthMax: Int { 32 }

    let records: [Element]
    let children: [RecordNode]
    let firstKey: Element.Key

    /// Zero for a leaf.
    let height: Int

    /// The number of records in the subtree.
    let count: Int

    init(records: [Element]) {
        self.records = records
        children = []
        firstKey = records[0].key
        height = 0
        count = records.count
    }

    init(children: [RecordNode]) {
        records = []
        self.children = children
        firstKey = children[0].firstKey
        height = children[0].height + 1
        count = children.reduce(0) { $0 + $1.count }
    }

    var leaves: [[Element]] { height == 0 ? [records] : children.flatMap(\.leaves) }

    func record(at position: Int) -> Element {
        var position = position
        for child in children {
            if position < child.count { return child.record(at: position) }
            position -= child.count
        }
        return records[position]
    }

    func last(atOrBefore key: Element.Key) -> Element? {
        guard height == 0 else { return children[child(for: key)].last(atOrBefore: key) }
        let place = records.place(of: key, by: \.key)
        if place < records.count, records[place].key == key { return records[place] }
        return place > 0 ? records[place - 1] : nil
    }

    /// Returns the zero, one or two nodes that take this one's position after the change.
    func replacing(_ key: Element.Key, with record: Element?) -> [RecordNode] {
        guard height == 0 else {
            var children = children
            let place = child(for: key)
            children.replaceSubrange(
                place...place,
                with: children[place].replacing(key, with: record)
            )
            return Self.split(children).map { RecordNode(children: $0) }
        }
        var records = records
        let place = records.place(of: key, by: \.key)
        if place < records.count, records[place].key == key { records.remove(at: place) }
        if let record { records.insert(record, at: place) }
        return Self.split(records).map { RecordNode(records: $0) }
    }

    /// The last child that begins at or before `key`, or else the first.
    private func child(for key: Element.Key) -> Int {
        let place = children.place(of: key, by: \.firstKey)
        return place < children.count && children[place].firstKey == key ? place : max(0, place - 1)
    }

    private static func split<Item>(_ items: [Item]) -> [[Item]] {
        guard items.count > widthMax else { return items.isEmpty ? [] : [items] }
        return [Array(items[..<(items.count / 2)]), Array(items[(items.count / 2)...])]
    }
}
