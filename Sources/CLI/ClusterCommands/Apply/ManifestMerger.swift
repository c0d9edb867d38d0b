import MartletHost
import MartletModel
import MartletResources

/// Joins the parts of tenants that several documents declare; their order never decides a value.
struct ManifestMerger {
    /// Aliases are bounded in each file, and this bounds the resources and settings of all files.
    private static let entriesMax = 1_000_000

    private(set) var tenants: [TenantResource] = []
    private var indexes: [String?: Int] = [:]
    private var entryCount = 0

    /// For each tenant, the file that declares each resource or field.
    private var origins: [[String: String]] = []

    mutating func add(_ part: TenantResource, from file: String) throws(CLIError) {
        let index = indexes[part.name] ?? tenants.count
        if index == tenants.count {
            indexes[part.name] = index
            tenants.append(TenantResource(name: part.name))
            origins.append([:])
        }
        let declarations = Self.declarations(of: part, besides: tenants[index])
        for subject in declarations {
            guard let first = origins[index].updateValue(file, forKey: subject) else { continue }
            throw CLIError(
                failure:
                    "\(file): \(subject)\(part.name.map { " of tenant \($0)" } ?? "") is declared twice",
                cause: "it is already declared in \(first)",
                fix: "remove one of them"
            )
        }
        entryCount += declarations.count + (part.acls?.count ?? 0)
        for topic in part.topics ?? [] { entryCount += topic.settings?.count ?? 0 }
        guard entryCount <= Self.entriesMax else {
            throw CLIError(
                failure: "\(file): the manifests are too large",
                cause: "together they have more than \(Self.entriesMax) resources and settings",
                fix: "apply the tenants separately"
            )
        }
        Self.merge(part, into: &tenants[index])
    }

    /// What may be declared only once; a tenant's own field may be repeated with the same value.
    private static func declarations(
        of part: TenantResource,
        besides known: TenantResource
    ) -> [String] {
        var all = TenantResource.mutableFields.filter { part[$0] != nil && part[$0] != known[$0] }
            .map { "the field '\($0.kebabCaseName)'" }
        if part.quotas != nil, part.quotas != known.quotas { all.append("the field 'quotas'") }
        for user in part.userQuotas?.keys.sorted() ?? [] { all.append("the quota of '\(user)'") }
        for keyspace in part.keyspaces ?? [] { all.append("keyspace '\(keyspace.name)'") }
        for topic in part.topics ?? [] { all.append("topic '\(topic.name)'") }
        for prefix in part.cachePrefixes ?? [] { all.append("cache prefix '\(prefix.name)'") }
        for user in part.users ?? [] { all.append("user '\(user.name)'") }
        return all
    }

    private static func merge(_ part: TenantResource, into tenant: inout TenantResource) {
        var merged = TenantResource(checked: tenant.values.merging(part.values) { $1 })
        func append<Item>(_ list: WritableKeyPath<TenantResource, [Item]?>) {
            // Taking the list out lets it grow in place.
            merged[keyPath: list] = tenant[keyPath: list].take()
            guard let more = part[keyPath: list] else { return }
            if merged[keyPath: list]?.append(contentsOf: more) == nil {
                merged[keyPath: list] = more
            }
        }
        merged.quotas = part.quotas ?? tenant.quotas
        merged.userQuotas =
            part.userQuotas?.merging(tenant.userQuotas ?? [:]) { new, _ in new }
            ?? tenant.userQuotas
        append(\.keyspaces)
        append(\.topics)
        append(\.cachePrefixes)
        append(\.users)
        append(\.acls)
        tenant = merged
    }
}
