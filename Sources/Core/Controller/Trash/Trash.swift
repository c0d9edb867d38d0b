public import MartletModel

/// The number of one deletion; an item that is restored and deleted again gets another.
public struct TrashID: Identifier {
    public let number: UInt64
    public init(_ number: UInt64) { self.number = number }
}

/// A deleted topic, keyspace or tenant that can still be restored (docs/design/administration.md).
///
/// Its records stay in the image under marked names, so they are replicated and placed like any other.
public struct TrashItem: KeyedRecord {
    /// The raw values are on disk.
    public enum Kind: UInt8, Sendable {
        case topic = 1
        case keyspace

        /// Needs `FeatureLevel.safeDefaults`.
        case tenant

        public var name: String {
            switch self {
            case .topic: "topic"
            case .keyspace: "keyspace"
            case .tenant: "tenant"
            }
        }
    }

    /// What was deleted, and until when it is kept; times are milliseconds since the Unix epoch.
    public struct Deletion: Sendable, Equatable {
        public let kind: Kind

        /// With the tenant's prefix.
        public let name: String
        public let time: Int64
        public let deadline: Int64

        public init(_ kind: Kind, _ name: String, at time: Int64, until deadline: Int64) {
            self.kind = kind
            self.name = name
            self.time = time
            self.deadline = deadline
        }
    }

    public let id: TrashID
    public let deletion: Deletion

    public init(id: TrashID, _ deletion: Deletion) {
        self.id = id
        self.deletion = deletion
    }

    public var key: TrashID { id }

    /// The name of its record, such as `acme/orders~7`.
    public var storedName: String { Trash.mark(deletion.name, id.number) }

    /// How logs name it, such as `topic acme/orders~7`.
    public var subject: String { "\(deletion.kind.name) \(storedName)" }

    /// A stored name in the tenant whose data it is.
    var ownedName: String { deletion.kind == .tenant ? deletion.name + "/" : deletion.name }
}

/// The cluster's deleted topics, keyspaces and tenants.
public struct Trash: Sendable, Equatable {
    /// The cluster setting for how long deletions are kept; 0 makes them permanent.
    public static let retentionSetting = "trash.retention.ms"

    /// A day, in milliseconds.
    public static let defaultRetention: Int64 = 86_400_000

    /// No valid name of a topic or keyspace contains it.
    public static let marker = UInt8(ascii: "~")

    /// Oldest first.
    public private(set) var items: SortedRecords<TrashItem> = []
    private var totals = TenantTotals()

    /// Zero until the first deletion.
    public private(set) var lastID: TrashID

    /// By stored name, the keyspace that had it last, if that was deleted at `FeatureLevel.safeDefaults` or later.
    private var lastHolders: [String: TrashID] = [:]

    /// `lastHolders` are the items for which `isLastHolder` is true.
    public init(
        items: [TrashItem] = [],
        lastID: TrashID = TrashID(0),
        lastHolders: Set<TrashID> = []
    ) {
        self.lastID = lastID
        for item in items {
            put(item)
            if lastHolders.contains(item.id) { noteLastHolder(item) }
        }
    }

    public var wasUsed: Bool { lastID.number > 0 }

    /// Whether the item is a keyspace whose name is known not to have been used since (docs/design/backups.md).
    ///
    /// Otherwise a successor may have removed access that the item still has.
    public func isLastHolder(_ item: TrashItem) -> Bool {
        lastHolders[item.deletion.name] == item.id
    }

    mutating func noteLastHolder(_ item: TrashItem) { lastHolders[item.deletion.name] = item.id }

    mutating func noteTaken(keyspace name: String) { lastHolders[name] = nil }

    /// A tenant's topics and keyspaces.
    public func items(of tenant: TenantRecord) -> [TrashItem] {
        items.filter {
            $0.deletion.kind != .tenant && tenant.localName(of: $0.deletion.name) != nil
        }
    }

    public func count(of tenant: TenantRecord) -> Int { totals[tenant].count }

    mutating func add(_ deletion: TrashItem.Deletion) -> TrashItem {
        lastID = TrashID(lastID.number + 1)
        let item = TrashItem(id: lastID, deletion)
        put(item)
        return item
    }

    private mutating func put(_ item: TrashItem) {
        remove(item.id)
        items.put(item)
        totals.add(RecordTotals(count: 1), of: item.ownedName)
    }

