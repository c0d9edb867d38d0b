internal import MartletController
internal import MartletHost
public import MartletModel

/// Whether deleting a topic, keyspace or tenant can be undone.
public enum Recoverability: Sendable, Equatable {
    case permanent
    case trash(milliseconds: Int64)

    /// The cluster's settings could not be read.
    case unknown

    /// Takes the value of `trash.retention.ms`, or nil for a server without that setting.
    public init(retention: Int64?) {
        self = retention.flatMap { $0 > 0 ? .trash(milliseconds: $0) : nil } ?? .permanent
    }

    public var sentence: String {
        switch self {
        case .permanent: return "this cannot be undone, because the cluster's trash is off"
        case .unknown:
            return "this cannot be undone unless the cluster's trash is on, which could not be read"
        case .trash(let milliseconds):
            let units: [(length: Int64, name: String)] = [
                (86_400_000, "day"), (3_600_000, "hour"), (60_000, "minute"), (1_000, "second"),
            ]
            let (length, name) = units.first { milliseconds % $0.length == 0 } ?? (1, "millisecond")
            return "it can be restored from the trash for "
                + "\(Count.of(Int(milliseconds / length), name)), unless its space is needed sooner"
        }
    }
}

// The plans that the commands and the routes of topics, keyspaces and the trash share.
extension LossPlan {
    public static func deleting(topic name: String, _ recovery: Recoverability) -> LossPlan {
        let contents = "topic \(name) is deleted with its records and its consumers' offsets"
        return LossPlan("delete topic \(name)", effects: [contents, recovery.sentence])
    }

    /// `listed` has the names of the other keyspaces, in the same form.
    public static func dropping(
        keyspace name: String,
        _ recovery: Recoverability,
        among listed: [String]
    ) -> LossPlan {
        let title = KeyspaceName.title(of: name)
        let contents = "\(title) is deleted with its keys, history, leases and etcd users"
        let dependents = SystemKeyspaceName(rawValue: TenantName.localName(of: name))?.dependents
        var plan = LossPlan(
            "drop \(title)",
            effects: [contents, dependents, recovery.sentence].compactMap(\.self)
        )
        let isPartition = { (name: String) in DurablePartition(storedName: name) != nil }
        let siblings = listed.lazy.filter {
            TenantName.split($0)?.tenant == TenantName.split(name)?.tenant
        }
        let loss: String? =
            if isPartition(name) {
                "it is a partition of a durable cache prefix: its share of the keys is deleted, and commands on them fail"
            } else if TenantName.localName(of: name) == SystemKeyspaceName.cache.rawValue,
                siblings.contains(where: isPartition)
            {
                "the cache loses its prefixes, and rejects commands until they are restored or set again"
            } else {
                nil
            }
        let fix = "change prefixes with 'martlet cache prefix', and delete keys through the cache"
        if let loss { plan.add(.loss, CachePrefixResource.dataRisk, loss, fix: fix) }
        return plan
    }

    public static func purging(_ items: [TrashSummary]) -> LossPlan {
        LossPlan(
            "purge \(Count.of(items.count, "item")) from the trash",
            effects: items.map { "\($0.title) is erased, and cannot be restored" }
        )
    }
}

extension TrashSummary {
    /// The name that tells it from other deletions, such as `orders~7`; metrics and reports use it too.
    public var label: String { Trash.mark(name, id) }

    /// How messages name it, such as `topic orders~7`.
    public var title: String {
        partition == nil ? "\(kind) \(label)" : KeyspaceName.title(of: name)
    }

    var partition: DurablePartition? {
        kind == TrashItem.Kind.keyspace.name ? DurablePartition(storedName: name) : nil
    }
}

extension SystemKeyspaceName {
    /// What stops working without the keyspace.
    fileprivate var dependents: String {
        switch self {
        case .schemas:
            "it holds the schema registry: records that refer to its schemas can no longer be "
                + "decoded, and topics that validate schemas reject them"
        case .flags: "it holds the feature flags: applications fall back to their defaults"
        case .services:
            "it holds the service catalogue: DNS and xDS stop returning its instances"
        case .cache:
            "it holds the cache's settings: backed prefixes are no longer stored in their keyspaces"
        }
    }
}
