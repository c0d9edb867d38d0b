import ArgumentParser
import MartletCLISupport
import MartletController
import MartletHost
import MartletModel
import NIOCore

/// The options that describe ACLs: those to add, or a filter for listing and removing.
struct ACLOptions: ParsableArguments {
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

    @Option(help: ArgumentHelp("A topic, or '*' for all. Repeatable.", valueName: "name"))
    var topic: [String] = []

    @Option(help: ArgumentHelp("A consumer group, or '*' for all. Repeatable.", valueName: "name"))
    var group: [String] = []

    @Option(
        name: .customLong("transactional-id"),
        help: ArgumentHelp("A transactional ID, or '*' for all. Repeatable.", valueName: "name")
    )
    var transactionalID: [String] = []

    @Option(help: ArgumentHelp("A keyspace, or '*' for all. Repeatable.", valueName: "name"))
    var keyspace: [String] = []

    @Option(help: ArgumentHelp("A schema subject, or '*' for all. Repeatable.", valueName: "name"))
    var subject: [String] = []

    @Option(help: ArgumentHelp("A flag set, or '*' for all. Repeatable.", valueName: "name"))
    var flagSet: [String] = []

    @Option(help: ArgumentHelp("A service, or '*' for all. Repeatable.", valueName: "name"))
    var service: [String] = []

    @Option(help: ArgumentHelp("A cache key, or '*' for all. Repeatable.", valueName: "key"))
    var cacheKey: [String] = []

    @Flag(help: "Kafka's cluster resource, which stands for the tenant.")
    var cluster = false

    @Flag(help: "Treat the resource names as prefixes.")
    var prefix = false

    @Option(
        help: ArgumentHelp("Operations, such as read,write. Repeatable.", valueName: "name,...")
    )
    var operation: [String] = []

    @Flag(help: "Write, describe and create on topics; write and describe on transactional IDs.")
    var producer = false

    @Flag(help: "Read and describe on topics; read on groups.")
    var consumer = false

    @Option(
        help: ArgumentHelp(
            "Only for clients at this IP address or CIDR range. Repeatable.",
            valueName: "ip,..."
        )
    )
    var host: [String] = []

