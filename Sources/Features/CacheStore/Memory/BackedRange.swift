public import MartletModel

/// Consecutive keys of database 0 that one rule backs with a keyspace.
public struct BackedRange: Sendable, Equatable {
    public let keys: Range<ByteSlice>
    public let keyspace: String

    /// Nil for write-through.
    public var delayMilliseconds: Int?
    public var compacts = false
    public var clears = false

    public init(_ keys: Range<ByteSlice>, keyspace: String) {
        (self.keys, self.keyspace) = (keys, keyspace)
    }

    /// The keys that can match a pattern; nil if there are none.
    public func keys(matching pattern: ByteSlice) -> Range<ByteSlice>? {
        let literal = Glob.literalPrefix(of: pattern)
        let start = max(literal, keys.lowerBound)
        let end = min(literal.prefixEnd ?? keys.upperBound, keys.upperBound)
        return start < end ? start..<end : nil
    }
}

extension [BackedRange] {
    public func range(of key: CacheKey) -> BackedRange? {
        key.database == 0 && key.bytes.count <= CacheKey.bytesMax
            ? first { $0.keys.contains(key.bytes) } : nil
    }
}

extension ByteSlice {
    /// The first key after all that have this prefix; nil if there is none.
    public var prefixEnd: ByteSlice? {
        var end = array
        while end.last == 0xff { end.removeLast() }
        guard let last = end.popLast() else { return nil }
        return ByteSlice(end + [last + 1])
    }
}

/// What a unit needs from the keyspaces.
public struct BackedNeeds: Sendable {
    public enum Listing: Sendable, Hashable {
        /// The number of keys; `usage` can do without it.
        case count(isRequired: Bool)
        case all(pattern: ByteSlice)

        /// The cursor is zero, or one that an earlier page has returned.
        case page(pattern: ByteSlice, cursor: UInt64, count: Int)
    }

    public internal(set) var keys: [CacheKey] = []
    public internal(set) var listings: [Listing] = []

    /// Whether the keys of the clearable ranges must be deleted first.
    public internal(set) var clears = false

    public init() {}

    public var isEmpty: Bool { keys.isEmpty && listings.isEmpty && !clears }
}

/// What has been fetched from the keyspaces for one round, with the unflushed writes applied.
public struct BackedData: Sendable {
    public struct Listed: Sendable {
        public var names: [ByteSlice] = []
        public var count = 0

        /// Zero after the last page, and below `ScanPlan.backedFlag`.
        public var cursor: UInt64 = 0

        public init() {}
    }

    /// The round's keys in the order of their first use, and the values of those that exist.
    public var keys: [CacheKey] = []
    public var values: [CacheKey: Store.Value] = [:]

    /// The keys that were not read, because only plain `SET`s use them.
    public var unread: Set<CacheKey> = []
    public var listings: [BackedNeeds.Listing: Listed] = [:]
    public var isCleared = false
    public var watches: [CacheKey: WatchTable.Registration] = [:]
    public var hasRoomForWatches = true

    /// The keys of one commit, and the size of one key with its value.
    public var limits = (keys: Int.max, bytes: Int.max)

    public init() {}
}
