internal import MartletModel

/// A named set of a tenant's users, which ACLs refer to as `Group:NAME`.
public struct UserGroup: Sendable, Equatable {
    public let name: ExactName

    /// Sorted, without duplicates; a member need not be a stored user.
    public let members: [ExactName]

    public init(_ name: String, members: [String]) {
        self.name = ExactName(name)
        self.members = Set(members.map(ExactName.init)).sorted()
    }
}

/// A credential that is rejected although it has not expired.
public struct Revocation: Sendable, Equatable {
    public let credential: CredentialID

    /// In milliseconds since the Unix epoch.
    public let revokedAt: Int64

    /// The user that logged out; nil if an admin revoked the credential.
    public let user: ExactName?

    /// Whether the entry also stands for all earlier sessions of `user`.
    public var coversEarlier: Bool

    public init(
        _ credential: CredentialID,
        at time: Int64,
        loggingOut user: String? = nil,
        coversEarlier: Bool = false
    ) {
        self.credential = credential
        revokedAt = min(max(time, 0), 1 << 52)
        self.user = user.map(ExactName.init)
        self.coversEarlier = coversEarlier
    }

    /// Whether the entry records the deletion of a ``LoginOwner``.
    public var isDeletion: Bool { credential.kind == .user || credential.kind == .tenant }

    /// A day longer than necessary, for nodes that lag or whose clocks are behind.
    public var keptUntil: Int64 { max(credential.expiresAt, revokedAt) + 86_400_000 }
}

/// A change of a tenant's user groups or revocations.
public enum TenantAccessChange: Sendable, Equatable {
    /// Replaces a group's members; a group without members is deleted.
    case groupSet(UserGroup)

    /// Adds a revocation, and forgets those that were no longer needed at its time.
    case revoked(Revocation)
}

/// A tenant's groups and revoked credentials.
public struct TenantAccess: Sendable, Equatable {
    /// Sorted by name.
    public private(set) var groups: [UserGroup]

    /// Sorted by credential, and thus by expiry.
    public private(set) var revocations: [Revocation]

    public init(groups: [UserGroup] = [], revocations: [Revocation] = []) {
        self.groups = groups
        self.revocations = revocations
    }

    public var isEmpty: Bool { groups.isEmpty && revocations.isEmpty }

    func groups(of user: ExactName) -> [ExactName] {
        groups.filter { $0.members.contains(user) }.map(\.name)
    }

    func revokes(_ id: CredentialID, of user: ExactName?) -> Bool {
        let later = revocations[revocations.place(of: id, by: \.credential)...]
        return later.first?.credential == id
            || id.kind == .session && user != nil
                && later.contains { $0.coversEarlier && $0.user == user }
    }

    /// When the user or tenant was last deleted, in milliseconds since the Unix epoch.
    public func deletionTime(of owner: LoginOwner) -> Int64? {
        // Deletions never expire, so they sort last.
        revocations.last?.credential.expiresAt == CredentialID.latestExpiry
            ? entry(owner.credential)?.revokedAt : nil
    }

    private func entry(_ id: CredentialID) -> Revocation? {
        let later = revocations[revocations.place(of: id, by: \.credential)...]
        return later.first?.credential == id ? later.first : nil
    }

    fileprivate mutating func forgetOldestDeletion() {
        let oldest = revocations.filter(\.isDeletion).min { $0.revokedAt < $1.revokedAt }
        revocations.removeAll { $0 == oldest }
    }

    public mutating func apply(_ change: TenantAccessChange) {
        switch change {
        case .revoked(let new) where new.isDeletion:
            guard new.revokedAt > entry(new.credential)?.revokedAt ?? .min else { return }
            revocations.put(new, by: \.credential)
        case .groupSet(let group):
            groups.put(group, by: \.name)
            groups.removeAll { $0.members.isEmpty }
        case .revoked(let new):
            revocations.removeAll { $0.keptUntil < new.revokedAt }
            guard !revokes(new.credential, of: new.user) else { return }
            revocations.put(new, by: \.credential)
            let own = revocations.indices.filter {
                revocations[$0].user == new.user && revocations[$0].credential.kind == .session
            }
            guard new.user != nil, own.count > Limits.logoutsOfUserMax else { return }
            revocations[own[1]].coversEarlier = true
            revocations.remove(at: own[0])
        }
    }

    /// Whether `change` adds one of the first revocations or logouts, which other tenants cannot crowd out.
    public func guarantees(_ change: TenantAccessChange) -> Bool {
        guard case .revoked = change else { return false }
        return count(like: change) < Limits.accessEntriesGuaranteed
    }

    /// The entries of the kind that `change` adds; logouts never take the room of an admin's revocations.
    func count(like change: TenantAccessChange) -> Int {
        switch change {
        case .groupSet: groups.reduce(0) { $0 + $1.members.count }
        case .revoked(let new):
            revocations.count {
                ($0.user == nil) == (new.user == nil) && $0.isDeletion == new.isDeletion
            }
        }
    }
}

extension Limits {
    public static let membersOfGroupMax = 1_000

    /// Each of group memberships, revocations, logouts and deletions: of one tenant, and of the cluster.
    public static let accessEntriesOfTenantMax = 10_000
    static let accessEntriesMax = 100_000

    /// The entries that a tenant may have although others have reached the cluster's limit.
    static let accessEntriesGuaranteed = 100

    /// A user's ended sessions that are remembered singly, and likewise its tokens.
    static let logoutsOfUserMax = 100
}

extension Tenancy {
    /// A tenant's revocations apply to its own users, and those of `default` to everyone.
    public func revokes(_ id: CredentialID, of identity: Identity) -> Bool {
        self[identity.tenant]?.access.revokes(id, of: identity.user.map(ExactName.init)) == true
            || defaultTenant.access.revokes(id, of: nil)
    }

    /// Whether the session or token of the login has been revoked.
    public func revokes(_ identity: Identity) -> Bool {
        guard let id = identity.proof?.credential else { return false }
        return revokes(id, of: identity.isDelegate ? identity.delegator : identity)
    }

    /// Applies the change, unless it would exceed a limit; a deletion then replaces the oldest one.
    mutating func apply(_ change: TenantAccessChange, to former: TenantRecord) -> TenancyError? {
        var tenant = former
        tenant.access.apply(change)
        var subject = "group memberships"
        if case .revoked(let new) = change {
            subject = new.user == nil ? "revocations" : "logouts"
            let own = tenant.access.revocations.count {
                $0.user == new.user && $0.credential.kind == new.credential.kind
            }
            guard new.user == nil || own <= Limits.logoutsOfUserMax else {
                return .limitExceeded("logouts of unexpired tokens", limit: Limits.logoutsOfUserMax)
            }
        }
        let held = former.access.count(like: change)
        let free =
            Limits.accessEntriesMax - tenants.reduce(0) { $0 + $1.access.count(like: change) }
        let floor =
            tenant.isDefault ? Limits.accessEntriesOfTenantMax : Limits.accessEntriesGuaranteed
        let limit = min(max(held, held + free, floor), Limits.accessEntriesOfTenantMax)
        if tenant.access.count(like: change) > limit {
            guard case .revoked(let new) = change, new.isDeletion else {
                return .limitExceeded(subject, limit: limit)
            }
            tenant.access.forgetOldestDeletion()
        }
        put(tenant)
        return nil
    }
}
