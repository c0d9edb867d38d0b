internal import MartletCacheStore
internal import MartletController
internal import MartletModel
internal import MartletOperations
internal import MartletResources

/// Says where the keys under a prefix are kept, unless the rule of a longer prefix does.
///
/// It is stored as JSON under `prefixes/PREFIX` in the tenant's `__martlet_cache`.
struct PrefixRule: Sendable, Equatable, Codable {
    enum Mode: String, Sendable, Codable {
        case volatile
        case writeThrough = "write-through"
        case writeBack = "write-back"
        case durable
    }

    /// The rule of the empty prefix in a new tenant, which makes the cache behave like one Redis.
    static let standard = PrefixRule(
        prefix: "",
        mode: .durable,
        keyspace: "",
        clearable: true,
        partitions: 1,
        id: String(DurablePartition.ofDefault.prefixID, radix: 16)
    )

    static let storedPrefix = "prefixes/"

    /// Precedes the ID of a durable prefix that was removed, while its partitions are in the trash.
    static let removedPrefix = "removed/"

    let prefix: String
    let mode: Mode

    /// Empty unless the prefix is backed.
    let keyspace: String

    /// For write-back, the time from a write to the start of its flush.
    var delayMs: Int?

    /// Whether the cache may compact the history of the whole keyspace.
    var compact: Bool?

    /// Whether `FLUSHDB` and `FLUSHALL` delete the prefix's keys from the keyspace.
    var clearable: Bool?

    /// For a durable prefix: the number of its partitions, and its ID in hexadecimal.
    var partitions: Int?
    var id: String?

    /// Stands in for a stored rule that is invalid, so that its keys are rejected instead of having another home.
    ///
    /// No keyspace can have its keyspace's name. Nil if no backed prefix is stored under this key.
    fileprivate static func invalid(at key: ByteSlice) -> PrefixRule? {
        guard key.hasPrefix(ByteSlice(storedPrefix)),
            let prefix = String(
                validating: key.array.dropFirst(storedPrefix.utf8.count),
                as: UTF8.self
            ),
            (1...Limits.prefixBytes).contains(prefix.utf8.count)
        else { return nil }
        return PrefixRule(prefix: prefix, mode: .writeThrough, keyspace: "__invalid_rule")
    }

    var isBacked: Bool { mode == .writeThrough || mode == .writeBack }
    var compacts: Bool { compact == true }
    var clears: Bool { clearable == true }

    /// Nil unless the rule is a valid one of that mode.
    var durable: DurablePrefix? {
        guard mode == .durable, let number = id.flatMap({ UInt64($0, radix: 16) }), let partitions,
            (1...DurablePartition.countMax).contains(partitions)
        else { return nil }
        return DurablePrefix(ByteSlice(prefix), id: number, partitionCount: partitions)
    }

    /// Why the rule cannot be used, or nil if it can.
    var problem: String? { isBacked ? backingProblem : ownProblem }

    private var ownProblem: String? {
        guard prefix.utf8.count <= Limits.prefixBytes else {
            return "a prefix has at most \(Limits.prefixBytes) bytes"
        }
        guard keyspace.isEmpty, delayMs == nil, !compacts else {
            return "a \(mode.rawValue) prefix has no keyspace, delay or compaction"
        }
        guard mode == .durable else {
            return partitions == nil && id == nil ? nil : "only a durable prefix has partitions"
        }
        return durable == nil
            ? "a durable prefix has 1 to \(DurablePartition.countMax) partitions" : nil
    }

    private var backingProblem: String? {
        guard partitions == nil else { return "only a durable prefix has partitions" }
        guard (1...Limits.prefixBytes).contains(prefix.utf8.count) else {
            return "a prefix has 1 to \(Limits.prefixBytes) bytes"
        }
        guard !overlaps(KeyspaceCalls.fenceKey.text) else {
            return
                "the prefix must not cover the key \(KeyspaceCalls.fenceKey), which the cache uses"
        }
        guard KeyspaceName.isSound(keyspace), !KeyspaceName.isSystem(keyspace) else {
            return "'\(keyspace)' is not the name of a keyspace that can back a prefix"
        }
        guard mode == .writeBack else {
            return delayMs == nil ? nil : "only write-back has a delay"
        }
        let range = CachePrefixResource.delayRangeMs
        return delayMs.map(range.contains) == true
            ? nil : "write-back needs a delay of \(range.lowerBound) to \(range.upperBound) ms"
    }

    func overlaps(_ other: String) -> Bool { CachePrefixResource.overlap(prefix, other) }

    func isAt(_ other: String) -> Bool { prefix.utf8.elementsEqual(other.utf8) }

    /// The rule with the longest prefix that is shorter than `prefix` and covers its keys.
    static func enclosing(_ prefix: String, among rules: [PrefixRule]) -> PrefixRule? {
        rules.filter { $0.prefix.utf8.count < prefix.utf8.count && $0.overlaps(prefix) }
            .max { $0.prefix.utf8.count < $1.prefix.utf8.count }
    }
}

/// A tenant's stored rules.
struct PrefixView: KeyspaceView {
    private var stored: [ByteSlice: PrefixRule] = [:]
    private var trashed: [ByteSlice: (rule: PrefixRule, revision: Int64)] = [:]
    private var creations: [ByteSlice: Int64] = [:]
    private(set) var layout = RuleLayout()

