internal import MartletController
public import MartletHost
internal import MartletModel

/// The part of a catalog that a request selects, with its new names and adapted to the target cluster.
public struct RestorePlan: Sendable {
    public var catalog: BackupCatalog

    /// Whether tenants are restored with their users, ACLs and quotas, rather than only data.
    public let includesAccess: Bool

    /// What is restored differently from how it was backed up, or not at all.
    public var notes: [String] = []

    /// The target's cluster settings that differ from their defaults, before the restore.
    private let clusterSettings: [String: String]

    public init(
        _ request: RestoreRequest,
        from all: BackupCatalog,
        nodeCount: Int,
        clusterSettings: [String: String] = [:],
        hasTopics: Bool = false
    ) throws(CLIError) {
        catalog = all
        self.clusterSettings = clusterSettings
        includesAccess =
            request.topic == nil && request.keyspace == nil && request.cachePrefix == nil
        if let prefix = request.cachePrefix {
            catalog.settings = [:]
            catalog.tenants = [try Self.select(prefix: prefix, request, from: all)]
        } else if let name = request.tenant ?? request.topic ?? request.keyspace {
            catalog.settings = [:]
            catalog.tenants = [try Self.select(name, request, from: all)]
        }
        let factor = "default.replication.factor"
        if let value = catalog.settings[factor].flatMap({ Int($0) }), value > nodeCount {
            catalog.settings[factor] = nil
            notes.append("the cluster had \(factor)=\(value), which needs more nodes")
        }
        for index in catalog.tenants.indices {
            catalog.tenants[index] = adapt(
                catalog.tenants[index],
                nodeCount: nodeCount,
                ignoresPlacement: request.ignorePlacement == true
            )
        }
        catalog.settings = catalog.settings.filter { !InternalSetting.includes($0.key) }
        if hasTopics { protectExistingTopics() }
        keepRetention(of: RetentionDefaults(all.settings))
        for name in InternalSetting.names { setInTopics(name, to: nil) }
        for (name, value) in (request.topicSettings ?? [:]).sorted(by: { $0.key < $1.key }) {
            if value.isEmpty,
                !catalog.tenants.flatMap(\.topics).contains(where: { $0.settings[name] != nil })
            {
                notes.append("no topic has a setting \(name) to remove")
            }
            setInTopics(name, to: value.isEmpty ? nil : value)
        }
        notes += catalog.tenants.flatMap(\.omissions)
    }

    /// The chunks that the restore reads.
    public var chunks: [BackupCatalog.Chunk] { catalog.chunks }

    /// The settings of a topic that the target can check before it has the backup's cluster settings.
    public func checkableSettings(of topic: BackupCatalog.Topic) -> [String: String] {
        guard catalog.settings.keys.contains(where: { clusterSettings[$0] == nil }) else {
            return topic.settings
        }
        // A local limit is compared with the default retention, and regions with the store's.
        var settings = topic.settings.filter { !$0.key.hasPrefix("local.retention.") }
        if settings[PlacementPolicy.regionsSetting] != nil {
            settings["remote.storage.enable"] = nil
        }
        return settings
    }

    private mutating func setInTopics(_ name: String, to value: String?) {
        for tenant in catalog.tenants.indices {
            for topic in catalog.tenants[tenant].topics.indices {
                catalog.tenants[tenant].topics[topic].settings[name] = value
            }
        }
    }

    /// Leaves out the backup's retention defaults if they would delete records of the target's own topics.
    private mutating func protectExistingTopics() {
        let restored = RetentionDefaults(catalog.settings.merging(clusterSettings) { $1 })
        guard !RetentionDefaults(clusterSettings).topicSettings(against: restored).isEmpty else {
            return
        }
        for name in RetentionDefaults.names where clusterSettings[name] == nil {
            guard let value = catalog.settings.removeValue(forKey: name) else { continue }
            notes.append("cluster setting \(name)=\(value) is left out, to protect existing topics")
        }
    }

    /// Gives topics the defaults that they had, where the target's would delete restored records.
    private mutating func keepRetention(of original: RetentionDefaults) {
        let restored = catalog.settings.merging(clusterSettings) { _, existing in existing }
        let needed = original.topicSettings(against: RetentionDefaults(restored))
        for (name, value) in needed.sorted(by: { $0.key < $1.key }) {
            var isAdded = false
            for tenant in catalog.tenants.indices {
                for topic in catalog.tenants[tenant].topics.indices
                where catalog.tenants[tenant].topics[topic].settings[name] == nil {
                    catalog.tenants[tenant].topics[topic].settings[name] = value
                    isAdded = true
                }
            }
            guard isAdded else { continue }
            notes.append("topics without \(name) get the backed-up cluster's default, \(value)")
        }
    }

