internal import MartletCacheStore
internal import MartletController
internal import MartletEnvironment
internal import MartletModel

/// The keys of one prefix on their way to the homes that a change of its rule gives them.
struct PrefixMove: Sendable, Codable {
    enum Phase: String, Sendable, Codable {
        case copying

        /// The memory partition takes part, and the tenant's commands wait until the next phase.
        case paused

        /// The new rule is stored, or the old one stays; what remains is to delete the other home's copies.
        case switched, failed
    }

    /// The way of the keys of database 0, or of the other databases, in which backed rules do not count.
    struct Leg: Sendable, Codable, Equatable {
        let isFirst: Bool

        /// The longer prefixes, whose keys stay.
        let nested: [String]

        /// Either may be the rule of an enclosing prefix.
        let source: PrefixRule
        let target: PrefixRule
    }

    let id: UInt32
    let prefix: String

    /// Nil removes the prefix's rule.
    let rule: PrefixRule?

    /// One or two; a partition is never both a source and a target.
    let legs: [Leg]
    var phase = Phase.copying
    var attempts = 0

    /// Nil if no key changes its home; keys under no rule count as volatile.
    init?(_ prefix: String, to rule: PrefixRule?, among rules: [PrefixRule]) {
        let after = rules.filter { !$0.isAt(prefix) } + [rule].compactMap { $0 }
        legs = [true, false].compactMap { isFirst in
            func home(among rules: [PrefixRule]) -> PrefixRule {
                let valid = rules.filter { isFirst || !$0.isBacked }
                return valid.first { $0.isAt(prefix) } ?? PrefixRule.enclosing(prefix, among: valid)
                    ?? PrefixRule(prefix: "", mode: .volatile, keyspace: "")
            }
            let (source, target) = (home(among: rules), home(among: after))
            guard source.id != target.id || source.keyspace != target.keyspace else { return nil }
            let nested = rules.filter {
                (isFirst || !$0.isBacked) && !$0.isAt(prefix)
                    && $0.prefix.utf8.starts(with: prefix.utf8)
            }
            return Leg(
                isFirst: isFirst,
                nested: nested.map(\.prefix),
                source: source,
                target: target
            )
        }
        guard !legs.isEmpty else { return nil }
        (id, self.prefix, self.rule) = (Runtime.random(in: 1...UInt32.max), prefix, rule)
    }

    var sources: [PrefixRule] { distinct(\.source) }
    var targets: [PrefixRule] { distinct(\.target) }
    var isDecided: Bool { phase == .switched || phase == .failed }
    var usesMemory: Bool { (sources + targets).contains { $0.mode != .durable } }

    /// Those of the durable prefixes that take part, which need not have a stored rule.
    var partitionIDs: [UInt64] { (sources + targets).compactMap(\.durable?.id) }

    /// The partitions that no rule uses once the move is decided.
    var retired: DurablePrefix? {
        (phase == .switched ? sources : targets).first { $0.isAt(prefix) }?.durable
    }

    /// The keys that take some of the legs.
    func keys(where isIncluded: (Leg) -> Bool) -> KeyFilter {
        func exceptions(isFirst: Bool) -> [ByteSlice]? {
            legs.first { $0.isFirst == isFirst && isIncluded($0) }?.nested.map { ByteSlice($0) }
        }
        return KeyFilter(
            ByteSlice(prefix),
            exceptInFirst: exceptions(isFirst: true),
            inOthers: exceptions(isFirst: false)
        )
    }

    func summary(for name: String) -> String? {
        guard !isDecided, (sources + targets).contains(where: { $0.isAt(name) }) else { return nil }
        let target = legs[0].target
        let count = target.partitions.map { " with \($0) partition" + ($0 == 1 ? "" : "s") } ?? ""
        return "the keys under '\(prefix)' are becoming \(target.mode.rawValue)\(count)"
    }

    private func distinct(_ end: (Leg) -> PrefixRule) -> [PrefixRule] {
        legs.map(end).reduce(into: []) { if !$0.contains($1) { $0.append($1) } }
    }
}