    mutating func remove(_ id: TrashID) {
        guard let item = items[key: id] else { return }
        items.remove(id)
        if isLastHolder(item) { lastHolders[item.deletion.name] = nil }
        totals.add(RecordTotals(count: 1), of: item.ownedName, times: -1)
    }

    /// Derives a name that no client can use.
    public static func mark(_ name: String, _ number: UInt64) -> String {
        "\(name)\(Unicode.Scalar(marker))\(number)"
    }
}

/// A change of the trash.
public enum TrashChange: Sendable, Equatable {
    case deleted(TrashItem.Deletion)

    /// The keyspace `copy` goes to the trash under the name of the one whose former contents it has.
    case replaced(TrashItem.Deletion, copy: String)

    /// Both names are without the tenant's prefix; what has `name` now gets `existingName`.
    case restored(TrashID, name: String, existingName: String?)

    case purged(TrashID)

    /// Like `purged`, unless automatic deletion is paused when it is applied.
    case expired(TrashID)
}

extension TopicRecord {
    /// Whether it is in the trash, where no client may see it.
    public var isDeleted: Bool { name.utf8.contains(Trash.marker) }

    /// The stored name that it has, or had until it was deleted.
    public var lastLiveName: String {
        String(decoding: name.utf8.prefix { $0 != Trash.marker }, as: UTF8.self)
    }

    /// Identifies the topic in committed offsets and in transactions; it is unique, and never changes.
    public var coordinatorKey: String { pinnedKey ?? name }
}

extension KeyspaceRecord {
    /// Whether it is in the trash, where no client may see it.
    public var isDeleted: Bool { name.utf8.contains(Trash.marker) }
}

extension MetadataImage {
    /// How many milliseconds a deletion stays recoverable; nil if it is permanent.
    public var trashRetention: Int64? {
        let chosen = clusterSetting(Trash.retentionSetting).flatMap { Int64($0) }
        return chosen == 0 ? nil : chosen ?? Trash.defaultRetention
    }

    /// The topics whose `pinnedKey` is set, sorted by it.
    public var topicsWithPinnedKeys: [TopicRecord] { topicTable.withPinnedKeys }

    /// Why the item does not expire; nil if it does.
    public func expiryPause(of item: TrashItem) -> String? {
        let held =
            tenant(in: item).map { topics(of: $0, includingDeleted: true) }
            ?? [topic(named: item.storedName)].compactMap(\.self)
        return held.compactMap { $0.setting(InternalSetting.deletionPause) }.first ?? deletionPause
    }

    /// Nil unless the item is a tenant.
    public func tenant(in item: TrashItem) -> TenantRecord? {
        item.deletion.kind == .tenant ? tenancy.deleted[key: item.deletion.name]?.record : nil
    }

    /// The stored name of the topic or keyspace that a group belongs to.
    public func storedName(of group: GroupID) -> String? {
        partition(of: group)?.topic.name ?? keyspace(of: group)?.name
    }

    /// Whether the group's topic or keyspace is in the trash, by itself or with its tenant.
    public func isInTrash(_ group: GroupID) -> Bool {
        storedName(of: group)?.utf8.contains(Trash.marker) == true
    }

    /// The item whose purge removes the group, unless a pause protects it.
    public func purgeableItem(holding group: GroupID) -> TrashItem? {
        trash.items.first { groups(of: $0).contains(group) && expiryPause(of: $0) == nil }
    }

    /// The groups that hold the item's data.
    public func groups(of item: TrashItem) -> [GroupID] {
        switch item.deletion.kind {
        case .topic: topic(named: item.storedName)?.partitions.map(\.group) ?? []
        case .keyspace: keyspace(named: item.storedName).map { [$0.group] } ?? []
        case .tenant: tenant(in: item).map(groups(of:)) ?? []
        }
    }

    public func contains(_ kind: TrashItem.Kind, named name: String) -> Bool {
        switch kind {
        case .topic: topic(named: name) != nil
        case .keyspace: keyspace(named: name) != nil
        case .tenant: tenancy[name: name] != nil
        }
    }
}

extension Limits {
    /// The later topics and keyspaces in a tenant's trash that displace an item; count quotas leave them out.
    public static let trashItemsOfTenantMax = 1_000

    /// A year, in milliseconds.
    public static let trashRetentionMax: Int64 = 365 * 86_400_000
}
