internal import MartletModel
internal import MartletStreams

/// A shard's downloaded indexes and blocks, and the space reserved for downloads under way.
struct RemoteCache {
    struct Key: Hashable {
        let segment: RemoteSegment.ID

        /// Nil for the index.
        let block: Int?
    }

    enum Item {
        case index(RemoteIndex)
        case block(RemoteBlock)

        var memoryBytes: Int {
            switch self {
            case .index(let index): 48 * index.blocks.count + 32 * index.aborted.count
            case .block(let block): block.memoryBytes
            }
        }
    }

    private struct Entry {
        /// Nil while it is being downloaded.
        var item: Item?
        var byteCount: Int

        /// The last use or the start of the download; zero once a consumer has read past it.
        var usedAt: Instant
    }

    private let capacity: Int
    private var entries: [Key: Entry] = [:]

    /// The keys in the order of insertion, which breaks ties between equally old entries.
    private var order: [Key] = []
    private(set) var byteCount = 0

    init(capacity: Int) { self.capacity = capacity }

    func contains(_ key: Key) -> Bool { entries[key] != nil }

    /// When the download began, if it is under way.
    func loadingSince(_ key: Key) -> Instant? {
        entries[key].flatMap { $0.item == nil ? $0.usedAt : nil }
    }

    mutating func use(_ key: Key, at now: Instant) -> Item? {
        guard let item = entries[key]?.item else { return nil }
        entries[key]?.usedAt = now
        return item
    }

    /// Makes an entry the first to be evicted.
    mutating func markConsumed(_ key: Key) {
        if entries[key]?.item != nil { entries[key]?.usedAt = .zero }
    }

    /// Reserves space for a download; returns false if there is none.
    ///
    /// Read-ahead evicts only what is consumed or idle. One entry may exceed the capacity.
    mutating func reserve(
        _ key: Key,
        byteCount size: Int,
        isReadAhead: Bool,
        at now: Instant
    ) -> Bool {
        let size = max(size, TieringLimits.cacheEntryBytesMin)
        guard
            evict(downTo: capacity - size, onlyIdle: isReadAhead, at: now)
                || (entries.isEmpty && !isReadAhead)
        else { return false }
        entries[key] = Entry(item: nil, byteCount: size, usedAt: now)
        order.append(key)
        byteCount += size
        return true
    }

    /// Ends a download; `item` is nil if it failed.
    mutating func finish(_ key: Key, with item: Item?, at now: Instant) {
        guard let item, let reserved = entries[key]?.byteCount else { return remove(key) }
        let size = max(item.memoryBytes, TieringLimits.cacheEntryBytesMin)
        byteCount += size - reserved
        _ = evict(downTo: capacity, onlyIdle: false, at: now)
        entries[key] = Entry(item: item, byteCount: size, usedAt: now)
    }

    /// Frees the entries that have not been used lately.
    mutating func removeIdle(at now: Instant) { _ = evict(downTo: 0, onlyIdle: true, at: now) }

    private mutating func evict(downTo limit: Int, onlyIdle: Bool, at now: Instant) -> Bool {
        while byteCount > limit {
            var oldest: (key: Key, usedAt: Instant)?
            for key in order {
                guard let entry = entries[key], entry.item != nil,
                    entry.usedAt < oldest?.usedAt ?? Instant(.max)
                else { continue }
                oldest = (key, entry.usedAt)
            }
            guard let (key, usedAt) = oldest,
                !onlyIdle || usedAt == .zero || usedAt + TieringLimits.cacheIdleNanoseconds <= now
            else { return false }
            remove(key)
        }
        return true
    }

    private mutating func remove(_ key: Key) {
        byteCount -= entries.removeValue(forKey: key)?.byteCount ?? 0
        order.removeAll { $0 == key }
    }
}
