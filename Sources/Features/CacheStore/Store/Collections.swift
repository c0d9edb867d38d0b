internal import MartletModel

// What the commands need of a collection, which is in memory or in the rows of a durable prefix.

/// The fields of a hash, or the members of a set or sorted set, in an order that only a change alters.
protocol ElementTable: AnyObject {
    var count: Int { get }

    /// Its memory, or a lower bound on that of a copy.
    var byteCount: Int { get }

    subscript(name: ByteSlice) -> ByteSlice? { get }

    /// Nil for an absent element; it does not read the value.
    func valueByteCount(of name: ByteSlice) -> Int?

    /// An element has its name and score, but its value may have to be read.
    func value(of element: Entry) -> ByteSlice
    func element(matching name: CacheKey) -> Entry?
    func element(at position: Int) -> Entry
    func elements(at positions: Range<Int>) -> ArraySlice<Entry>

    /// About `count` elements of a scan; zero is the first cursor and the last.
    func page(from cursor: UInt64, count: Int) -> (elements: ArraySlice<Entry>, next: UInt64)

    func set(_ name: ByteSlice, to value: ByteSlice)
    func remove(_ name: ByteSlice)
}

extension ElementTable {
    var elements: ArraySlice<Entry> { elements(at: 0..<count) }

    func contains(_ name: ByteSlice) -> Bool { valueByteCount(of: name) != nil }
}

/// The members of a sorted set, by name and by rank.
protocol ScoredSet: AnyObject {
    var count: Int { get }

    func score(of name: ByteSlice) -> Double?
    func rank(of member: SortedSet.Member) -> Int

    /// The number of members that satisfy `precedes`, all of which must come before the others.
    func rank(after precedes: (SortedSet.Member) -> Bool) -> Int
    func members(at ranks: Range<Int>) -> [SortedSet.Member]

    func set(_ name: ByteSlice, score: Double)
    func remove(_ name: ByteSlice)
    func remove(ranks: Range<Int>)
}

protocol ElementList: AnyObject {
    var count: Int { get }
    var byteCount: Int { get }

    subscript(index: Int) -> ByteSlice { get }
    subscript(indices: Range<Int>) -> [ByteSlice] { get }

    func insert(_ value: ByteSlice, at index: Int)
    func remove(at index: Int)
    func remove(_ indices: Range<Int>)
}
