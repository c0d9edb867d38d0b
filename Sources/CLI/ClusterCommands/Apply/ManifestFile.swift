import FoundationEssentials
import MartletCLISupport
import MartletHost
import MartletModel
import MartletNodeSettings
import MartletResources

/// Reads the YAML files of `martlet apply`; docs/operations/apply.md describes them.
struct ManifestFile {
    private static let tenantFields =
        TenantResource.mutableFields.map(\.kebabCaseName) + [
            "quotas", "user-quotas", "keyspaces", "topics", "cache-prefixes", "users", "acls",
        ]

    /// The fields that name an ACL's resource; each also has a form that ends in `-prefix`.
    private static let resourceTypes = ACLRule.ResourceType.allCases

    /// What a relative `password-file` is relative to; empty for the working directory.
    private let directory: String
    private let environment: [String: String]

    /// Returns the tenants of every document; a file without one is an error.
    static func parse(
        _ text: String,
        file: String,
        environment: [String: String] = ProcessInfo.processInfo.environment
    ) throws(CLIError) -> [TenantResource] {
        let directory = file.lastIndex(of: "/").map { String(file[...$0]) } ?? ""
        let reader = ManifestFile(directory: directory, environment: environment)
        let roots = try YAMLField.documents(text, file: file)
        guard !roots.isEmpty else {
            throw CLIError(
                failure: "\(file):1: invalid document",
                cause: "it is empty, as after a failed download or export",
                fix: "restore or remove the file; to declare nothing, write {}"
            )
        }
        return try roots.map(reader.tenants).flatMap(\.self)
    }

    private func tenants(in root: YAMLField) throws(CLIError) -> [TenantResource] {
        try root.expectFields(["tenants"] + Self.tenantFields, allowsExtensions: true)
        var tenants: [TenantResource] = []
        if Self.tenantFields.contains(where: { root[$0] != nil }) {
            tenants.append(try tenant(root, name: nil))
        }
        for field in try root["tenants"]?.items() ?? [] {
            try field.expectFields(["name"] + Self.tenantFields)
            tenants.append(
                try tenant(field, name: field.required("name", example: "acme").text())
            )
        }
        return tenants
    }

    private func tenant(_ field: YAMLField, name: String?) throws(CLIError) -> TenantResource {
        var tenant = TenantResource(checked: try field.values(of: TenantResource.mutableFields))
        tenant.name = name
        tenant.quotas = try field["quotas"].map(quotas)
        if let users = field["user-quotas"] { tenant.userQuotas = try userQuotas(users) }
        tenant.keyspaces = try field["keyspaces"]?.resources()
        tenant.topics = try field["topics"]?.resources()
        tenant.cachePrefixes = try field["cache-prefixes"]?.resources()
        tenant.users = try field["users"]?.items().map(user)
        tenant.acls = try field["acls"]?.items().map(acls).flatMap(\.self)
        try field.check(tenant.validate)
        return tenant
    }

    private func userQuotas(_ field: YAMLField) throws(CLIError) -> [String: QuotaLimits] {
        var users: [String: QuotaLimits] = [:]
        for (user, limits) in try field.entries() { users[user] = try quotas(limits) }
        return users
    }

    private func quotas(_ field: YAMLField) throws(CLIError) -> QuotaLimits {
        var limits: QuotaLimits = [:]
        for (name, value) in try field.entries() {
            let amount = try value.argument()
            let limit: QuotaLimit
            do throws(CLIError) {
                limit = try QuotaArgument.limit(name, amount, in: .manifest)
            } catch {
                throw value.invalid(error.cause, fix: error.fix)
            }
            guard limits.updateValue(limit.value, forKey: limit.name) == nil else {
                throw value.invalid(
                    "the \(limit.name) quota is given twice",
                    fix: "remove one of them"
                )
            }
        }
        return limits
    }

    /// A password is never in the file itself, which is meant for version control.
    private func user(_ field: YAMLField) throws(CLIError) -> UserResource {
        try field.expectFields(["name", "password-file", "password-env", "initial-password-file"])
        var user = UserResource(name: try field.required("name", example: "alice").text())
        if let file = field["password-file"] {
            guard field["password-env"] == nil else {
                throw field.invalid(
                    "it has both password-file and password-env",
                    fix: "remove one of them"
                )
            }
            let path = resolve(try file.text())
            guard try TextFile.isReachable(path) else {
                throw file.invalid(
                    "the file is missing or out of reach",
                    fix: "give its path, relative to this manifest"
                )
            }
            user.password = try Password.read(from: path)
        } else if let variable = field["password-env"] {
            guard let password = environment[try variable.text()], !password.isEmpty else {
                throw variable.invalid(
                    "this environment variable is empty or not set",
                    fix: "export it"
                )
            }
            guard !password.unicodeScalars.contains("\u{fffd}") else {
                throw variable.invalid("its value is not valid UTF-8", fix: "convert it with iconv")
            }
            user.password = password
        }
        if let initial = field["initial-password-file"] {
            guard user.password == nil else {
                throw initial.invalid("the user has another password", fix: "remove one of them")
            }
            // The server rejects a new user without a password.
            let path = resolve(try initial.text())
            if try TextFile.isReachable(path) {
                user.initialPassword = try Password.read(from: path)
            }
        }
        try field.check(user.validate)
        return user
    }

