internal import MartletClientCore
internal import MartletController
internal import MartletHost
internal import MartletModel

/// What a tenant contains now, as far as a manifest manages it; names have no tenant prefix.
public struct TenantState: Sendable {
    /// Has every field that the manifest has; topics list only the settings that were made for them.
    public var resources = TenantResource()

    /// The existing users whose password differs from the manifest's.
    public var changedPasswords: Set<String> = []

    /// The caller, if it is one of the users; pruning keeps it.
    public var caller: String?

    /// The tenant's regions, which the cluster gives to its topics and keyspaces that name none.
    public var regions: [String] = []

    /// Whether a resource without ACLs is open to everyone, as it is until the cluster is secured.
    public var isOpen = false

    public init() {}
}

/// Computes the changes that bring one tenant to its desired state, in an order in which they can be made.
public struct TenantPlanner {
    private let tenant: String
    private let desired: TenantResource
    private let state: TenantState
    private var changes: [PlannedChange] = []
    private var deletions: [PlannedChange] = []

    private var current: TenantResource { state.resources }

    /// Returns the changes; `state` is nil if the tenant does not exist.
    public static func plan(
        _ desired: TenantResource,
        named tenant: String,
        from state: TenantState?,
        prune: Bool
    ) throws(ManifestError) -> [PlannedChange] {
        var empty = TenantState()
        empty.resources.keyspaces = [KeyspaceResource(name: KeyspaceName.ofDefault)]
        var planner = TenantPlanner(
            tenant: tenant,
            desired: try desired.normalized(
                in: tenant,
                storedACLs: Set(state?.resources.acls ?? [])
            ),
            state: (state ?? empty).moved(to: desired.regions)
        )
        if state == nil { planner.createTenant() } else { planner.updateTenant() }
        planner.planUserQuotas()
        try planner.planUsers()
        planner.planKeyspaces()
        try planner.planCachePrefixes()
        try planner.planTopics()
        planner.planACLs()
        return planner.changes + (prune ? planner.deletions : [])
    }

    private mutating func add(
        _ action: Change.Action,
        _ kind: Change.Kind,
        _ name: String,
        _ fields: [Change.Field] = [],
        _ operation: PlannedChange.Operation,
        losses: LossPlan? = nil
    ) {
        guard action != .update || !fields.isEmpty else { return }
        var change = Change(action: action, kind: kind, tenant: tenant, name: name, fields: fields)
        if let losses, !losses.isEmpty { change.addLosses(of: losses) }
        let planned = PlannedChange(change: change, operation: operation)
        guard action == .delete else { return changes.append(planned) }
        // A prefix flushes its writes to a keyspace that may be deleted too.
        deletions.insert(planned, at: kind == .cachePrefix ? 0 : deletions.count)
    }

    /// Adds a creation or an update, with the fields and losses that the descriptor finds.
    private mutating func add<Resource: DeclaredResource>(
        _ kind: Change.Kind,
        _ name: String,
        from old: Resource?,
        to new: Resource,
        _ operation: PlannedChange.Operation
    ) {
        let action: Change.Action = old == nil ? .create : .update
        add(action, kind, name, new.changes(since: old), operation, losses: new.plan(since: old))
    }

    private mutating func createTenant() {
        let fields = desired.changes(since: nil) + Change.Field.entries(nil, desired.quotas)
        add(.create, .tenant, tenant, fields, .createTenant(desired))
    }

    private mutating func updateTenant() {
        let update = TenantUpdate(checked: desired.changedValues(since: current))
        add(.tenant, tenant, from: current, to: desired, .updateTenant(update))
        if let quotas = desired.quotas { planQuotas(from: current.quotas, to: quotas, user: nil) }
    }

    private mutating func planUserQuotas() {
        guard let wanted = desired.userQuotas else { return }
        func byName(_ quotas: [String: QuotaLimits]) -> [ExactName: QuotaLimits] {
            Dictionary(uniqueKeysWithValues: quotas.map { (ExactName($0.key), $0.value) })
        }
        let (old, new) = (byName(current.userQuotas ?? [:]), byName(wanted))
        for user in Set(new.keys).union(old.keys).sorted() {
            planQuotas(from: old[user], to: new[user] ?? [:], user: user.text)
        }
    }

    private mutating func planQuotas(from old: QuotaLimits?, to new: QuotaLimits, user: String?) {
        let (limits, fields) = (new.changes(since: old), Change.Field.entries(old, new))
        var losses = LossPlan("update")
        losses.add(removingQuotas: limits)
        add(.update, .quotas, user ?? "", fields, .setQuotas(limits, user: user), losses: losses)
    }

