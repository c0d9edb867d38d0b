internal import MartletController
public import MartletModel

/// A cache prefix's mode and settings.
public struct CachePrefixResource: DeclaredResource, Equatable {
    public enum Mode: String, Codable, Sendable, CaseIterable {
        case volatile
        case writeThrough = "write-through"
        case writeBack = "write-back"
        case durable

        public var hasKeyspace: Bool { self == .writeThrough || self == .writeBack }
    }

    public static let fields: [ResourceField] = [
        .init(
            "prefix",
            .string,
            .required,
            "The beginning of the keys; empty for all others, which is never deleted.",
            example: "'orders:'",
            isIdentity: true
        ),
        .init(
            "mode",
            .choice(Mode.allCases.map(\.rawValue)),
            .required,
            "`durable`, `volatile`, `write-through` or `write-back`. A change keeps the keys.",
            example: "durable"
        ),
        .init(
            "keyspace",
            .string,
            .optional,
            "For write-through and write-back, the keyspace that holds the keys; Terraform requires it.",
            flag: .init(
                help: "The keyspace that holds the keys. (default: the present one, or default)",
                valueName: "name"
            )
        ),
        .init(
            "delay_ms",
            .integer(Int64(delayRangeMs.lowerBound)...Int64(delayRangeMs.upperBound)),
            .optional,
            "For write-back, when a write is flushed.",
            default: defaultDelayMs,
            flag: .init(name: "delay", valueName: "duration", syntax: .duration)
        ),
        .init(
            "compact",
            .bool,
            .defaulted(false),
            "Whether the cache discards the history of the whole keyspace.",
            flag: .init(
                help:
                    "Let the cache discard the history of the whole keyspace, which etcd clients then cannot read.",
                syntax: .negatable
            )
        ),
        .init(
            "clearable",
            .bool,
            .defaulted(false),
            "Whether `FLUSHDB` and `FLUSHALL` delete the stored keys.",
            flag: .init(
                help: "Let FLUSHDB, FLUSHALL and 'cache flush' delete the prefix's stored keys.",
                syntax: .negatable
            )
        ),
        .init(
            "partitions",
            .integer(1...Int64(DurablePartition.countMax)),
            .unmanaged,
            "For a durable prefix, their number; a change splits or merges them.",
            default: defaultPartitions,
            flag: .init(
                help:
                    "For a durable prefix, the number of partitions; another number splits or merges them.",
                valueName: "count"
            )
        ),
        .init(
            "replicas",
            .integer(3...5, only: [3, 5]),
            .unmanaged,
            "3 or 5 for each partition.",
            default: Int(defaultReplicas),
            flag: .init(help: "How many nodes hold each partition.", valueName: "3|5")
        ),
        .init(
            "regions",
            .stringSet,
            .defaulted([]),
            "The only regions that may hold partitions. Default: those of the tenant.",
            risk: LossPlan.regionRisk,
            flag: .regions
        ),
        .init(
            "leader_region",
            .string,
            .optional,
            "The region that should lead the partitions.",
            flag: .leaderRegion
        ),
    ]

    /// The prefixes of one tenant, besides the empty one.
    public static let countMax = 32
    public static let defaultDelayMs = 1_000
    public static let delayRangeMs = 10...60_000
    public static let defaultPartitions = 1
    public static let defaultReplicas: Int64 = 3

    /// The risk of deleting durable keys, or of keeping them only in memory.
    public static let dataRisk = "durable-data"

    /// The risk that Redis clients get the keys that a keyspace has, including some that they have deleted.
    public static let keyspaceRisk: String = "existing-keys"

    /// Nil only in a request that has it in its query.
    public var prefix: String?
    public var mode: Mode
    public var keyspace: String?
    public var delayMs: Int?
    public var compact: Bool?
    public var clearable: Bool?

    /// An existing durable prefix keeps those of these that are nil; an empty value removes a region.
    public var partitions: Int?
    public var replicas: Int64?
    public var regions: [String]?
    public var leaderRegion: String?

    public init(_ prefix: String?, mode: Mode) {
        self.prefix = prefix
        self.mode = mode
    }

    public var name: String { prefix ?? "" }

    /// The fields of each partition's keyspace; the default count is left to grow with a small cluster.
    public var partition: KeyspaceResource {
        KeyspaceResource(
            name: "",
            replicas: replicas == Self.defaultReplicas ? 0 : replicas,
            regions: regions,
            leaderRegion: leaderRegion
        )
    }

    public var policy: KeyspacePolicy { partition.policy ?? KeyspacePolicy() }
    public var hasPlacement: Bool { partition != KeyspaceResource(name: "") }

    /// Whether these are the settings that the empty prefix has until somebody changes them.
    public var isDefault: Bool {
        name.isEmpty && mode == .durable && clearable == true
            && partitions ?? Self.defaultPartitions == Self.defaultPartitions
            && policy == KeyspacePolicy()
    }

