import ArgumentParser
import MartletCLISupport
import MartletController
import MartletHost
import MartletModel
import MartletResources
import NIOCore

/// The options that describe ACLs: those to add, or a filter for listing and removing.
struct ACLOptions: ParsableArguments {
    private typealias Kind = ACLRule.ResourceType

    /// An option for each type of resource, which takes its names.
    enum Resources: OptionFields {
        static let fields: [ResourceField] = ACLRule.ResourceType.checked.map { type in
            guard type != .cluster else {
                let help = "Kafka's cluster resource, which stands for the tenant."
                return ResourceField(type.rawValue, .bool, .optional, help)
            }
            // Only topic and keyspace names cannot contain a comma.
            let flag = ResourceField.Flag(
                valueName: type == .cacheKey ? "key" : "name",
                syntax: type == .topic || type == .keyspace ? .repeatedNames : .repeated
            )
            let help = "A \(type.noun), or '*' for all. Repeatable."
            return ResourceField(type.rawValue, .stringList, .optional, help, flag: flag)
        }
    }

    @Option(
        help: ArgumentHelp(
            "A user or Group:NAME to allow, or '*' for all. Repeatable.",
            valueName: "user"
        )
    )
    var allow: [String] = []

    @Option(
        help: ArgumentHelp(
            "A user or Group:NAME to deny, or '*' for all. Repeatable.",
            valueName: "user"
        )
    )
    var deny: [String] = []

    @OptionGroup var named: FieldOptions<Resources>
    @OptionGroup var fields: ResourceOptions<ACLRule>

    @Option(
        help: ArgumentHelp("Operations, such as read,write. Repeatable.", valueName: "name,...")
    )
    var operation: [String] = []

    @Flag(help: "Write, describe and create on topics; write and describe on transactional IDs.")
    var producer = false

    @Flag(help: "Read and describe on topics; read on groups.")
    var consumer = false

    private var prefix: Bool { fields.values["prefix"] != nil }

    /// Returns every combination of the users, resources, operations and hosts.
    func acls() throws -> [TenantACL] {
        let (subjects, resources, hosts) = (try subjects(), try resources(), try hosts())
        guard !subjects.isEmpty else { throw ValidationError("Give --allow USER or --deny USER.") }
        guard !resources.isEmpty else {
            let options = Kind.checked.map { "--" + $0.rawValue }
            throw ValidationError(
                "Give \(options.dropLast().joined(separator: ", ")) or --cluster."
            )
        }
        guard producer || consumer || !operation.isEmpty else {
            throw ValidationError("Give --operation, --producer or --consumer.")
        }
        if consumer, named.names("group").isEmpty, !allow.isEmpty {
            Output.note("a consumer that joins a group or commits offsets also needs --group")
        }
        var acls: [TenantACL] = []
        for resource in resources {
            for operation in try operations(on: resource.kind) {
                for subject in subjects {
                    acls += try (hosts.isEmpty ? ["*"] : hosts).map { host in
                        try fields.resource([
                            "user": .string(subject.user), "deny": .bool(subject.isDeny),
                            "operation": .string(operation.rawValue), "host": .string(host),
                            "resource_type": .string(resource.kind.rawValue),
                            "resource_name": .string(resource.name),
                            "prefix": .bool(prefix && resource.kind != .cluster),
                        ]).message
                    }
                }
            }
        }
        return acls
    }

    /// Returns a test for the ACLs of a tenant; an option that was not given matches every ACL.
    ///
    /// Names are compared as written, so `*` matches only an ACL for `*`.
    func filter() throws -> (_ acl: TenantACL, _ tenant: String) -> Bool {
        let (subjects, resources, hosts) = (try subjects(), try resources(), try hosts())
        for resource in resources where selectsOperations { _ = try operations(on: resource.kind) }
        let given = try namedOperations()
        return { acl, tenant in
            let kind = Kind(rawValue: acl.resourceType)
            func equals(_ given: String, _ stored: String) -> Bool {
                [stored, "\(tenant)/\(stored)"].map(ExactName.init).contains(ExactName(given))
            }
            let isSubject = subjects.contains {
                $0.isDeny == acl.isDeny && equals($0.user, acl.user)
            }
            let isResource = resources.contains {
                $0.kind == kind
                    && (kind == .cluster
                        || prefix == acl.isPrefix && equals($0.name, acl.resourceName))
            }
            let address = HostRange(acl.host)
            let isHost = hosts.contains {
                $0 == acl.host || address != nil && HostRange($0) == address
            }
            let operations = (given + (kind.map(roleOperations) ?? [])).map(\.rawValue)
            return (subjects.isEmpty || isSubject)
                && (resources.isEmpty ? !prefix || acl.isPrefix : isResource)
                && (hosts.isEmpty || isHost)
                && (!selectsOperations || operations.contains(acl.operation))
        }
    }

