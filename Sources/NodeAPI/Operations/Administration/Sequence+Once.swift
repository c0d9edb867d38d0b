// Removing duplicates keeps a small request from causing much work or a large response.

extension Sequence {
    /// The first element with each key, in order.
    public func once<Key: Hashable>(_ key: (Element) -> Key) -> [Element] {
        var seen: Set<Key> = []
        return filter { seen.insert(key($0)).inserted }
    }
}

extension Sequence where Element: Hashable {
    /// The elements without duplicates, in order.
    public var once: [Element] { once { $0 } }

    /// The elements that occur more than once.
    public var repeated: Set<Element> {
        var seen: Set<Element> = []
        return Set(filter { !seen.insert($0).inserted })
    }
}