    private static func select(
        _ name: String,
        _ request: RestoreRequest,
        from all: BackupCatalog
    ) throws(CLIError) -> BackupCatalog.Tenant {
        let kind = request.tenant != nil ? "tenant" : request.topic != nil ? "topic" : "keyspace"
        let missing = CLIError(
            failure: "backup \(request.backup) has no \(kind) '\(name)'",
            cause: "it did not exist when the backup was taken",
            fix: "see what it has: martlet backup show \(request.backup)"
        )
        let (owner, local) =
            request.tenant != nil
            ? (name, "") : TenantName.split(name) ?? (TenantName.ofDefault, name)
        guard var whole = all.tenants.first(where: { $0.name == owner }) else { throw missing }
        guard request.tenant == nil else {
            whole.name = request.newName ?? name
            return whole
        }
        let item = "\(kind) \(whole.qualify(local))"
        guard whole.omitted?.contains(item) != true else {
            throw CLIError(
                failure: missing.failure,
                cause: "it was left out, because \(whole.reason(forOmitting: item))",
                fix: "choose another backup: martlet backup list"
            )
        }
        var part = BackupCatalog.Tenant(name: owner)
        let newName = request.newName ?? local
        if request.keyspace != nil {
            guard var keyspace = whole.keyspaces.first(where: { $0.name == local }) else {
                throw missing
            }
            keyspace.name = newName
            part.keyspaces = [keyspace]
            return part
        }
        guard var topic = whole.topics.first(where: { $0.name == local }) else { throw missing }
        topic.name = newName
        // A restore must not continue an unfinished one that ends elsewhere.
        if let time = request.toMs { topic.id += "@\(time)" }
        (part.topics, part.inconsistency) = ([topic], whole.inconsistency)
        let renamed = { (group: BackupCatalog.Group) in
            var offsets = group.offsets.filter { $0.topic == local }
            for index in offsets.indices { offsets[index].topic = newName }
            return BackupCatalog.Group(id: group.id, offsets: offsets)
        }
        part.groups = whole.groups.map(renamed)
        part.shareGroups = whole.shareGroups?.map(renamed)
        return part
    }

    private static func select(
        prefix: String,
        _ request: RestoreRequest,
        from all: BackupCatalog
    ) throws(CLIError) -> BackupCatalog.Tenant {
        let owner = request.tenant ?? TenantName.ofDefault
        guard let whole = all.tenants.first(where: { $0.name == owner }),
            let rule = whole.durablePrefixes?.first(where: {
                $0.prefix.utf8.elementsEqual(prefix.utf8)
            })
        else {
            throw CLIError(
                failure: "backup \(request.backup) has no durable prefix '\(prefix)'",
                cause: "tenant \(owner) did not have it when the backup was taken",
                fix: "see what it has: martlet backup show \(request.backup)"
            )
        }
        var part = BackupCatalog.Tenant(name: owner)
        (part.durablePrefixes, part.keyspaces) = ([rule], whole.keyspaces(of: rule))
        for partition in rule.partitions
        where !part.keyspaces.contains(where: { $0.name == partition.keyspaceName }) {
            let item = "keyspace \(whole.qualify(partition.keyspaceName))"
            part.omitted = (part.omitted ?? []) + [item]
            part.unavailable = part.unavailable ?? [:]
            part.unavailable?[item] = whole.unavailable?[item] ?? "the partition was missing"
        }
        return part
    }

    private mutating func adapt(
        _ original: BackupCatalog.Tenant,
        nodeCount: Int,
        ignoresPlacement: Bool
    ) -> BackupCatalog.Tenant {
        var tenant = original
        if ignoresPlacement { tenant.regions = [] }
        for topic in tenant.topics where SystemTopic.isReserved(topic.name) {
            notes.append(
                "topic \(topic.name) is the cluster's own; restore it with --topic and --as"
            )
        }
        tenant.topics.removeAll { SystemTopic.isReserved($0.name) }
        for (index, var topic) in tenant.topics.enumerated() {
            let subject = "topic \(tenant.qualify(topic.name))"
            topic.replicas = ignoresPlacement ? nil : fit(topic.replicas, of: subject, nodeCount)
            if ignoresPlacement {
                topic.settings[PlacementPolicy.regionsSetting] = nil
                topic.settings[PlacementPolicy.leaderRegionSetting] = nil
            }
            tenant.topics[index] = topic
        }
        for (index, var keyspace) in tenant.keyspaces.enumerated() {
            let subject = "keyspace \(tenant.qualify(keyspace.name))"
            keyspace.replicas =
                ignoresPlacement ? nil : fit(keyspace.replicas, of: subject, nodeCount)
            if ignoresPlacement { (keyspace.regions, keyspace.leaderRegion) = ([], nil) }
            tenant.keyspaces[index] = keyspace
        }
        return tenant
    }

    /// Nil follows the size of the cluster, so the resource gains replicas when nodes are added.
    private mutating func fit(_ replicas: Int?, of subject: String, _ nodeCount: Int) -> Int? {
        guard let replicas else { return nil }
        if replicas < min(3, nodeCount) {
            notes.append("\(subject) keeps its replica count of \(replicas)")
        }
        guard replicas > nodeCount else { return replicas }
        notes.append("\(subject) had \(replicas) replicas, and now follows the size of the cluster")
        return nil
    }
}

extension BackupCatalog.Tenant {
    /// The name by which a cluster admin knows one of this tenant's resources.
    public func qualify(_ local: String) -> String {
        name == TenantName.ofDefault ? local : "\(name)/\(local)"
    }
}
