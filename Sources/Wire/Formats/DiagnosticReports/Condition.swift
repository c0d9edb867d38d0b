/// The checks of the health model, in the order in which they are shown; their names are stable.
public enum Check: String, Sendable, CaseIterable {
    case quorum, replication, fsync, disk, descriptors
    case clockSkew = "clock-skew"
    case certificates
    case versionSkew = "version-skew"
    case hangingTransactions = "hanging-transactions"
    case hotPartitions = "hot-partitions"
    case openAccess = "open-access"
    case deletion, memory, keyspaces
    case storageQuotas = "storage-quotas"
    case minISR = "min-isr"
    case integrity, overload, connections
    case keyService = "key-service"
    case backups, tiering, mirrors, queues
    case writeBack = "write-back"
    case audit, moves, addresses
    case replicaLimit = "replica-limit"

    /// All but the advice on how a cluster is used, which only `doctor` gives.
    public static let health = allCases.filter { $0 != .hotPartitions && $0 != .openAccess }

    /// The checks that have conditions of single tenants.
    public static let ofTenants: [Check] = [
        .replication, .disk, .memory, .keyspaces, .storageQuotas, .minISR, .integrity,
        .connections, .backups, .mirrors, .queues, .writeBack,
    ]

    /// The checks that are critical when groups that have a leader reject writes.
    public static let ofWrites: [Check] = [.disk, .memory, .keyspaces, .minISR]
}

/// A problem that a node has found, and its fix.
public struct Condition: Codable, Sendable, Equatable {
    public enum Severity: String, Codable, Sendable {
        case warning

        /// Writes are rejected, or data is at risk now.
        case critical
    }

    /// The name of a `Check`, which may be one of a newer version.
    public var check: String
    public var severity: Severity
    public var finding: String

    /// It begins with "run" if it must be run with a login of `tenant`.
    public var fix: String

    /// What it is about, if other nodes may report the same; nil if it is about the reporting node.
    public var subject: String?

    /// The tenant that may see it, and by whose names it speaks; nil if it is only for cluster admins.
    public var tenant: String?

    /// The key that it is about, quoted and escaped, if the caller may read it.
    ///
    /// It is stored data, and so is kept out of `finding`, which debug bundles contain.
    public var key: String?

    public init(_ check: Check, _ severity: Severity, _ finding: String, fix: String) {
        self.check = check.rawValue
        self.severity = severity
        self.finding = finding
        self.fix = fix
    }

    public func about(_ subject: String?, of tenant: String? = nil) -> Condition {
        var condition = self
        (condition.subject, condition.tenant) = (subject, tenant)
        return condition
    }
}
