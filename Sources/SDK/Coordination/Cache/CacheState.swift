internal import MartletModel

/// What a near cache holds, and which of its reads in flight may still be stored.
///
/// A read may be stored only if the watch was connected when it started and has reported no change to
/// its key since. Reads are linearizable, so the watch reports every change that a read has missed.
struct CacheState<Value: Sendable> {
    enum Lookup {
        case hit(Value)

        /// The key must be read, and `finish` called with this ticket.
        case miss(ticket: UInt64)
    }

    struct Item {
        var value: Value
        var revision: Int64
        var expiry: ContinuousClock.Instant
    }

    private var items: LRUTable<ByteSlice, Item>
    private var reads: [ByteSlice: Set<UInt64>] = [:]
    private var lastTicket: UInt64 = 0

    /// Whether the watch is connected; nothing is cached otherwise.
    var isWatching = false {
        didSet {
            guard !isWatching else { return }
            items.removeAll()
            reads = [:]
        }
    }

    init(countMax: Int, bytesMax: Int) { items = LRUTable(countMax: countMax, costMax: bytesMax) }

    var count: Int { items.count }

    mutating func lookUp(_ key: ByteSlice, at now: ContinuousClock.Instant) -> Lookup {
        if let item = items.use(key) {
            if now < item.expiry { return .hit(item.value) }
            items.remove(key)
        }
        lastTicket += 1
        if isWatching { reads[key, default: []].insert(lastTicket) }
        return .miss(ticket: lastTicket)
    }

    /// Ends a read; `item` is nil if it failed.
    mutating func finish(_ ticket: UInt64, of key: ByteSlice, with item: Item?, bytes: Int) {
        guard reads[key]?.remove(ticket) != nil else { return }
        if reads[key]?.isEmpty == true { reads[key] = nil }
        guard let item, item.revision >= items.use(key)?.revision ?? 0 else { return }
        items.insert(item, for: key, cost: bytes)
    }

    mutating func invalidate(_ key: ByteSlice) {
        items.remove(key)
        reads[key] = nil
    }
}
