/// What a quota limits; the raw values are stored.
///
/// Rates, connections and watches are counted on each node, and the others across the cluster.
public enum QuotaKind: UInt8, Sendable, CaseIterable {
    case requestsPerSecond = 1
    case writeBytesPerSecond
    case readBytesPerSecond
    case connections
    case watches

    /// The size of one replica of each partition and keyspace.
    case storageBytes
    case partitions
    case keyspaces

    /// Stored data belongs to a tenant, not to the user that wrote it.
    public var appliesToUsers: Bool { rawValue < QuotaKind.storageBytes.rawValue }

    /// The name in commands and messages.
    public var name: String {
        switch self {
        case .requestsPerSecond: "request-rate"
        case .writeBytesPerSecond: "write-rate"
        case .readBytesPerSecond: "read-rate"
        case .connections: "connections"
        case .watches: "watches"
        case .storageBytes: "storage"
        case .partitions: "partitions"
        case .keyspaces: "keyspaces"
        }
    }
}

/// A set of limits; a kind without a value is unlimited.
public struct Quotas: Sendable, Equatable {
    /// Indexed by raw value, with zero for no limit.
    private var values = [UInt64](repeating: 0, count: QuotaKind.allCases.count + 1)

    public init() {}

    public init(_ limits: [QuotaKind: UInt64]) {
        for kind in QuotaKind.allCases { self[kind] = limits[kind] }
    }

    /// Setting zero removes the limit, like setting nil.
    public subscript(kind: QuotaKind) -> UInt64? {
        get { values[Int(kind.rawValue)] == 0 ? nil : values[Int(kind.rawValue)] }
        set { values[Int(kind.rawValue)] = newValue ?? 0 }
    }

    /// The kinds that are limited.
    public var kinds: [QuotaKind] { QuotaKind.allCases.filter { self[$0] != nil } }

    public var isEmpty: Bool { values.allSatisfy { $0 == 0 } }
}

/// The limits on one user of a tenant.
public struct UserQuotas: Sendable, Equatable {
    /// Stands for each user that has no limit of its own; no user has an empty name.
    public static let everyUser = ""

    public let user: String
    let principal: ACLPrincipal
    public var quotas: Quotas

    public init(user: String, quotas: Quotas) {
        self.user = user
        principal = ACLPrincipal(ACLBinding.principal(of: user))
        self.quotas = quotas
    }
}
