internal import MartletModel

/// The topics that matched a pattern in the last catalog.
struct PatternMatches: Sendable {
    /// The compiled pattern; nil if it is invalid, in which case nothing matches.
    private let pattern: TopicPattern?
    private(set) var version: UInt64?

    /// Whether matching exceeded the work limit, leaving `topics` unchanged.
    private(set) var isTooCostly = false

    /// Sorted by name.
    private(set) var topics: [ByteSlice] = []

    init(_ pattern: ByteSlice) { self.pattern = try? TopicPattern(pattern) }

    /// Matches the catalog and returns the work done, in NFA steps.
    ///
    /// The DFA cache is discarded, because it can take megabytes per member. The cost therefore
    /// depends only on the current catalog.
    mutating func follow(_ catalog: TopicCatalog) -> Int {
        version = catalog.version
        guard var pattern else { return 0 }
        var found: [ByteSlice] = []
        for topic in catalog.topics where !catalog.hidden.contains(topic.name) {
            if pattern.matches(topic.name) { found.append(topic.name) }
            isTooCostly = pattern.work > CoordinatorLimits.patternWorkMax
            if isTooCostly { return CoordinatorLimits.patternWorkMax }
        }
        topics = found
        return pattern.work + catalog.topics.count
    }
}

/// The cached matches of a group's subscription patterns.
///
/// Each heartbeat refreshes them within `CoordinatorLimits.patternWorkMax`, so that one group cannot stall the
/// shard.
struct GroupPatterns: Sendable {
    private(set) var matches: [ByteSlice: PatternMatches] = [:]
    private var work = 0

    mutating func beginTurn() { work = 0 }

    /// Sorted by name.
    func topics(of pattern: ByteSlice) -> [ByteSlice] { matches[pattern]?.topics ?? [] }

    /// Refreshes stale matches; false if the budget ran out and a later turn must continue.
    mutating func follow(_ catalog: TopicCatalog, for patterns: [ByteSlice]) -> Bool {
        for pattern in patterns where matches[pattern]?.version != catalog.version {
            guard work < CoordinatorLimits.patternWorkMax else { return false }
            follow(catalog, pattern)
        }
        return true
    }

    /// Refreshes one pattern and returns whether it stayed within the work limit.
    mutating func canFollow(_ catalog: TopicCatalog, _ pattern: ByteSlice) -> Bool {
        if matches[pattern]?.version != catalog.version { follow(catalog, pattern) }
        return matches[pattern]?.isTooCostly == false
    }

    private mutating func follow(_ catalog: TopicCatalog, _ pattern: ByteSlice) {
        if matches[pattern] == nil { matches[pattern.compacted] = PatternMatches(pattern) }
        work += matches[pattern]?.follow(catalog) ?? 0
    }

    mutating func forget(but used: [ByteSlice]) {
        guard !matches.isEmpty else { return }
        let used = Set(used)
        matches = matches.filter { used.contains($0.key) }
    }
}
