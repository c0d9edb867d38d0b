import ArgumentParser
import MartletAdminClient
import MartletCLISupport
import MartletModel
import MartletResources

struct Export: AsyncParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "export",
        abstract:
            "Print tenants, keyspaces, topics, cache prefixes, users, ACLs and quotas as YAML for 'apply'.",
        discussion:
            "The output has no passwords and no data. Its comments name what else is omitted."
    )

    private static let preface = """
        # To create a missing user, first write its password to its initial-password-file.
        # Never included: data, schemas, flags, services, cluster settings, mirrors,
        # and a keyspace's own users and roles.

        """

    @Option(help: "Export only this tenant. (default: all that you administer)")
    var tenant: String?

    @OptionGroup(title: "Connection") var http: HTTPOptions

    func run() async throws {
        try await http.withClient { client in
            let export = try await client.export(tenant: tenant)
            let document: OutputValue = ["tenants": .list(export.tenants.map(\.document))]
            // Quoted, so that no name can end its comment or make the file invalid.
            let comments = export.omitted.map { "# Omitted: \(OutputValue.text($0).json)\n" }
            try Output.send(line: Self.preface + comments.joined() + document.yaml)
            for item in export.omitted { Output.warn("not exported: \(item)") }
        }
    }
}

extension DeclaredResource {
    /// The fields that have a value, as `ManifestFile` reads them.
    var exported: OutputValue {
        .fields(
            Self.fields.compactMap { field in
                guard let value = self[field], value != .array([]) else { return nil }
                return OutputValue.Field(name: field.kebabCaseName, value: OutputValue(value))
            }
        )
    }
}

extension TenantResource {
    /// The tenant as `ManifestFile` reads it.
    fileprivate var document: OutputValue {
        exported.appending(
            OutputValue.present([
                "quotas": quotas.map(Self.document(ofQuotas:)),
                "user-quotas": userQuotas.map { .sorted($0.mapValues(Self.document(ofQuotas:))) },
                "users": .items(users, document(ofUser:)),
                "keyspaces": .items(keyspaces, \.exported),
                "topics": .items(topics, \.exported),
                "cache-prefixes": .items(cachePrefixes, Self.document(ofPrefix:)),
                "acls": .items(acls, Self.document(ofACL:)),
            ])
        )
    }

    private static func document(ofQuotas quotas: QuotaLimits) -> OutputValue {
        .fields(
            quotas.limits.map {
                OutputValue.Field(name: $0.name, value: .text(QuotaArgument.text(of: $0)))
            }
        )
    }

    private func document(ofUser user: UserResource) -> OutputValue {
        let file = "passwords/\(name ?? "")/\(user.name).txt"
        return ["name": .text(user.name), "initial-password-file": .text(file)]
    }

    /// Shows the flags that the mode has even if they are off, so that applying the file turns them off.
    private static func document(ofPrefix prefix: CachePrefixResource) -> OutputValue {
        var shown = prefix
        shown.compact = prefix.mode.hasKeyspace ? prefix.compact == true : nil
        shown.clearable = prefix.mode == .volatile ? nil : prefix.clearable == true
        return shown.exported
    }

    private static func document(ofACL acl: ACLRule) -> OutputValue {
        let effect = acl.deny == true ? "deny" : "allow"
        let resource = acl.resourceType.rawValue + (acl.prefix == true ? "-prefix" : "")
        let name = acl.resourceName.map(OutputValue.text) ?? .flag(true)
        return .fields(
            OutputValue.present([
                effect: .text(acl.user), "operations": .texts([acl.operation.rawValue]),
                resource: name,
                "host": .optional(acl.host == "*" ? nil : acl.host),
            ])
        )
    }
}

extension OutputValue {
    /// The fields that have a value.
    fileprivate static func present(_ all: KeyValuePairs<String, OutputValue?>) -> [Field] {
        all.map { Field(name: $0.key, value: $0.value ?? .null) }.filter { $0.value != .null }
    }

    fileprivate static func sorted(_ map: [String: OutputValue]) -> OutputValue {
        .fields(map.sorted { $0.key < $1.key }.map { Field(name: $0.key, value: $0.value) })
    }

    fileprivate static func items<Item>(
        _ all: [Item]?,
        _ convert: (Item) -> OutputValue
    ) -> OutputValue {
        if let all { .list(all.map(convert)) } else { .null }
    }
}
