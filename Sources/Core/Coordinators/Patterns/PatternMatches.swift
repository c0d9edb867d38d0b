internal import MartletBytes

/// The topics that a regular expression stands for, as of the last catalog.
struct PatternMatches: Sendable {
    /// Nil for one that is none, which stands for nothing: only sound ones get into the log.
    private let pattern: TopicPattern?
    private(set) var version: UInt64?

    /// Whether it was given up: then it stands for what it stood for before.
    private(set) var isTooCostly = false

    /// Sorted by name.
    private(set) var topics: [ByteSlice] = []

    init(_ pattern: ByteSlice) { self.pattern = try? TopicPattern(pattern) }

    /// What it took, in steps of the automaton.
    ///
    /// The states that it makes go with this copy: they may take megabytes, and there are thousands of
    /// members. So what is too costly rests on the topics alone, not on those that were there before.
    mutating func follow(_ catalog: TopicCatalog) -> Int {
        version = catalog.version
        guard var pattern else { return 0 }
        var found: [ByteSlice] = []
        for topic in catalog.topics where !catalog.hidden.contains(topic.name) {
            if pattern.matches(topic.name) { found.append(topic.name) }
            isTooCostly = pattern.work > Limits.patternWorkMax
            if isTooCostly { return Limits.patternWorkMax }
        }
        topics = found
        return pattern.work + catalog.topics.count
    }
}

/// The regular expressions of a group's members.
///
/// A heartbeat brings them up to date only as far as `Limits.patternWorkMax` goes, and the next ones go
/// on: whatever a group's members want, others of the shard do not wait long.
struct GroupPatterns: Sendable {
    private(set) var matches: [ByteSlice: PatternMatches] = [:]
    private var work = 0

    mutating func beginTurn() { work = 0 }

    /// Sorted by name.
    func topics(of pattern: ByteSlice) -> [ByteSlice] { matches[pattern]?.topics ?? [] }

    /// Whether all of them were held against this catalog, or given up; if not, the next turn goes on.
    mutating func follow(_ catalog: TopicCatalog, for patterns: [ByteSlice]) -> Bool {
        for pattern in patterns where matches[pattern]?.version != catalog.version {
            guard work < Limits.patternWorkMax else { return false }
            follow(catalog, pattern)
        }
        return true
    }

    /// Whether the expression of a member that is heard takes no more than it may.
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
