internal import MartletController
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
        let holder: BudgetHolder

        func isIdle(at now: Instant) -> Bool {
            usedAt == .zero || usedAt + TieringLimits.cacheIdleNanoseconds <= now
        }
    }

    private var tally: BudgetTally
    private var entries: [Key: Entry] = [:]

    /// The keys in the order of insertion, which breaks ties between equally old entries.
    private var order: [Key] = []

    init(capacity: Int) { tally = BudgetTally(limit: capacity) }

    var byteCount: Int { tally.used }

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
    /// Read-ahead evicts only what is consumed or idle. A holder's only entry may exceed its share.
    mutating func reserve(
        _ key: Key,
        byteCount size: Int,
        for holder: BudgetHolder = .soleTenant,
        isReadAhead: Bool,
        at now: Instant
    ) -> Bool {
        let size = max(size, TieringLimits.cacheEntryBytesMin)
        guard
            makeRoom(size, for: holder, onlyIdle: isReadAhead, at: now)
                || !isReadAhead && tally.held(by: holder) == 0 && tally.used <= tally.limit
        else { return false }
        entries[key] = Entry(item: nil, byteCount: size, usedAt: now, holder: holder)
        order.append(key)
        tally.add(size, for: holder)
        return true
    }

    /// Ends a download; `item` is nil if it failed.
    mutating func finish(_ key: Key, with item: Item?, at now: Instant) {
        guard let item, let reserved = entries[key] else { return remove(key) }
        let size = max(item.memoryBytes, TieringLimits.cacheEntryBytesMin)
        tally.add(size - reserved.byteCount, for: reserved.holder)
        _ = makeRoom(0, for: reserved.holder, onlyIdle: false, at: now)
        entries[key] = Entry(item: item, byteCount: size, usedAt: now, holder: reserved.holder)
    }

    /// Changes the capacity, and evicts the oldest entries beyond it.
    mutating func resize(to capacity: Int) {
        guard capacity != tally.limit else { return }
        tally.limit = capacity
        while tally.used > capacity, let key = oldest(where: { _ in true }) { remove(key) }
    }

    /// Frees the entries that have not been used lately.
    mutating func removeIdle(at now: Instant) {
        while let key = oldest(where: { $0.isIdle(at: now) }) { remove(key) }
    }

    /// An entry that is in use is never evicted for a holder that has more than the entry's own.
    private mutating func makeRoom(
        _ size: Int,
        for holder: BudgetHolder,
        onlyIdle: Bool,
        at now: Instant
    ) -> Bool {
        while tally.available(to: holder) < size {
            let held = tally.held(by: holder)
            let victim = oldest {
                $0.isIdle(at: now) || !onlyIdle && tally.held(by: $0.holder) >= held
            }
            guard let victim else { return false }
            remove(victim)
        }
        return true
    }

    private func oldest(where isEvictable: (Entry) -> Bool) -> Key? {
        var oldest: (key: Key, usedAt: Instant)?
        for key in order {
            guard let entry = entries[key], entry.item != nil,
                entry.usedAt < oldest?.usedAt ?? Instant(.max), isEvictable(entry)
            else { continue }
            oldest = (key, entry.usedAt)
        }
        return oldest?.key
    }

    private mutating func remove(_ key: Key) {
        guard let entry = entries.removeValue(forKey: key) else { return }
        tally.add(-entry.byteCount, for: entry.holder)
        order.removeAll { $0 == key }
    }
}
