import MartletAdminClient
import MartletResources

/// `martlet_acl`, which stands for the cluster's rules that differ only in their operation.
///
/// A change adds the new rules before it removes the old ones. A replacement would leave a gap, in which
/// clients lose their access or escape a denial.
struct ACLType: ResourceType {
    private static let operations = ACLRule.Operation.allCases.map(\.rawValue)
    private static let resourceTypes = ACLRule.ResourceType.allCases.map(\.rawValue)

    let noun = "ACL"
    let summary = "The operations that one user is allowed or denied on one resource."
    let idFormat = "TENANT,USER,allow|deny,HOST,RESOURCE_TYPE,literal|prefix,RESOURCE_NAME"

    let attributes: [Attribute] =
        [.tenant] + ACLRule.fields.filter { $0.name != "operation" } + [
            Attribute("operations", .stringSet, .required, "One or more of \(code(operations))."),
            .accept,
        ]

    /// The cluster has no name, so its ID ends with the resource type.
    func id(of object: Object) -> [Value] {
        let word = { (flag: String, words: (on: String, off: String)) in
            object[flag].isKnown
                ? Value.string(object[flag].isTrue ? words.on : words.off) : .unknown
        }
        var parts = [
            object["tenant"], object["user"], word("deny", ("deny", "allow")), object["host"],
            object["resource_type"],
        ]
        if object["resource_name"] != .null {
            parts += [word("prefix", ("prefix", "literal")), object["resource_name"]]
        }
        return Array(parts.map { [$0] }.joined(separator: [.string(",")]))
    }

    /// Both names may contain commas, as a certificate's subject does.
    func identity(fromID id: String) -> Object? {
        let form = /([^,]*),(.*?),(allow|deny),([^,]*),([^,]*)(?:,(literal|prefix),(.*))?/
        guard
            let (_, tenant, user, effect, host, type, pattern, name) = id.wholeMatch(of: form)?
                .output,
            Self.resourceTypes.contains(String(type)), (type == "cluster") == (name == nil)
        else { return nil }
        return [
            "tenant": .string(String(tenant)), "user": .string(String(user)),
            "deny": .bool(effect == "deny"), "host": .string(String(host)),
            "resource_type": .string(String(type)), "prefix": .bool(pattern == "prefix"),
            "resource_name": Value(name.map(String.init)),
        ]
    }

    func validate(_ config: Object) throws(Problem) {
        func require(_ isValid: Bool, _ attribute: String, _ rule: String) throws(Problem) {
            if !isValid { throw Problem("Invalid \(attribute)", rule, attribute: attribute) }
        }
        try config.validateUsers(in: "user", of: config.tenant)
        try require(
            config["operations"] != .list([])
                && config["operations"].strings.allSatisfy(Self.operations.contains),
            "operations",
            "Expected one or more of \(Self.operations.joined(separator: ", "))."
        )
        guard let typeName = config["resource_type"].string else { return }
        let (type, name) = (ACLRule.ResourceType(rawValue: typeName), config["resource_name"])
        guard type != .cluster else {
            try require(name.string == nil, "resource_name", "The cluster has no name: omit it.")
            return try require(!config["prefix"].isTrue, "prefix", "The cluster has no name.")
        }
        try require(
            name != .null && name.string != "",
            "resource_name",
            "Give a name, or * for all."
        )
        // What follows a colon is a prefix of keys.
        try require(
            type != .topic && type != .keyspace
                || name.string?.prefix(while: { $0 != ":" }).contains("/") != true,
            "resource_name",
            "Name the \(typeName) without its tenant."
        )
    }

    /// A denial that becomes narrower widens access, and so does a permission that loses its host.
    func review(_ change: inout ResourceChange, _ client: AdminClient?) async throws {
        guard let prior = change.prior, Value.map(change.planned.attributes).isKnown else { return }
        let new = try rules(of: change.planned)
        let risks = try rules(of: prior).filter { !new.contains($0) }
            .flatMap { LossPlan(dropping: $0).risks }
        change.losses = LossPlan(change.losses.action, risks: risks)
        guard !prior["deny"].isTrue, change.config["host"] == .null,
            prior["host"] != change.planned["host"]
        else { return }
        let text = "the configuration has no host, so every host is allowed"
        change.losses.add(.loss, LossPlan.accessRisk, text, fix: "set host")
    }

    func deletionRisks(_ state: Object) throws -> [LossPlan.Risk] {
        try rules(of: state).flatMap { LossPlan(dropping: $0).risks }
    }

    func read(_ state: Object, _ client: AdminClient) async throws -> Object? {
        let wanted = try rule(of: state, .all)
        let operations = try await client.acls(in: state.tenant, search: wanted.user)
            .filter { try $0 == rule(of: state, $0.operation) }.map(\.operation.rawValue)
        return operations.isEmpty ? nil : ["operations": Value(set: operations)]
    }

    func create(_ change: ResourceChange, _ client: AdminClient) async throws {
        try await client.updateACLs(adding: rules(of: change.planned), in: change.planned.tenant)
    }

    func update(
        _ change: ResourceChange,
        from prior: Object,
        _ client: AdminClient
    ) async throws -> Object {
        let (planned, new) = try (change.planned, rules(of: change.planned))
        // The same operations are what an attempt that failed half way leaves.
        if planned["id"] != prior["id"], let found = try await read(planned, client),
            Set(found["operations"].strings) != Set(planned["operations"].strings)
        {
            throw alreadyExists(planned["id"].string ?? "")
        }
        try await client.updateACLs(
            adding: new,
            removing: rules(of: prior).filter { !new.contains($0) },
            in: prior.tenant
        )
        return [:]
    }

    func delete(_ state: Object, _ client: AdminClient) async throws -> Problem? {
        guard try await read(state, client) != nil else { return nil }
        try await client.updateACLs(removing: rules(of: state), in: state.tenant)
        return nil
    }

    private func rules(of object: Object) throws -> [ACLRule] {
        try object["operations"].strings.compactMap(ACLRule.Operation.init).map {
            try rule(of: object, $0)
        }
    }

    private func rule(of object: Object, _ operation: ACLRule.Operation) throws -> ACLRule {
        try ACLRule(object.merging(["operation": .string(operation.rawValue)])).normalized
    }

    private static func code(_ words: [String]) -> String {
        words.map { "`\($0)`" }.joined(separator: ", ")
    }
}
