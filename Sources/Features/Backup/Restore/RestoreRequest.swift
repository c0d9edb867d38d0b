internal import MartletClientCore
internal import MartletController

/// What to restore from a backup; without a tenant, topic, keyspace or prefix it is the whole cluster.
public struct RestoreRequest: Codable, Sendable, Equatable {
    public static let latest = "latest"
    static let prefixKind = "cache-prefix"

    /// An ID, or `latest`.
    public var backup: String
    public var tenant: String?

    /// `NAME`, or `TENANT/NAME`.
    public var topic: String?
    public var keyspace: String?

    /// A durable prefix of `tenant`, or else of the default tenant.
    public var cachePrefix: String?

    /// The new name of the tenant, or of the topic or keyspace within its tenant.
    public var newName: String?

    /// The least rise of the keyspaces' revisions; 0 keeps them, and the history.
    public var bumpRevision: Int64?
    public var markCompacted: Bool?

    /// Whether resources that exist are left alone, instead of failing the restore.
    public var skipExisting: Bool?

    /// Whether topics and keyspaces that exist lose their contents to the backup's.
    public var replace: Bool?

    /// Settings that every restored topic gets; an empty value removes the backup's.
    public var topicSettings: [String: String]?

    /// Whether a restore that fails or is cancelled leaves its unfinished resources, so that it can resume.
    public var keepPartial: Bool?

    /// Whether to drop the regions and replica counts of tenants, topics and keyspaces.
    public var ignorePlacement: Bool?

    /// Whether to check the data only while it is written, instead of also downloading it first.
    public var skipVerify: Bool?
    public var dryRun: Bool?

    /// Ends each partition of the topic before its first record after this time, in milliseconds since 1970.
    public var toMs: Int64?

    /// The names of the plan's risks that do not stop the restore.
    public var accept: [String]?

    /// That of a dry run; the restore fails if it would now replace anything else.
    public var planDigest: String?

    public init(backup: String) { self.backup = backup }

    /// What is selected, under the name that a cluster admin sees; nil for the whole cluster.
    public var selection: (kind: String, name: String)? {
        if let cachePrefix {
            return (Self.prefixKind, "\(tenant ?? TenantName.ofDefault)/\(cachePrefix)")
        }
        if let tenant { return ("tenant", tenant) }
        guard let name = topic ?? keyspace else { return nil }
        let isOfDefault = name.hasPrefix("\(TenantName.ofDefault)/")
        return (
            topic != nil ? "topic" : "keyspace", isOfDefault ? TenantName.localName(of: name) : name
        )
    }

    /// What the restore writes to, such as `topic acme/orders`, or `cluster`.
    public var target: String {
        guard let (kind, name) = selection else { return "cluster" }
        let owner = TenantName.split(name).map { "\($0.0)/" } ?? ""
        return "\(kind) \(newName.map { owner + $0 } ?? name)"
    }

    /// Those of a group's offsets that the restore can need; nil if it restores no groups.
    public func selected(_ offsets: [BackupCatalog.GroupOffset]) -> [BackupCatalog.GroupOffset]? {
        guard keyspace == nil, cachePrefix == nil else { return nil }
        guard let name = topic.map({ TenantName.localName(of: $0) }) else { return offsets }
        return offsets.filter { $0.topic == name }
    }

    /// Whether the target's name differs from the one in the backup.
    public var isRenaming: Bool {
        guard let newName, let (_, name) = selection else { return false }
        return newName != TenantName.localName(of: name)
    }

    /// Why the request is invalid; nil if it is valid.
    public var problem: String? {
        guard backup == Self.latest || BackupSummary.isValidID(backup) else {
            return "a backup's ID looks like 20270131-020000-9f3c01d2, or is 'latest'"
        }
        guard
            cachePrefix == nil
                || topic == nil && keyspace == nil && newName == nil
                    && topicSettings?.isEmpty != false
        else {
            return
                "a cache prefix is restored under its own name, and without a topic, topic settings or a keyspace"
        }
        guard !isRenaming || DurablePartition(keyspaceName: newName ?? "") == nil else {
            return "the new name is that of a durable prefix's partition"
        }
        let selected = [tenant, topic, keyspace].compactMap(\.self)
        guard selected.count <= 1 else {
            return "give only one of a tenant, a topic and a keyspace"
        }
        guard newName == nil || selected.count == 1 else {
            return "a new name needs a tenant, a topic or a keyspace"
        }
        guard !(selected + [newName].compactMap(\.self)).contains(""),
            newName?.contains("/") != true
        else { return "names must not be empty, and a new name cannot have a tenant" }
        guard toMs.map({ topic != nil && $0 >= 0 }) ?? true else {
            return "--to needs a topic, and a time after 1970"
        }
        guard bumpRevision == nil || topic == nil else { return "a topic has no revisions" }
        guard replace != true || (skipExisting != true && skipVerify != true) else {
            return "--replace cannot be combined with --skip-existing or --skip-verify"
        }
        guard keyspace == nil || topicSettings?.isEmpty != false else {
            return "a keyspace has no topic settings"
        }
        for name in [PartitionImporter.sourceSetting, PlacementPolicy.replicasSetting]
        where topicSettings?[name] != nil {
            return "a restore cannot override \(name)"
        }
        return KeyspaceImporter.Options.problem(
            ofBump: bumpRevision ?? 1,
            compacts: markCompacted == true
        )
    }
}

/// The fields of a `RestoreRequest` that are given again when it is resumed.
public struct RestoreConsent: Codable, Sendable {
    public var dryRun: Bool?
    public var accept: [String]?
    public var planDigest: String?

    public init() {}
}