    /// The former rules of durable prefixes, whose partitions may still be in the trash; the latest is first.
    var removed: [PrefixRule] {
        trashed.valuesByKey.sorted { $0.revision > $1.revision }.map(\.rule)
    }

    /// A longer prefix that has got its rule since one of the `removed` rules ended.
    func rule(addedInside former: PrefixRule) -> PrefixRule? {
        let end: Int64 =
            trashed[ByteSlice(PrefixRule.removedPrefix + (former.id ?? ""))]?.revision ?? 0
        return rules.first { rule in
            !rule.isAt(former.prefix) && rule.prefix.utf8.starts(with: former.prefix.utf8)
                && creations[ByteSlice(PrefixRule.storedPrefix + rule.prefix)] ?? 0 > end
        }
    }

    /// Sorted by prefix; beyond the limit, which only a direct write can exceed, valid rules come first.
    var rules: [PrefixRule] {
        let all = stored.valuesByKey
        let limit = CachePrefixResource.countMax + all.count(where: \.prefix.isEmpty)
        return (all.filter { $0.problem == nil } + all.filter { $0.problem != nil }).prefix(limit)
            .sorted { ByteSlice($0.prefix) < ByteSlice($1.prefix) }
    }

    mutating func put(_ entry: KeyValue) {
        if entry.key == RuleLayout.key { layout = RuleLayout(entry) }
        let decoder = BoundedDecoder(keys: .snakeCase)
        let rule = try? decoder.decode(PrefixRule.self, from: entry.value.array)
        let isValid = rule.map {
            $0.problem == nil && entry.key == ByteSlice(PrefixRule.storedPrefix + $0.prefix)
        }
        stored[entry.key.compacted] = isValid == true ? rule : .invalid(at: entry.key)
        if stored[entry.key] != nil { creations[entry.key.compacted] = entry.createRevision }
        let isRemoved = rule.map {
            $0.durable != nil && entry.key == ByteSlice(PrefixRule.removedPrefix + ($0.id ?? ""))
        }
        trashed[entry.key.compacted] =
            isRemoved == true ? rule.map { ($0, entry.modRevision) } : nil
    }

    mutating func remove(_ key: ByteSlice) {
        if key == RuleLayout.key { layout = RuleLayout() }
        stored.release(key)
        trashed.release(key)
        creations.release(key)
    }
}

/// Where a key is kept.
enum KeyHome {
    case volatile
    indirect case backed(PrefixRule)
    case durable(DurablePrefix)

    var backedRule: PrefixRule? { if case .backed(let rule) = self { rule } else { nil } }
    var prefix: DurablePrefix? { if case .durable(let prefix) = self { prefix } else { nil } }
}

/// One tenant's rules on this node, of which the longest match gives a key its home.
///
/// Keys under no rule are volatile; only a cluster that is being upgraded serves any.
final class TenantRules: Sendable {
    let durable: [(prefix: DurablePrefix, clears: Bool)]

    /// In the order of their prefixes.
    let all: [PrefixRule]
    let layout: RuleLayout

    /// Why no command can run, while the tenant's `DefaultRule` is withheld.
    let refusal: CommandError?

    /// Whether any key can be volatile or backed.
    let hasMemory: Bool

    /// The same on all nodes that have the same rules.
    let fingerprint: UInt64

    /// A prefix precedes those that enclose it.
    private let homes: [(prefix: ByteSlice, home: KeyHome)]

    init(
        _ all: [PrefixRule] = [],
        layout: RuleLayout = RuleLayout(),
        refusal: CommandError? = nil
    ) {
        (self.all, self.layout, self.refusal) = (all, layout, refusal)
        durable = all.compactMap { rule in rule.durable.map { ($0, rule.clears) } }
        hasMemory = durable.count < all.count || all.first?.prefix.isEmpty != true
        homes = all.reversed().map { rule in
            let backed = rule.isBacked ? KeyHome.backed(rule) : nil
            return (
                ByteSlice(rule.prefix), rule.durable.map(KeyHome.durable) ?? backed ?? .volatile
            )
        }
        var writer = ByteWriter()
        for rule in all {
            for text in [rule.prefix, rule.id ?? rule.keyspace] {
                writer.lengthPrefixed(ByteSlice(text))
            }
            writer.varint(UInt64(rule.delayMs ?? 0))
            if rule.compacts { writer.byte(0) }
            if rule.clears { writer.byte(1) }
        }
        if layout.number > 0 { writer.varint(layout.number) }
        fingerprint = FNV1a.hash(of: writer.slice)
    }

    var backed: [PrefixRule] { all.filter(\.isBacked) }

    /// A backed rule counts only in database 0.
    func home(of key: ByteSlice, in database: UInt8) -> KeyHome {
        for (prefix, home) in homes where key.hasPrefix(prefix) {
            if database != 0, case .backed = home { continue }
            return home
        }
        return .volatile
    }

    func backedRule(for key: CacheKey) -> PrefixRule? {
        home(of: key.bytes, in: key.database).backedRule
    }

    func isVolatile(_ key: CacheKey) -> Bool {
        if refusal == nil, case .volatile = home(of: key.bytes, in: key.database) {
            true
        } else {
            false
        }
    }
}
