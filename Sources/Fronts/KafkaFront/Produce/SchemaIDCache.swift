internal import MartletController
internal import MartletModel
internal import MartletNodeRuntime

extension Limits {
    /// Schema IDs that one shard remembers, over all topics; a full cache is emptied.
    static let cachedSchemaIDsMax = 65_536

    /// Unknown IDs, counted per batch, after which a lookup takes no more batches.
    static let schemaIDsPerLookup = 16_384

    /// The age at which a remembered ID is checked again in the background, to notice its deletion.
    static let schemaIDRefreshNanoseconds: UInt64 = 2_000_000_000

    /// The age at which batches wait for that check; only an ID that was not in use reaches it.
    static let schemaIDExpiryNanoseconds: UInt64 = 30_000_000_000
}

/// The schema IDs that the registry has recently confirmed for the topics of one shard.
///
/// Unknown IDs are never remembered: they may be registered through another node at any moment.
struct SchemaIDCache {
    struct Key: Hashable {
        let topic: TopicID
        let query: SchemaIDQuery
    }

    enum Freshness {
        case fresh

        /// The ID is still accepted, and the caller must check it again.
        case refreshDue

        /// The ID must be checked before it is accepted.
        case unknown
    }

    private struct Entry {
        let confirmedAt: Instant
        var isRefreshing = false
    }

    private var entries: [Key: Entry] = [:]

    /// Returns `refreshDue` at most once for each confirmation.
    mutating func lookUp(_ key: Key, at now: Instant) -> Freshness {
        guard let entry = entries[key], now < entry.confirmedAt + Limits.schemaIDExpiryNanoseconds
        else { return .unknown }
        guard !entry.isRefreshing, now >= entry.confirmedAt + Limits.schemaIDRefreshNanoseconds
        else { return .fresh }
        entries[key]?.isRefreshing = true
        return .refreshDue
    }

    /// Records the registry's answer, and returns whether the ID is accepted, or nil if that is not known.
    ///
    /// While the registry is unavailable (`isRegistered` is nil), an ID that it once confirmed stays valid.
    @discardableResult
    mutating func update(_ key: Key, isRegistered: Bool?, at now: Instant) -> Bool? {
        let isCached = entries[key] != nil
        guard isRegistered ?? isCached else {
            entries[key] = nil
            return isRegistered
        }
        if !isCached, entries.count >= Limits.cachedSchemaIDsMax { entries = [:] }
        entries[key] = Entry(confirmedAt: now)
        return true
    }
}