    private mutating func planUsers() throws(ManifestError) {
        guard let users = desired.users else { return }
        let existing = Set(current.users?.map { ExactName($0.name) } ?? [])
        for user in users {
            if !existing.contains(ExactName(user.name)) {
                guard !user.name.contains(":") else {
                    throw ManifestError(
                        "invalid user name '\(Redaction.user(user.name))': give the password separately"
                    )
                }
                guard let password = user.password ?? user.initialPassword else {
                    throw ManifestError(
                        "user \(user.name) of tenant \(tenant) does not exist yet, so it needs a password",
                        isConflict: true
                    )
                }
                let new = UserResource(name: user.name, password: password)
                add(.create, .user, user.name, [], .setPassword(new, isNew: true))
            } else if state.changedPasswords.contains(user.name) {
                let field = Change.Field(name: "password", from: "(old)", to: "(new)")
                add(.update, .user, user.name, [field], .setPassword(user, isNew: false))
            }
        }
        let kept = users.map(\.name) + (desired.admins ?? current.admins ?? [])
        for name in existing.subtracting(kept.map(ExactName.init)).sorted()
        where name != state.caller.map(ExactName.init) {
            add(.delete, .user, name.text, [], .deleteUser)
        }
    }

    private mutating func planKeyspaces() {
        guard let keyspaces = desired.keyspaces else { return }
        var existing = Dictionary(
            uniqueKeysWithValues: (current.keyspaces ?? []).map { ($0.name, $0) }
        )
        for new in keyspaces {
            var old = existing.removeValue(forKey: new.name)
            if new.regions == [] { old?.omitRegions(inheritedFrom: state.regions) }
            add(
                .keyspace,
                new.name,
                from: old,
                to: new,
                old == nil ? .createKeyspace(new) : .updateKeyspace(new)
            )
        }
        for name in existing.keys.sorted() where name != KeyspaceName.ofDefault {
            add(.delete, .keyspace, name, [], .dropKeyspace)
        }
    }

    private mutating func planCachePrefixes() throws(ManifestError) {
        guard let prefixes = desired.cachePrefixes else { return }
        var existing = Dictionary(
            uniqueKeysWithValues: (current.cachePrefixes ?? []).map { (ExactName($0.name), $0) }
        )
        // Inner prefixes come first, so that no key passes through a mode that is not meant for it.
        let depths = prefixes.map { $0.enclosing(among: prefixes).count }
        for index in prefixes.indices.sorted(by: { (depths[$1], $0) < (depths[$0], $1) }) {
            let given = prefixes[index]
            var old = existing.removeValue(forKey: ExactName(given.name))
            let new = given.completed(from: old)
            if new.regions == [] { old?.omitRegions(inheritedFrom: state.regions) }
            var shown = new
            if !new.mode.hasKeyspace { shown.keyspace = nil }
            add(.cachePrefix, new.name, from: old, to: shown, .setCachePrefix(new))
        }
        // Pruning comes last, so it makes no room.
        try CachePrefixResource.requireRoom(for: prefixes + Array(existing.values))
        // The empty prefix has no enclosing one to take its keys, so it stays.
        let kept = prefixes + [existing.removeValue(forKey: ExactName(""))].compactMap(\.self)
        // `add` reverses these, so outer prefixes go first, and each key moves once.
        for (_, old) in existing.sorted(by: { $0.key > $1.key }) {
            let mode = old.enclosing(among: kept).first?.mode ?? .volatile
            let losses = CachePrefixResource(old.name, mode: mode).plan(since: old)
            add(.delete, .cachePrefix, old.name, [], .removeCachePrefix, losses: losses)
        }
    }

    private mutating func planTopics() throws(ManifestError) {
        guard let topics = desired.topics else { return }
        var existing = Dictionary(
            uniqueKeysWithValues: (current.topics ?? []).map { ($0.name, $0) }
        )
        for new in topics {
            var old = existing.removeValue(forKey: new.name)
            // The field `replicas` manages the first, and a mirror or a restore the second.
            for name in [TopicResource.replicasSetting, PartitionImporter.sourceSetting]
            where new.settings?[name] == nil {
                old?.settings?[name] = nil
            }
            if new.settings?[TopicResource.regionsSetting] == nil {
                old?.omitRegions(inheritedFrom: state.regions)
            }
            old?.adoptSpelling(of: new.settings ?? [:])
            if let count = old?.partitions, let wanted = new.partitions, wanted < count {
                throw ManifestError(
                    "topic \(new.name) has \(count) partitions, and the count can only be increased",
                    isConflict: true
                )
            }
            let update = old.map { PlannedChange.Operation.updateTopic(new.update(since: $0)) }
            add(.topic, new.name, from: old, to: new, update ?? .createTopic(new))
        }
        for name in existing.keys.sorted() { add(.delete, .topic, name, [], .deleteTopic) }
    }

    private mutating func planACLs() {
        guard let acls = desired.acls else { return }
        var known = Set(current.acls ?? [])
        for acl in acls where known.insert(acl).inserted {
            add(.create, .acl, "\(acl)", [], .addACL(acl))
        }
        // Deleting a user removes its allow rules, so those that the file keeps are added again.
        let deleted = deletions.filter { $0.change.kind == .user }.map(\.change.name)
        for acl in acls where acl.deny != true && deleted.contains(acl.user) {
            add(.create, .acl, "\(acl)", [], .addACL(acl))
            deletions.append(changes.removeLast())
        }
        let wanted = Set(acls)
        for acl in current.acls ?? [] where !wanted.contains(acl) {
            let isLast = state.isOpen && !wanted.contains { $0.hasResource(of: acl) }
            let losses = LossPlan(dropping: acl, opensResource: isLast)
            add(.delete, .acl, "\(acl)", [], .removeACL(acl), losses: losses)
        }
    }
}
