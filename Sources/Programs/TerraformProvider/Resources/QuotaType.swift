import MartletAdminClient
import MartletController
import MartletResources

/// `martlet_quota`, which exists while at least one of its limits is set.
struct QuotaType: ResourceType {
    let noun = "quota"
    let summary =
        "All limits of a tenant, or of one of its users. A limit that is omitted is removed."
    let idFormat = "TENANT[/USER]"

    let attributes: [Attribute] =
        [
            .tenant,
            Attribute(
                "user",
                .string,
                .optional,
                "A user, or `*` for each user without a limit of its own. Default: the whole tenant.",
                isIdentity: true
            ),
            .accept,
        ]
        + QuotaKind.allCases.map {
            Attribute(
                $0.attribute,
                .integer(1...Int64.max),
                .optional,
                $0.summary,
                risk: LossPlan.accessRisk
            )
        }

    func id(of object: Object) -> [Value] {
        [object["tenant"]] + (object["user"] == .null ? [] : [.string("/"), object["user"]])
    }

    func identity(fromID id: String) -> Object? {
        let parts = id.split(separator: "/", maxSplits: 1, omittingEmptySubsequences: false)
            .map(String.init)
        return ["tenant": Value(parts.first), "user": Value(parts.dropFirst().first)]
    }

    func validate(_ config: Object) throws(Problem) {
        try config.validateUsers(in: "user", of: config.tenant)
        let given = QuotaKind.allCases.filter { config[$0.attribute] != .null }
        guard !given.isEmpty else {
            throw Problem("The quota has no limit", "Set at least one, or remove the resource.")
        }
        let misplaced = given.first { !$0.appliesToUsers && config[$0.attribute].isKnown }
        guard config["user"].string != nil, let name = misplaced?.attribute else { return }
        throw Problem(
            "Invalid \(name)",
            "\(name) limits a whole tenant, so it cannot be set for a user.",
            attribute: name
        )
    }

    func read(_ state: Object, _ client: AdminClient) async throws -> Object? {
        guard let tenant = try await client.tenant(state.tenant ?? "") else { return nil }
        let limits = state["user"].string.map { tenant.userQuotas?[$0] ?? [:] } ?? tenant.quotas
        guard !limits.isEmpty else { return nil }
        var found: Object = [:]
        for kind in QuotaKind.allCases { found[kind.attribute] = Value(limits[kind.name]) }
        return found
    }

    func create(_ change: ResourceChange, _ client: AdminClient) async throws {
        try await set(change.planned, of: change.planned, client)
    }

    func update(
        _ change: ResourceChange,
        from prior: Object,
        _ client: AdminClient
    ) async throws -> Object {
        try await set(change.planned, of: prior, client)
        return [:]
    }

    func delete(_ state: Object, _ client: AdminClient) async throws -> Problem? {
        if try await read(state, client) != nil { try await set([:], of: state, client) }
        return nil
    }

    private func set(_ limits: Object, of owner: Object, _ client: AdminClient) async throws {
        let entries = QuotaKind.allCases.map { kind in
            (kind.name, limits[kind.attribute].integer.map { UInt64(clamping: $0) })
        }
        try await client.setQuotas(
            Dictionary(uniqueKeysWithValues: entries),
            tenant: owner.tenant ?? "",
            user: owner["user"].string
        )
    }
}

extension QuotaKind {
    fileprivate var attribute: String { name.replacing("-", with: "_") }

    fileprivate var summary: String {
        let text =
            switch self {
            case .requestsPerSecond: "Requests per second on each node."
            case .writeBytesPerSecond: "Bytes written per second on each node."
            case .readBytesPerSecond: "Bytes read per second on each node."
            case .connections: "Connections to each node."
            case .watches: "Watches on each node."
            case .storageBytes: "Bytes of one replica of each partition and keyspace."
            case .partitions: "Partitions of all topics."
            case .keyspaces: "Keyspaces, including `default`."
            }
        return text + (appliesToUsers ? "" : " Not for a user.")
    }
}