    /// Returns every combination of the users, resources, operations and hosts.
    func acls() throws -> [TenantACL] {
        let (subjects, resources, hosts) = (try subjects(), try resources(), try hosts())
        guard !subjects.isEmpty else { throw ValidationError("Give --allow USER or --deny USER.") }
        guard !resources.isEmpty else {
            throw ValidationError(
                "Give --topic, --group, --transactional-id, --keyspace, --subject, --flag-set, "
                    + "--service, --cache-key or --cluster."
            )
        }
        guard producer || consumer || !operation.isEmpty else {
            throw ValidationError("Give --operation, --producer or --consumer.")
        }
        if consumer, group.isEmpty, !allow.isEmpty {
            Output.note("a consumer that joins a group or commits offsets also needs --group")
        }
        var acls: [TenantACL] = []
        for resource in resources {
            for operation in try operations(on: resource.kind) {
                for subject in subjects {
                    acls += (hosts.isEmpty ? ["*"] : hosts).map { host in
                        TenantACL(
                            resourceType: resource.kind.rawValue,
                            resourceName: resource.name,
                            isPrefix: prefix && resource.kind != .cluster,
                            user: subject.user,
                            host: host,
                            operation: operation,
                            isDeny: subject.isDeny
                        )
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
        let named = try namedOperations()
        return { acl, tenant in
            let kind = ACLResourceKind(rawValue: acl.resourceType)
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
            let operations = named + (kind.map(roleOperations) ?? [])
            return (subjects.isEmpty || isSubject)
                && (resources.isEmpty ? !prefix || acl.isPrefix : isResource)
                && (hosts.isEmpty || isHost)
                && (!selectsOperations || operations.contains(acl.operation))
        }
    }

    var namesUserOrResource: Bool {
        let lists = [
            allow, deny, topic, group, transactionalID, keyspace, subject, flagSet, service,
            cacheKey,
        ]
        return cluster || lists.contains { !$0.isEmpty }
    }

    private var selectsOperations: Bool { producer || consumer || !operation.isEmpty }

    private func subjects() throws -> [(user: String, isDeny: Bool)] {
        try NameList.users(allow, option: "--allow").map { ($0, false) }
            + NameList.users(deny, option: "--deny").map { ($0, true) }
    }

    private func resources() throws -> [(kind: ACLResourceKind, name: String)] {
        // Only topic and keyspace names cannot contain a comma.
        let names: [(ACLResourceKind, [String])] = [
            (.topic, try NameList.parse(topic, option: "--topic")), (.group, group),
            (.transactionalID, transactionalID),
            (.keyspace, try NameList.parse(keyspace, option: "--keyspace")), (.subject, subject),
            (.flagSet, flagSet), (.service, service), (.cacheKey, cacheKey),
        ]
        var resources: [(kind: ACLResourceKind, name: String)] = cluster ? [(.cluster, "")] : []
        for (kind, names) in names {
            for name in names {
                guard !name.isEmpty else {
                    throw ValidationError("--\(kind.rawValue) must not be empty.")
                }
                try checkWildcard(in: name, kind)
                resources.append((kind, name))
            }
        }
        return resources
    }

    /// A name such as `orders-*` would be stored literally and match nothing.
    private func checkWildcard(in name: String, _ kind: ACLResourceKind) throws(CLIError) {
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
        try NameList.parse(host, option: "--host").map { text in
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
    private func namedOperations() throws -> [String] {
        let known = ACLResourceKind.allOperations
        return try NameList.parse(operation, option: "--operation").map { text in
            let letters = text.lowercased().filter { $0 != "-" && $0 != "_" }
            if let name = known.first(where: { $0.filter(\.isLetter) == letters }) { return name }
            throw CLIError(
                failure: "invalid --operation '\(text)'",
                cause: "expected one of \(known.joined(separator: ", "))",
                fix: "--operation \(Suggestion.nearest(to: text, among: known) ?? "read")"
            )
        }
    }

    private func roleOperations(on kind: ACLResourceKind) -> [String] {
        (producer ? kind.producerOperations : []) + (consumer ? kind.consumerOperations : [])
    }

    private func operations(on kind: ACLResourceKind) throws -> [String] {
        let given = try namedOperations() + roleOperations(on: kind)
        let unsupported = given.first { !kind.operations.contains($0) }
        guard unsupported == nil, !given.isEmpty else {
            let subject = unsupported ?? (producer ? "--producer" : "--consumer")
            throw CLIError(
                failure: "\(subject) does not apply to --\(kind.rawValue)",
                cause: "its operations are \(kind.operations.joined(separator: ", "))",
                fix: "use a separate command with --operation for that resource"
            )
        }
        return kind.operations.filter(given.contains)
    }
}

/// The resource types as the command line and the Tenants service spell them.
enum ACLResourceKind: String, CaseIterable {
    case topic, group
    case transactionalID = "transactional-id"
    case keyspace, cluster, subject, service
    case flagSet = "flag-set"
    case cacheKey = "cache-key"

    static let allOperations = [
        "read", "write", "create", "delete", "alter", "describe", "describe-configs",
        "alter-configs", "idempotent-write", "cluster-action", "all",
    ]

    /// The operations that some request checks on this type.
    var operations: [String] {
        let configs = ["describe-configs", "alter-configs"]
        let own: [String] =
            switch self {
            case .topic: ["read", "write", "create", "delete", "alter", "describe"] + configs
            case .group: ["read", "delete", "describe"] + configs
            case .transactionalID: ["write", "describe"]
            case .keyspace: ["read", "write", "create", "delete", "alter", "describe"]
            case .subject: ["read", "write", "delete", "describe"] + configs
            case .flagSet: ["read", "write", "delete", "describe"]
            case .service, .cacheKey: ["read", "write", "alter", "describe"]
            case .cluster:
                ["create", "alter", "describe"] + configs + ["idempotent-write", "cluster-action"]
            }
        return own + ["all"]
    }

    /// The same as `kafka-acls.sh --producer`.
    var producerOperations: [String] {
        switch self {
        case .topic: ["write", "describe", "create"]
        case .transactionalID: ["write", "describe"]
        case .group, .keyspace, .cluster, .subject, .flagSet, .service, .cacheKey: []
        }
    }

    /// The same as `kafka-acls.sh --consumer`.
    var consumerOperations: [String] {
        switch self {
        case .topic: ["read", "describe"]
        case .group: ["read"]
        case .transactionalID, .keyspace, .cluster, .subject, .flagSet, .service, .cacheKey: []
        }
    }
}