    var namesUserOrResource: Bool { !allow.isEmpty || !deny.isEmpty || !named.values.isEmpty }

    private var selectsOperations: Bool { producer || consumer || !operation.isEmpty }

    private func subjects() throws -> [(user: String, isDeny: Bool)] {
        try NameList.users(allow, option: "--allow").map { ($0, false) }
            + NameList.users(deny, option: "--deny").map { ($0, true) }
    }

    private func resources() throws -> [(kind: Kind, name: String)] {
        try Kind.checked.filter { named.values[$0.rawValue] != nil }.flatMap { kind in
            try (kind == .cluster ? [""] : named.names(kind.rawValue)).map { name in
                try checkWildcard(in: name, kind)
                return (kind: kind, name: name)
            }
        }
    }

    /// A name such as `orders-*` would be stored literally and match nothing.
    private func checkWildcard(in name: String, _ kind: Kind) throws(CLIError) {
        guard name.contains("*"), name != "*" || prefix else { return }
        let start = name.prefix { $0 != "*" }
        guard kind != .topic, kind != .keyspace, name != "*" else {
            throw CLIError(
                failure: "invalid --\(kind.rawValue) '\(name)'",
                cause: "'*' is a wildcard only as the whole name, and without --prefix",
                fix: "--\(kind.rawValue) " + (start.isEmpty ? "'*'" : "\(start) --prefix")
            )
        }
        Output.warn("the '*' in '\(name)' is not a wildcard; --prefix matches the start of a name")
    }

    /// Returns the addresses in canonical form.
    private func hosts() throws -> [String] {
        try fields.names("host").map { text in
            if text == "*" || text.contains("/") && HostRange(text) != nil { return text }
            if let address = try? SocketAddress(ipAddress: text, port: 0).ipAddress {
                return address
            }
            throw CLIError(
                failure: "invalid --host '\(text)'",
                cause: "expected one IPv4 or IPv6 address, or a range such as 10.0.0.0/8",
                fix: "--host 192.0.2.7"
            )
        }
    }

    /// Also accepts Kafka's spellings, `DescribeConfigs` and `DESCRIBE_CONFIGS`.
    private func namedOperations() throws -> [ACLRule.Operation] {
        let known = ACLRule.Operation.checked
        return try NameList.parse(operation, option: "--operation").map { text in
            let letters = text.lowercased().filter { $0 != "-" && $0 != "_" }
            if let found = known.first(where: { $0.rawValue.filter(\.isLetter) == letters }) {
                return found
            }
            let names = known.map(\.rawValue)
            throw CLIError(
                failure: "invalid --operation '\(text)'",
                cause: "expected one of \(names.joined(separator: ", "))",
                fix: "--operation \(Suggestion.nearest(to: text, among: names) ?? "read")"
            )
        }
    }

    /// The same as `kafka-acls.sh --producer` and `--consumer`.
    private func roleOperations(on kind: Kind) -> [ACLRule.Operation] {
        let ofProducer: [Kind: [ACLRule.Operation]] = [
            .topic: [.write, .describe, .create], .transactionalID: [.write, .describe],
        ]
        let ofConsumer: [Kind: [ACLRule.Operation]] = [
            .topic: [.read, .describe], .group: [.read],
        ]
        return (producer ? ofProducer[kind] ?? [] : []) + (consumer ? ofConsumer[kind] ?? [] : [])
    }

    private func operations(on kind: Kind) throws -> [ACLRule.Operation] {
        let given = try namedOperations() + roleOperations(on: kind)
        let unsupported = given.first { !kind.operations.contains($0) }
        guard unsupported == nil, !given.isEmpty else {
            let subject = unsupported?.rawValue ?? (producer ? "--producer" : "--consumer")
            throw CLIError(
                failure: "\(subject) does not apply to --\(kind.rawValue)",
                cause:
                    "its operations are \(kind.operations.map(\.rawValue).joined(separator: ", "))",
                fix: "use a separate command with --operation for that resource"
            )
        }
        return kind.operations.filter(given.contains)
    }
}
