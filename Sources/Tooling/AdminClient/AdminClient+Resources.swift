public import MartletResources
internal import NIOHTTP1

// A `tenant` that is nil is the caller's own. A read returns nil if the resource or its tenant does not
// exist.
extension AdminClient {
    /// Makes the cluster match a manifest, or only plans that; it creates the tenants that are missing.
    public func apply(_ body: ApplyRequest) async throws(AdminError) -> ApplyResponse {
        var request = try AdminRequest(.POST, "apply").with(body)
        (request.isLong, request.isIdempotent) = (true, body.dryRun == true)
        request.isChange = body.dryRun != true
        request.needsSafeDefaults = request.isChange
        return try await call(request)
    }

    /// Returns one tenant, or for nil all that the caller administers, without passwords.
    public func export(tenant: String?) async throws(AdminError) -> ExportResponse {
        var request = AdminRequest(.GET, "export", query: ["tenant": tenant])
        request.isLong = true
        return try await call(request)
    }

    /// Creates and changes what `desired` lists in an existing tenant.
    ///
    /// It deletes no resource, takes no risk, and fails with `notFound` if the tenant does not exist.
    public func converge(_ desired: TenantResource) async throws(AdminError) {
        let preview = try await plan(desired)
        guard preview.plan.risks.isEmpty else {
            throw .rejected(.conflict, message: preview.plan.refusalCause)
        }
        try await apply(preview, of: desired)
    }

    /// The first step of ``converge(_:)``, which changes nothing.
    public func plan(_ desired: TenantResource) async throws(AdminError) -> ApplyResponse {
        var request = ApplyRequest(Manifest(tenants: [desired]), prune: false)
        request.dryRun = true
        let plan = try await apply(request)
        if let change = plan.changes.first(where: { $0.kind == .tenant && $0.action == .create }) {
            throw .rejected(.notFound, message: "there is no tenant '\(change.tenant)'")
        }
        return plan
    }

    /// Makes exactly the planned changes, despite their risks, or fails with `conflict`.
    public func apply(_ plan: ApplyResponse, of desired: TenantResource) async throws(AdminError) {
        guard !plan.changes.isEmpty else { return }
        var request = ApplyRequest(Manifest(tenants: [desired]), prune: false)
        request.confirm(plan)
        _ = try await apply(request)
    }

    public func tenant(_ name: String) async throws(AdminError) -> TenantDetails? {
        try await sendIfFound(AdminRequest(.GET, "tenants", name))?.decode()
    }

    /// Creates a tenant without its resources, which the cluster would reject.
    public func create(_ tenant: TenantResource) async throws(AdminError) {
        try await send(AdminRequest(.POST, "tenants").with(tenant))
    }

    @discardableResult
    public func updateTenant(
        _ name: String,
        _ update: TenantUpdate
    ) async throws(AdminError) -> TenantDetails {
        try await call(AdminRequest(.PATCH, "tenants", name).with(update))
    }

    /// Sets the given quotas of a tenant or of one of its users, and removes those that are nil.
    @discardableResult
    public func setQuotas(
        _ quotas: [String: UInt64?],
        tenant: String,
        user: String? = nil
    ) async throws(AdminError) -> TenantDetails {
        try await call(
            AdminRequest(.PATCH, "tenants", tenant, "quotas", query: ["user": user]).with(quotas)
        )
    }

    /// Finds a resource in the list of all tenants' resources; a topic has ``topic(_:in:)``.
    public func find<Resource: CollectedResource>(
        _ type: Resource.Type,
        _ name: String,
        in tenant: String?
    ) async throws(AdminError) -> Resource? {
        guard let stored = try await qualified(name, in: tenant) else { return nil }
        let listed: [Resource] = try await list(Resource.collection, search: stored)
        var resource = listed.first { $0.name == stored }
        resource?.name = name
        return resource
    }

    public func create<Resource: CollectedResource>(
        _ resource: Resource,
        in tenant: String?
    ) async throws(AdminError) {
        var resource = resource
        if !Resource.takesTenant { resource.name = try await existing(resource.name, in: tenant) }
        try await send(AdminRequest(creating: resource, in: tenant))
    }

    /// Returns a topic with the settings that were made for it, or nil for those if they are hidden.
    public func topic(_ name: String, in tenant: String?) async throws(AdminError) -> TopicResource?
    {
        let request = AdminRequest(.GET, "topics", name, query: ["tenant": tenant])
        let details: TopicDetails? = try await sendIfFound(request)?.decode()
        return details?.resource
    }

    public func update(
        _ topic: TopicUpdate,
        in tenant: String?,
        accepting risks: [String] = []
    ) async throws(AdminError) {
        let body = TopicPatch(
            partitions: topic.partitions,
            settings: topic.settings,
            accept: risks.isEmpty ? nil : risks
        )
        try await send(
            AdminRequest(.PATCH, "topics", topic.name, query: ["tenant": tenant]).with(body)
        )
    }

    /// Sorted by prefix.
    public func cachePrefixStatuses(
        in tenant: String?
    ) async throws(AdminError) -> [CachePrefixStatus] {
        let request = AdminRequest(.GET, "cache", "prefixes", query: ["tenant": tenant])
        let page: AdminPage<CachePrefixStatus>? = try await sendIfFound(request)?.decode()
        return page?.items ?? []
    }

