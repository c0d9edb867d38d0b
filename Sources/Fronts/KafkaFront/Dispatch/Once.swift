// What a request names a million times is to cost no more than what it names once.

extension Sequence {
    /// Those whose `key` did not come before, in their order.
    func once<Key: Hashable>(_ key: (Element) -> Key) -> [Element] {
        var seen: Set<Key> = []
        return filter { seen.insert(key($0)).inserted }
    }
}

extension Sequence where Element: Hashable {
    /// Each in its order.
    var once: [Element] { once { $0 } }

    /// Those that come more than once.
    var repeated: Set<Element> {
        var seen: Set<Element> = []
        return Set(filter { !seen.insert($0).inserted })
    }
}
