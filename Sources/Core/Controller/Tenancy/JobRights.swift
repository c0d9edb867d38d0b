/// What a node grants to one of its own jobs; no login, token or certificate has any of these.
public struct JobRights: OptionSet, Sendable {
    public let rawValue: UInt8
    public init(rawValue: UInt8) { self.rawValue = rawValue }

    /// Everything in the tenant is allowed, despite ACLs, a keyspace's own users or a suspension.
    public static let fullAccess = JobRights(rawValue: 1 << 0)

    /// The work is not billed, and a client's quotas, shares and request size do not limit it.
    public static let unmetered = JobRights(rawValue: 1 << 1)

    /// Reads form a backup's cut: a quorum confirms offsets, and group listings do not wait for leaders.
    public static let snapshot = JobRights(rawValue: 1 << 2)

    /// Data that was valid under other limits is accepted, and staged data is deleted without the trash.
    public static let restore = JobRights(rawValue: 1 << 3)

    /// An import may replace a keyspace that has data.
    public static let replace = JobRights(rawValue: 1 << 4)
}

extension Identity {
    private static let maintenanceJob = "martlet:services"
    private static let replacementJob = "martlet:replace"

    /// The identity under which a node restores keyspaces in place.
    public static let replacement = job(named: replacementJob, in: .default)

    /// The identity under which a node backs up or restores a tenant.
    public static func backup(in tenant: TenantID) -> Identity {
        job(named: "martlet:backup", in: tenant)
    }

    /// The identity under which a node follows and maintains a tenant's system keyspaces.
    public static func maintenance(in tenant: TenantID) -> Identity {
        job(named: maintenanceJob, in: tenant)
    }

    /// Grants a job its rights; peers send only ``isJob`` and the name, so their decoders call this too.
    public static func job(named name: String?, in tenant: TenantID) -> Identity {
        var identity = Identity(tenant: tenant, user: name)
        identity.rights = [.fullAccess, .unmetered]
        if name != maintenanceJob { identity.rights.formUnion([.snapshot, .restore]) }
        if name == replacementJob { identity.rights.insert(.replace) }
        return identity
    }

    /// Whether the caller is a job of a node, for encoders; decisions use ``has(_:)``.
    public var isJob: Bool { !rights.isEmpty }

    public func has(_ right: JobRights) -> Bool { rights.contains(right) }
}