    public func cachePrefix(
        _ prefix: String,
        in tenant: String?
    ) async throws(AdminError) -> CachePrefixResource? {
        try await cachePrefixStatuses(in: tenant).map(\.settings).first {
            $0.name.utf8.elementsEqual(prefix.utf8)
        }
    }

    /// Creates or changes a prefix, unless that has a risk that is not accepted.
    public func set(
        _ prefix: CachePrefixResource,
        in tenant: String?,
        accepting risks: [String]
    ) async throws(AdminError) {
        var body = prefix
        body.prefix = nil
        let query = ["prefix": prefix.name, "tenant": tenant, "accept": risks.queryValue]
        var request = try AdminRequest(.PUT, "cache", "prefix", query: query).with(body)
        request.isLong = true
        try await send(request)
    }

    public func setPassword(
        _ password: String,
        of name: String,
        in tenant: String?
    ) async throws(AdminError) {
        let name = try await existing(name, in: tenant)
        try await send(AdminRequest(.PATCH, "users", name).with(["password": password]))
    }

    /// Lists a tenant's ACLs, each in the form of `ACLRule.normalized`; `search` is part of a description.
    public func acls(
        in tenant: String?,
        search: String? = nil
    ) async throws(AdminError) -> [ACLRule] {
        try await list("acls", tenant: tenant, search: search)
    }

    /// Adds and then removes ACLs, and returns how many were missing and how many existed.
    @discardableResult
    public func updateACLs(
        adding added: [ACLRule] = [],
        removing removed: [ACLRule] = [],
        in tenant: String?
    ) async throws(AdminError) -> (added: Int, removed: Int) {
        let request = AdminRequest(.PATCH, "acls", query: ["tenant": tenant])
        let counts: [String: Int] = try await call(request.with(["add": added, "remove": removed]))
        return (counts["added"] ?? 0, counts["removed"] ?? 0)
    }
}

// The steps that several calls share.
extension AdminClient {
    private static let pageSize = 500

    /// Below the API's limit for a search, at which a name is cut.
    private static let searchLengthMax = 200

    func sendIfFound(_ request: AdminRequest) async throws(AdminError) -> AdminResponse? {
        do throws(AdminError) {
            return try await send(request)
        } catch {
            guard error.code == .notFound else { throw error }
            return nil
        }
    }

    /// Sends a dry run, which can be repeated whatever its method is.
    func plan(of request: AdminRequest) async throws(AdminError) -> LossPlan {
        var request = request
        (request.isIdempotent, request.isChange) = (true, false)
        return (try await call(request) as PlanResponse).plan
    }

    /// Reads all pages of a list, which by default is empty if the tenant does not exist.
    func list<Item: Decodable>(
        _ path: String,
        tenant: String? = nil,
        search: String?,
        mustExist: Bool = false
    ) async throws(AdminError) -> [Item] {
        var query: [String: String?] = [
            "limit": "\(Self.pageSize)", "tenant": tenant,
            "search": search.map { String($0.unicodeScalars.prefix(Self.searchLengthMax)) },
        ]
        var items: [Item] = []
        while case let request = AdminRequest(.GET, path, query: query),
            let response = try await mustExist ? send(request) : sendIfFound(request)
        {
            let page: AdminPage<Item> = try response.decode()
            items += page.items
            guard let cursor = page.nextCursor else { break }
            query["cursor"] = cursor
        }
        return items
    }

    /// Returns the caller's name for a keyspace or user of a tenant, or nil if there is no such tenant.
    ///
    /// The API takes a prefix that it cannot resolve as part of a user's name, so the tenant is checked.
    func qualified(_ name: String, in tenant: String?) async throws(AdminError) -> String? {
        guard !name.utf8.contains(UInt8(ascii: "/")) else {
            throw .rejected(.invalidRequest, message: "the name '\(name)' must not contain a slash")
        }
        guard let tenant, try await session().tenant != tenant else { return name }
        return try await self.tenant(tenant) == nil ? nil : "\(tenant)/\(name)"
    }

    private func existing(_ name: String, in tenant: String?) async throws(AdminError) -> String {
        guard let name = try await qualified(name, in: tenant) else {
            throw .rejected(.notFound, message: "there is no tenant '\(tenant ?? "")'")
        }
        return name
    }
}

struct AdminPage<Item: Decodable>: Decodable {
    let items: [Item]
    let nextCursor: String?
}

private struct TopicPatch: Encodable {
    let partitions: Int32?
    let settings: [String: String?]
    let accept: [String]?
}

/// The part of the response to `GET /api/v1/topics/{name}` that is configuration.
private struct TopicDetails: Decodable {
    struct Partition: Decodable { let replicas: [Int32] }

    struct Setting: Decodable {
        let name: String
        let value: String?
        let origin: String
    }

    let name: String
    let partitions: [Partition]
    let settings: [Setting]?

    var resource: TopicResource {
        // While replicas move, partitions have more or fewer than the topic is meant to.
        let wanted = settings?.first { $0.name == TopicResource.replicasSetting }?.value
        let own = settings?.filter {
            $0.origin == "topic" && $0.name != TopicResource.replicasSetting
        }
        return TopicResource(
            name: name,
            partitions: Int32(clamping: partitions.count),
            replicas: wanted.flatMap { Int16($0) }
                ?? partitions.map { Int16(clamping: $0.replicas.count) }.min(),
            settings: own.map { Dictionary($0.map { ($0.name, $0.value ?? "") }) { $1 } }
        )
    }
}