    private func resolve(_ path: String) -> String { path.hasPrefix("/") ? path : directory + path }

    /// One entry stands for a rule for each of its operations.
    private func acls(_ field: YAMLField) throws(CLIError) -> [ACLRule] {
        let names =
            Self.resourceTypes.flatMap { [$0.rawValue, $0.rawValue + "-prefix"] }
        try field.expectFields(["allow", "deny", "operations", "host"] + names)
        guard let subject = field["allow"] ?? field["deny"],
            field["allow"] == nil || field["deny"] == nil
        else {
            throw field.invalid(
                "an ACL needs either allow or deny",
                fix: "write 'allow: USER' or 'deny: USER'"
            )
        }
        let given = names.filter { field[$0] != nil }
        guard given.count == 1, let resource = field[given[0]],
            try (field["cluster"] ?? field["cluster-prefix"])?.flag() != false
        else {
            throw field.invalid(
                "an ACL needs exactly one of \(names.joined(separator: ", "))",
                fix: "write, for example, 'topic: orders' or 'cluster: true'"
            )
        }
        let type = Self.resourceTypes.first { given[0].hasPrefix($0.rawValue) } ?? .cluster
        var rule = try ACLRule(
            user: subject.text(),
            operation: .all,
            resourceType: type,
            resourceName: type == .cluster ? nil : resource.text()
        )
        (rule.deny, rule.prefix) = (field["deny"] != nil, given[0].hasSuffix("-prefix"))
        rule.host = try field["host"]?.text()
        try field.check(rule.validate)
        let operations = try field.required("operations", example: "[read, describe]")
        var rules: [ACLRule] = []
        for item in try operations.items() {
            let name = try item.choice(among: ACLRule.Operation.allCases.map(\.rawValue))
            guard let operation = ACLRule.Operation(rawValue: name) else { continue }
            rule.operation = operation
            rules.append(rule)
        }
        guard !rules.isEmpty else {
            throw operations.invalid("the list is empty", fix: "name an operation")
        }
        return rules
    }
}

extension YAMLField {
    /// Reads a list of resources, each with the fields of its descriptor.
    func resources<Resource: DeclaredResource>() throws(CLIError) -> [Resource] {
        try items().map { (item) throws(CLIError) in
            try item.expectFields(Resource.fields.map(\.kebabCaseName))
            let resource = Resource(checked: try item.values(of: Resource.fields))
            try item.check(resource.validate)
            return resource
        }
    }

    fileprivate func values(of fields: [ResourceField]) throws(CLIError) -> [String: JSONValue] {
        var values: [String: JSONValue] = [:]
        for field in fields {
            let name = field.kebabCaseName
            let given =
                try field.presence == .required
                ? required(name, example: field.example) : self[name]
            values[field.name] = try given?.value(field.kind)
        }
        return values
    }

    private func value(_ kind: ResourceField.Kind) throws(CLIError) -> JSONValue {
        switch kind {
        case .string: return .string(try text())
        case .choice(let words): return .string(try choice(among: words))
        case .bool: return .bool(try flag())
        case .integer(_, let only?):
            let given: Int? = try? integer(in: Int.min...Int.max)
            guard let given, only.contains(Int64(given)) else {
                let choices: [String] = only.map { "\($0)" }
                throw invalid("expected \(choices.joined(separator: " or "))")
            }
            return .integer(given)
        case .integer(let range, nil):
            return .integer(try integer(in: Int(range.lowerBound)...Int(range.upperBound)))
        case .stringList, .stringSet:
            return .strings(try items().map { (item) throws(CLIError) in try item.text() })
        case .stringMap:
            var map: [String: String] = [:]
            for (name, value) in try entries() { map[name] = try value.argument() }
            return .texts(map)
        }
    }

    /// Gives a resource's error this field's place in the file.
    fileprivate func check(_ validate: () throws(ManifestError) -> Void) throws(CLIError) {
        do {
            try validate()
        } catch {
            throw invalid(error.message, fix: "correct it")
        }
    }
}