    /// Whether a key could be under both prefixes.
    public static func overlap(_ one: String, _ other: String) -> Bool {
        one.utf8.starts(with: other.utf8) || other.utf8.starts(with: one.utf8)
    }

    /// Those of `all` that have shorter prefixes of this one; the first would get its keys.
    public func enclosing(among all: [CachePrefixResource]) -> [CachePrefixResource] {
        all.filter { $0.name.utf8.count < name.utf8.count && Self.overlap($0.name, name) }
            .sorted { $0.name.utf8.count > $1.name.utf8.count }
    }

    /// Removes the regions if they are those that the partitions get from their tenant without naming any.
    public mutating func omitRegions(inheritedFrom tenantRegions: [String]) {
        if regions.map(Set.init) == Set(tenantRegions) { regions = [] }
    }

    /// Checks that the settings are those of the mode, and within their ranges.
    public func validate() throws(ManifestError) {
        let problem: String? =
            if prefix == nil {
                "the field prefix is missing"
            } else if !mode.hasKeyspace,
                keyspace?.isEmpty == false || delayMs != nil || compact == true
            {
                "a \(mode.rawValue) prefix has no keyspace, delay or compaction"
            } else if mode == .volatile, clearable == true {
                "a flush always drops volatile keys: leave out clearable"
            } else if mode == .durable {
                rangeProblem ?? policy.regionProblem
            } else if partitions != nil || hasPlacement {
                "only a durable prefix has partitions, replicas and regions"
            } else {
                mode == .writeBack || delayMs == nil ? rangeProblem : "only write-back has a delay"
            }
        if let problem { throw ManifestError("cache prefix '\(name)': \(problem)") }
    }

    static func requireRoom(for all: [CachePrefixResource]) throws(ManifestError) {
        guard all.count(where: { !$0.name.isEmpty }) <= countMax else {
            throw ManifestError("a tenant can have at most \(countMax) cache prefixes")
        }
    }

    /// Checks a tenant's whole list.
    static func validate(_ all: [CachePrefixResource]) throws(ManifestError) {
        try requireRoom(for: all)
        for (index, each) in all.enumerated() {
            try each.validate()
            if all[..<index].contains(where: { $0.name.utf8.elementsEqual(each.name.utf8) }) {
                throw ManifestError("the cache prefix '\(each.name)' is declared twice")
            }
        }
    }

    /// The prefix with the settings that it leaves out taken from `current`, as far as its mode has them.
    public func completed(from current: CachePrefixResource?) -> CachePrefixResource {
        guard mode != .volatile else { return self }
        var whole = self
        if mode == current?.mode { whole.delayMs = delayMs ?? current?.delayMs }
        let old = mode.hasKeyspace == current?.mode.hasKeyspace ? current : nil
        whole.clearable = clearable ?? old?.clearable
        guard mode.hasKeyspace else { return whole }
        whole.keyspace = keyspace ?? old?.keyspace ?? KeyspaceName.ofDefault
        if whole.keyspace == old?.keyspace { whole.compact = compact ?? old?.compact }
        return whole
    }

    /// What is at risk when the prefix gets these settings.
    public func plan(since current: CachePrefixResource?) -> LossPlan {
        var plan = LossPlan("make prefix '\(name)' \(mode.rawValue)")
        if current?.mode == .durable, mode == .volatile {
            let loss = "its durable keys become volatile, and a node's failure then loses them"
            plan.add(.loss, Self.dataRisk, loss, fix: "declare the prefix as durable")
        }
        if compact == true, current?.compact != true || current?.keyspace != keyspace {
            plan.effects = ["the cache discards the history of all of keyspace \(keyspace ?? "")"]
        }
        return plan
    }
}

/// A prefix as the admin API shows it, in one object with its settings.
public struct CachePrefixStatus: Codable, Sendable {
    /// What only a durable prefix has.
    public struct Partitions: Codable, Sendable {
        /// The part of its keyspaces' names that tells it from other prefixes.
        public var id: String?

        /// The size of one replica of each partition; nil if one did not answer.
        public var bytes: Int64?

        /// The keyspaces that do not exist.
        public var missingPartitions: [String]?
    }

    public struct Activity: Codable, Sendable {
        /// The keys of a durable prefix, without those of longer prefixes; nil if they were not counted.
        public var keys: Int64?

        /// Describes the move of its keys that is under way.
        public var move: String?
    }

    public var settings: CachePrefixResource
    public var partitions = Partitions()
    public var activity = Activity()

    public init(_ settings: CachePrefixResource) { self.settings = settings }

    public init(from decoder: any Decoder) throws {
        settings = try CachePrefixResource(from: decoder)
        partitions = try Partitions(from: decoder)
        activity = try Activity(from: decoder)
    }

    public func encode(to encoder: any Encoder) throws {
        try settings.encode(to: encoder)
        try partitions.encode(to: encoder)
        try activity.encode(to: encoder)
    }
}
