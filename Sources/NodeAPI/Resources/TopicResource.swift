public import MartletClientCore
internal import MartletController
internal import MartletHost
internal import MartletModel

/// A topic; the cluster's defaults apply to what is nil when it is created.
public struct TopicResource: DeclaredResource, CollectedResource, Equatable {
    public static let collection = "topics"
    public static let takesTenant = true
    public static let fields: [ResourceField] = [
        .init("name", .string, .required, "The topic's name.", isIdentity: true),
        .init(
            "partitions",
            .integer(1...Int64(Int32.max)),
            .unmanaged,
            "The partition count, which can only be increased. If it is omitted, a new topic gets "
                + "the cluster's default and an existing one keeps its count.",
            flag: .init(
                short: "p",
                help:
                    "The partition count, which can only be increased. A new topic has the cluster's."
            )
        ),
        .init(
            "replicas",
            .integer(1...Int64(Int16.max)),
            .unmanaged,
            "The replicas of each partition. If it is omitted, a new topic gets the cluster's "
                + "default and an existing one keeps its count.",
            flag: .init(
                short: "r",
                alias: "replication-factor",
                help: "The replication factor. A new topic has the cluster's."
            )
        ),
        .init(
            "settings",
            .stringMap,
            .defaulted([:]),
            "Topic settings such as `retention.ms`. Those that it lacks have their defaults.",
            flag: .init(syntax: .custom)
        ),
    ]

    /// The topic setting that changes the number of replicas.
    public static let replicasSetting = "replication.factor"

    /// The topic setting that lists the regions which may hold replicas.
    public static let regionsSetting = "placement.regions"
    public static let leaderRegionSetting = "placement.leader.region"

    public var name: String
    public var partitions: Int32?
    public var replicas: Int16?
    public var settings: [String: String]?

    public init(
        name: String,
        partitions: Int32? = nil,
        replicas: Int16? = nil,
        settings: [String: String]? = nil
    ) {
        self.name = name
        self.partitions = partitions
        self.replicas = replicas
        self.settings = settings
    }

    public static func isValid(name: String) -> Bool { TopicName.isSound(name) }

    /// Removes the regions if they are those that the topic gets from its tenant without naming any.
    public mutating func omitRegions(inheritedFrom tenantRegions: [String]) {
        if Set(regions) == Set(tenantRegions) { settings?[Self.regionsSetting] = nil }
    }

    var regions: [String] {
        settings?[Self.regionsSetting]?.split(separator: ",").map(String.init) ?? []
    }

    /// Takes the values of `wanted` that the cluster has stored in another spelling.
    ///
    /// The cluster trims values and list items, converts units, and stores `true` and `false` in lower case.
    public mutating func adoptSpelling(of wanted: [String: String]) {
        for (name, value) in wanted {
            let items = value.split(separator: ",", omittingEmptySubsequences: false)
            let list = items.map(\.trimmed).joined(separator: ",")
            let forms = [
                Bool(list.lowercased()).map { "\($0)" } ?? list,
                SettingUnit.plain(value.trimmed, of: name),
            ]
            if let stored = settings?[name], forms.contains(stored) { settings?[name] = value }
        }
    }

    /// The change that gives `current` the fields that are set here.
    public func update(since current: TopicResource) -> TopicUpdate {
        var edits = settings?.changes(since: current.settings) ?? [:]
        if let replicas, replicas != current.replicas {
            edits[Self.replicasSetting] = "\(replicas)"
        }
        let count = partitions == current.partitions ? nil : partitions
        return TopicUpdate(name: name, partitions: count, settings: edits)
    }

    /// The rules that the settings leave out; the cluster adds what the others would delete.
    public func plan(since current: TopicResource?) -> LossPlan {
        var plan = LossPlan("update")
        guard let settings, let old = current?.settings else { return plan }
        for (name, value) in old.sorted(by: { $0.key < $1.key }) where settings[name] == nil {
            plan.add(removing: name, was: value)
        }
        return plan
    }

    public func validate() throws(ManifestError) {
        guard Self.isValid(name: name) else {
            throw ManifestError(
                "invalid topic name '\(name)': expected 1 to 249 letters, digits, dots, underscores and hyphens"
            )
        }
        if let rangeProblem { throw ManifestError("topic \(name): \(rangeProblem)") }
        try TopicUpdate(name: name, partitions: nil, settings: settings ?? [:]).validate()
    }
}

/// A change of an existing topic.
public struct TopicUpdate: Sendable, Equatable {
    public var name: String

    /// Nil keeps the count.
    public var partitions: Int32?

    /// Nil restores a setting's default.
    public var settings: [String: String?]

    public init(name: String, partitions: Int32?, settings: [String: String?]) {
        self.name = name
        self.partitions = partitions
        self.settings = settings
    }

    /// Kafka's protocol has a 16-bit length for these strings.
    func validate() throws(ManifestError) {
        guard settings.allSatisfy({ max($0.utf8.count, $1?.utf8.count ?? 0) <= Int16.max }) else {
            throw ManifestError("topic \(name): a setting is longer than \(Int16.max) bytes")
        }
    }
}

extension KafkaTopics {
    public func update(_ topic: TopicUpdate, isDryRun: Bool = false) async throws {
        try topic.validate()
        if !topic.settings.isEmpty {
            let settings = topic.settings.sorted { $0.key < $1.key }.map { ($0.key, $0.value) }
            try await cluster.settings.setTopic(topic.name, settings, isDryRun: isDryRun)
        }
        if let count = topic.partitions {
            try await grow(topic.name, to: count, isDryRun: isDryRun)
        }
    }
}
