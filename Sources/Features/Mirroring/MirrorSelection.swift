/// The topics and keyspaces of the source that a report expects on the target.
///
/// A mirror stores its whole selection with each copy, so any one copy reveals those that are missing.
struct MirrorSelection: Sendable {
    private(set) var topics: Set<NameFilter> = []
    private(set) var keyspaces: [KeyspaceRule] = []

    /// Whether the user gave it; otherwise it is collected from the copies.
    let isExplicit: Bool

    init(_ settings: MirrorSettings) {
        if let filter = settings.topics { topics = [filter] }
        keyspaces = settings.keyspaces
        isExplicit = !topics.isEmpty || !keyspaces.isEmpty
    }

    func selects(topic name: String) -> Bool { topics.contains { $0.matches(name) } }

    mutating func add(_ notes: TopicNotes) { add(notes.selection, notes.keyspaces) }

    mutating func add(_ checkpoint: KeyspaceCheckpoint) {
        add(checkpoint.topics, checkpoint.patterns)
    }

    private mutating func add(_ filter: NameFilter?, _ rules: [String]?) {
        guard !isExplicit else { return }
        if let filter { topics.insert(filter) }
        for rule in (rules ?? []).compactMap(KeyspaceRule.init) where !keyspaces.contains(rule) {
            keyspaces.append(rule)
        }
    }
}

extension MirrorSettings {
    /// The selection as copies store it; nil if it is too long.
    var storedSelection: (topics: NameFilter?, keyspaces: [String]?)? {
        let rules = keyspaces.map(\.text)
        let byteCount = (topics?.byteCount ?? 0) + NameFilter(rules).byteCount
        guard byteCount <= MirrorLimits.storedSelectionBytesMax else { return nil }
        return (topics, rules.isEmpty ? nil : rules)
    }
}
