/// Distinct keys in the order of their insertion.
///
/// Most scripts use a few, which are searched without hashing.
struct KeySet {
    private static let shortListMax = 8

    private(set) var keys: [CacheKey] = []

    /// The keys beyond the first `shortListMax`.
    private var index: Set<CacheKey> = []

    init(_ keys: [CacheKey] = []) { for key in keys { insert(key) } }

    func contains(_ key: CacheKey) -> Bool {
        keys.prefix(Self.shortListMax).contains(key) || index.contains(key)
    }

    /// Returns false if the key is present already.
    @discardableResult
    mutating func insert(_ key: CacheKey) -> Bool {
        guard !contains(key) else { return false }
        if keys.count >= Self.shortListMax { index.insert(key) }
        keys.append(key)
        return true
    }
}
