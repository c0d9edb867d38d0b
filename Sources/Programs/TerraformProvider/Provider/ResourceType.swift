import MartletAdminClient
import MartletResources

/// One kind of resource: its schema, and the admin API's calls that manage it.
///
/// The objects that `read`, `create`, `update` and `delete` get have a known tenant and identity.
protocol ResourceType: Sendable {
    /// Such as `topic`, for the type `martlet_topic`.
    var noun: String { get }

    /// In Markdown.
    var summary: String { get }

    /// All but `id`.
    var attributes: [Attribute] { get }

    /// The form of `id`, which is also what an import takes.
    var idFormat: String { get }

    /// Whether deleting the resource deletes records or keys.
    var holdsData: Bool { get }

    /// Whether the resource exists before it is declared, so that creating it only sets it.
    func isPermanent(_ object: Object) -> Bool

    /// Returns the parts of `id`, some of which may be unknown.
    func id(of object: Object) -> [Value]

    /// Returns the attributes that an ID contains, or nil if it has another form.
    func identity(fromID id: String) -> Object?

    /// Checks the values that are known, without a cluster.
    func validate(_ config: Object) throws(Problem)

    /// Rejects or completes a plan; `client` is nil if the provider's configuration is not known yet.
    func review(_ change: inout ResourceChange, _ client: AdminClient?) async throws

    /// Returns the attributes that the cluster has, or nil if the resource does not exist.
    func read(_ state: Object, _ client: AdminClient) async throws -> Object?
    func create(_ change: ResourceChange, _ client: AdminClient) async throws

    /// Returns the attributes that were unknown in the plan.
    func update(
        _ change: ResourceChange,
        from prior: Object,
        _ client: AdminClient
    ) async throws -> Object

    /// What `delete` deletes, if the cluster can say more about that than the state does.
    func deletionTarget(_ state: Object) -> Deletable?

    /// The risks of `delete`, which follow from the state alone.
    func deletionRisks(_ state: Object) throws -> [LossPlan.Risk]

    /// Returns a warning if the resource was only removed from the state, as by default one without a target is.
    func delete(_ state: Object, _ client: AdminClient) async throws -> Problem?
}

/// A type whose attributes and creation follow from a descriptor.
protocol CollectedType: ResourceType {
    associatedtype Resource: DeclaredResource, CollectedResource
}

extension CollectedType {
    var attributes: [Attribute] { [.tenant] + Resource.fields + [.accept] }

    func create(_ change: ResourceChange, _ client: AdminClient) async throws {
        var object = change.planned
        for field in Resource.fields where field.isWriteOnly {
            object[field.name] = change.config[field.name]
        }
        try await client.create(Resource(object), in: object.tenant)
    }
}

/// A creation or an update.
struct ResourceChange: Sendable {
    /// Nil for a new resource, including one that replaces another.
    let prior: Object?

    /// Unlike `planned`, it has the write-only attributes.
    let config: Object
    var planned: Object

    /// What an update discards; the plan fails unless `accept` names every risk.
    var losses = LossPlan("update")
}

extension ResourceType {
    var typeName: String { "martlet_" + noun.lowercased().replacing(" ", with: "_") }
    var description: String { "\(summary) The import ID is `\(idFormat)`." }
    var schema: [Attribute] { attributes + [Attribute("id", .string, .computed, "The import ID.")] }
    var idFormat: String { "TENANT/NAME" }
    var holdsData: Bool { false }

    func isPermanent(_ object: Object) -> Bool { false }

    func id(of object: Object) -> [Value] { [object["tenant"], .string("/"), object["name"]] }

    /// A name without a tenant is in the caller's own.
    func identity(fromID id: String) -> Object? {
        let parts = id.split(separator: "/", omittingEmptySubsequences: false).map(String.init)
        guard (1...2).contains(parts.count) else { return nil }
        return ["tenant": Value(parts.dropLast().first), "name": Value(parts.last)]
    }

    func review(_ change: inout ResourceChange, _ client: AdminClient?) async throws {}

    func deletionTarget(_ state: Object) -> Deletable? { nil }

    func deletionRisks(_ state: Object) -> [LossPlan.Risk] { [] }

    func delete(_ state: Object, _ client: AdminClient) async throws -> Problem? {
        guard let target = deletionTarget(state) else {
            return keptWarning(state["id"].string ?? "")
        }
        try await client.delete(target, accepting: state["accept"].strings)
        return nil
    }

    func alreadyExists(_ id: String) -> Problem {
        let quoted = "'" + id.replacing("'", with: #"'\''"#) + "'"
        return Problem(
            "The \(noun) \(id) already exists",
            "To manage it with this configuration, import it:\n\n"
                + "    tofu import \(typeName).LABEL \(quoted)\n\n"
                + "An import block or 'terraform import' does the same."
        )
    }

    func keptWarning(_ id: String) -> Problem {
        Problem(
            "The \(noun) \(id) was not deleted",
            "It always exists, so it was only removed from the state."
        )
    }
}

extension Attribute {
    static let tenant = Attribute(
        "tenant",
        .string,
        .unmanaged,
        "The tenant. Default: that of the provider's login.",
        isIdentity: true
    )

    static let accept = Attribute(
        "accept",
        .stringSet,
        .optional,
        "The [risks](../operations/terraform.md#changes-and-deletion) that a change or a deletion may take."
    )
}

extension Object {
    /// Nil if it is the caller's own, or is not known yet.
    var tenant: String? { self["tenant"].string }

    /// Empty if it is not known yet.
    var name: String { self["name"].string ?? "" }

    /// The cluster would store an empty region as none, and the state would then never match the configuration.
    func validateLeaderRegion() throws(Problem) {
        guard self["leader_region"] == .string("") else { return }
        throw Problem(
            "Invalid leader_region",
            "Omit it, or set it to null, to let any region lead.",
            attribute: "leader_region"
        )
    }

    /// Checks an attribute that names users.
    ///
    /// The cluster would remove these prefixes, and the state would then never match the configuration.
    func validateUsers(in attribute: String, of tenant: String?) throws(Problem) {
        let prefixes = ["User:"] + (tenant.map { [$0 + "/"] } ?? [])
        for user in self[attribute].string.map({ [$0] }) ?? self[attribute].strings {
            try Problem.check(attribute) { try UserResource.validate(name: user) }
            guard let prefix = prefixes.first(where: user.hasPrefix) else { continue }
            throw Problem(
                "Invalid \(attribute)",
                "Name the user '\(user)' without the prefix '\(prefix)'.",
                attribute: attribute
            )
        }
    }
}

extension AdminClient {
    /// Describes a tenant if it exists and the caller is one of its admins.
    ///
    /// The node answers only once it has applied all completed changes, so what it says next is current.
    nonisolated func visibleTenant(_ name: String?) async throws -> TenantDetails? {
        let session = try await session()
        guard let name, session.clusterAdmin || session.tenantAdmin else { return nil }
        return try await tenant(name)
    }
}
