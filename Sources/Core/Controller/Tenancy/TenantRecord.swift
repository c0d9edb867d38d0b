public import MartletModel

/// The rules for tenant names, which prefix the stored names of topics, keyspaces and users.
public enum TenantName {
    public static let ofDefault = "default"
    public static let rule = "1 to 63 characters from a-z, 0-9 and -, not starting or ending with -"

    public static func isValid(_ name: String) -> Bool { KeyspaceName.isSound(name) }

    /// Splits `acme/orders` at its first slash; nil unless the first part is a valid tenant name.
    public static func split(_ stored: String) -> (tenant: String, local: String)? {
        guard let slash = stored.utf8.firstIndex(of: UInt8(ascii: "/")) else { return nil }
        let tenant = String(decoding: stored.utf8[..<slash], as: UTF8.self)
        let local = String(decoding: stored.utf8[slash...].dropFirst(), as: UTF8.self)
        return isValid(tenant) ? (tenant, local) : nil
    }

    /// The name by which its own tenant knows a topic or keyspace.
    public static func localName(of stored: String) -> String { split(stored)?.local ?? stored }
}

/// One tenant: a namespace for topics, keyspaces, groups and users, with its access rules and limits.
public struct TenantRecord: Sendable, Equatable, KeyedRecord {
    public let id: TenantID
    public let name: String

    /// A suspended tenant keeps its data, but none of its requests is admitted.
    public var isSuspended = false

    /// The users that need no ACL, sorted; those of `default` administer the cluster.
    public var admins: [String] = []

    /// The only regions that may hold its topics and keyspaces; empty allows all.
    public var regions: [String] = []

    /// Sorted, without duplicates; the setter orders them by resource, on which access checks rely.
    public var acls: [ACLBinding] {
        get { sortedACLs }
        set { sortedACLs = newValue.sorted { $0.resourceKey < $1.resourceKey } }
    }

    private var sortedACLs: [ACLBinding] = []

    public var access = TenantAccess()

    /// The limits on all its users together.
    public var quotas = Quotas()

    /// Sorted by user.
    public var userQuotas: [UserQuotas] = []

    /// Sorted by entity.
    public var clientQuotas: [ClientQuotas] = []

    public var tagged = TaggedFields()

    public init(id: TenantID, name: String) {
        self.id = id
        self.name = name
    }

    public var key: TenantID { id }

    public var isDefault: Bool { id == .default }

    /// The stored name of one of its topics, keyspaces or users.
    ///
    /// For `default` this is the name itself, so callers must first reject topic and keyspace names that
    /// contain a slash.
    public func qualify(_ local: String) -> String { isDefault ? local : name + "/" + local }

    /// The name by which this tenant knows a topic or keyspace; nil if it belongs to another tenant.
    public func localName(of stored: String) -> String? {
        guard let (owner, local) = TenantName.split(stored) else { return isDefault ? stored : nil }
        return !isDefault && owner == name ? local : nil
    }

    public func isAdmin(_ user: String) -> Bool {
        admins.lazy.map(ExactName.init).contains(ExactName(user))
    }

    /// Those of `users` that are not admins, and that no ACL allows anything.
    public func usersWithoutAccess(among users: [String]) -> [String] {
        let allowed = acls.filter(\.isAllowed).map(\.parsedPrincipal)
        guard !allowed.contains(ACLPrincipal(ACLBinding.everyUser)) else { return [] }
        let groupNames = Set(allowed.compactMap(\.group))
        let members = access.groups.filter { groupNames.contains($0.name) }.flatMap(\.members)
        let named = Set(allowed.compactMap(\.user) + members)
        return users.filter { !isAdmin($0) && !named.contains(ExactName($0)) }
    }

    /// A user's plain name, and the one with the tenant's prefix, which only restrictions may use.
    func names(ofUser user: String) -> [ExactName] {
        [ExactName(user), ExactName("\(name)/\(user)")]
    }

    /// A user's limits: its own, and for the other kinds the default for the tenant's users.
    ///
    /// Without an entry under its plain name, one applies that names it as a deny rule would.
    public func quotas(ofUser user: String) -> Quotas {
        var quotas = self.quotas(inSlotOf: UserQuotas.everyUser)?.quotas ?? Quotas()
        guard let own = ownQuotas(ofUser: user) else { return quotas }
        for kind in own.kinds { quotas[kind] = own[kind] }
        return quotas
    }

    func ownQuotas(ofUser user: String) -> Quotas? {
        let names = names(ofUser: user)
        let entries = userQuotas.filter { $0.principal.matches(names, isGrant: false) }
        return (entries.first { ExactName($0.user) == names[0] } ?? entries.first)?.quotas
    }

    /// The entry of the user or of a lookalike, which the controller replaces (docs/design/access-control.md).
    func quotas(inSlotOf user: String) -> UserQuotas? {
        let index = userQuotas.place(of: user, by: \.user)
        return index < userQuotas.count && user == userQuotas[index].user ? userQuotas[index] : nil
    }

    /// Stores a rule, and returns the one that had its slot.
    mutating func put(_ acl: ACLBinding) -> ACLBinding? {
        let index = acls.place(of: acl.slot, by: \.slot)
        let replaced =
            index < acls.count && acls[index].slot == acl.slot ? sortedACLs.remove(at: index) : nil
        sortedACLs.insert(acl, at: index)
        return replaced
    }
}

// Consumer group IDs and transactional IDs may contain any character, and their state outlives a deleted
// tenant until it expires. They are therefore prefixed with the tenant's number between two unit separators.
extension TenantID {
    private static let separator: UInt8 = 0x1f

    /// The ID under which the coordinators store one of this tenant's groups or transactions.
    public func qualify(id local: ByteSlice) -> ByteSlice {
        guard self != .default || Self.prefixLength(of: local) != nil else { return local }
        return ByteSlice(prefix + local.array)
    }

    /// The reverse of ``qualify(id:)``; nil if the ID belongs to another tenant.
    public func localID(of stored: ByteSlice) -> ByteSlice? {
        guard let length = Self.prefixLength(of: stored) else {
            return self == .default ? stored : nil
        }
        return stored[0..<length].array == prefix ? stored[length..<stored.count] : nil
    }

    private var prefix: [UInt8] { [Self.separator] + String(number).utf8 + [Self.separator] }

    private static func prefixLength(of id: ByteSlice) -> Int? {
        guard id.count >= 3, id[0] == separator,
            let end = (1..<id.count).first(where: { !(0x30...0x39).contains(id[$0]) }),
            end > 1, id[end] == separator
        else { return nil }
        return end + 1
    }
}
