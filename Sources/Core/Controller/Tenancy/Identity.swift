public import MartletModel

/// The number of a tenant; it is never reused, unlike the tenant's name.
public struct TenantID: Identifier {
    public let number: UInt32
    public init(_ number: UInt32) { self.number = number }

    /// The tenant that always exists, and that owns everything created without one.
    public static let `default` = TenantID(0)
}

/// The caller of a request, on any protocol.
public struct Identity: Sendable, Hashable {
    public var tenant: TenantID

    /// The user's name within its tenant; nil for a caller that has not authenticated.
    public var user: String? {
        get { name?.text }
        set { name = newValue.map(ExactName.init) }
    }

    /// Makes identities, and with them the keys of every cache and quota account, compare by bytes.
    private var name: ExactName?

    /// Whether the caller is a cluster admin that manages this tenant's topics from outside.
    ///
    /// `user` then has the prefix `default/`, which is how the audit log shows it.
    public var isDelegate = false

    /// Empty for every client; only ``job(named:in:)`` grants any.
    var rights: JobRights = []

    /// Whether the caller is a service, such as the schema registry, that has authorized `user` itself.
    ///
    /// It may use only the tenant's system keyspaces, and the user's quotas count it.
    public var isService = false

    /// What the login rests on; nil for a keyspace's user and for the node's own identities.
    ///
    /// Equality ignores it, so that a user's logins share their quotas. A cache of permissions must not.
    public var proof: LoginProof?

    public static let anonymous = Identity(tenant: .default, user: nil)

    public init(tenant: TenantID = .default, user: String?) {
        self.tenant = tenant
        self.user = user
    }

    public static func == (left: Identity, right: Identity) -> Bool {
        left.tenant == right.tenant && left.name == right.name
            && left.isDelegate == right.isDelegate
            && left.rights == right.rights && left.isService == right.isService
    }

    public func hash(into hasher: inout Hasher) {
        hasher.combine(tenant)
        hasher.combine(name)
    }

    /// The identity under which a service uses a system keyspace for this caller.
    public var service: Identity {
        var identity = self
        identity.isService = !isAnonymous && !isJob
        return identity
    }

    public var isAnonymous: Bool { name == nil }

    /// The identity under which this caller manages the topics of another tenant.
    ///
    /// It allows nothing unless the caller is a cluster admin, and never reading or writing records.
    public func delegate(in other: TenantID) -> Identity {
        guard tenant == .default, other != tenant, let user else { return self }
        var delegate = Identity(tenant: other, user: "\(TenantName.ofDefault)/\(user)")
        delegate.isDelegate = true
        delegate.proof = proof
        return delegate
    }

    /// The reverse of ``delegate(in:)``.
    var delegator: Identity {
        var delegator = Identity(user: user.flatMap(TenantName.split)?.local)
        delegator.proof = proof
        return delegator
    }
}

extension MetadataImage {
    /// Resolves a login name or a certificate's common name: `alice`, or `acme/alice` in a tenant.
    ///
    /// Once tenants have been used, a name with an unknown prefix gives nil, so that the certificates of a
    /// deleted tenant do not become users of `default`. Stored users that predate tenants keep their names.
    public func identity(ofLogin name: String) -> Identity? {
        guard tenancy.hasHadTenants, let (prefix, user) = TenantName.split(name) else {
            return Identity(user: name)
        }
        guard let tenant = tenancy[name: prefix], !tenant.isDefault else {
            let predatesTenants = users[name] != nil && tenancy.deleted[key: prefix] == nil
            return predatesTenants ? Identity(user: name) : nil
        }
        return user.isEmpty ? nil : Identity(tenant: tenant.id, user: user)
    }

    /// Resolves the claims of a token; no tenant means `default`, and an unknown one gives nil.
    public func identity(tenant name: String?, user: String) -> Identity? {
        guard UserRecord.isSound(user), let tenant = tenancy[name: name ?? TenantName.ofDefault]
        else { return nil }
        return Identity(tenant: tenant.id, user: user)
    }
}
