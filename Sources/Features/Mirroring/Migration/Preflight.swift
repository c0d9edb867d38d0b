internal import MartletClientCore
internal import MartletController
internal import MartletKafkaWire
internal import MartletModel

/// What would behave differently after a move from the source to the target; reading it changes nothing.
public struct Preflight: Sendable {
    public enum Severity: Sendable, Comparable {
        /// Data would not be copied, or a client would stop working.
        case blocker

        /// A check could not finish.
        case unknown
        case difference
    }

    public struct Finding: Sendable, Hashable {
        public let severity: Severity
        public let kind: String
        public let message: String
    }

    /// Broker settings that clients depend on, and that the target has too.
    private static let comparedSettings = [
        "auto.create.topics.enable", "num.partitions", "default.replication.factor",
        "delete.topic.enable", "offsets.retention.minutes", "offset.metadata.max.bytes",
        "group.min.session.timeout.ms", "group.max.session.timeout.ms",
        "transaction.max.timeout.ms", "producer.id.expiration.ms", "message.max.bytes",
        "transactional.id.expiration.ms", "connections.max.idle.ms",
    ]

    /// Broker settings that clients depend on, and that Martlet lacks.
    private static let absentSettings = [
        "allow.everyone.if.no.acl.found", "super.users", "principal.builder.class",
        "sasl.kerberos.service.name",
        "delegation.token.secret.key", "create.topic.policy.class.name",
        "alter.config.policy.class.name",
    ]

    private static let noACLs = Finding(
        severity: .difference,
        kind: "acl",
        message: "the source has none, but a secured target denies what no ACL allows"
    )

    private var names: [Finding: [String]] = [:]

    /// Each finding with the resources that it applies to, the most severe first.
    public var findings: [(finding: Finding, names: [String])] {
        names.keys.sorted {
            ($0.severity, $0.kind, $0.message) < ($1.severity, $1.kind, $1.message)
        }
        .map { ($0, (names[$0] ?? []).sorted()) }
    }

    public var isReady: Bool { names.keys.allSatisfy { $0.severity == .difference } }

    public init(
        _ settings: MirrorSettings,
        from source: ClusterAddress.Port,
        to target: ClusterAddress.Port,
        acls: ACLImport.Options
    ) async {
        await attempt("topic") { report in
            let filter = settings.topics ?? NameFilter(["*"])
            try await TopicPreflight.check(filter, from: source, to: target, &report)
        }
        await attempt("broker") { try await $0.checkBrokers(source, target) }
        await checkAccess(source, target, acls)
        await attempt("group") { report in
            for group in try await source.withKafka({ try await $0.groups.listAll() })
            where group.groupType.lowercased() == "streams"
                && settings.groups.matches(group.groupID.text)
            {
                let message = "the streams protocol is not supported: use group.protocol=classic"
                report.add(.blocker, "group", group.groupID.text, message)
            }
            let groups = try await source.withKafka { from in
                try await target.withKafka {
                    try await GroupOffsetCopier(source: from, target: $0, filter: settings.groups)
                        .groups()
                }
            }
            for group in groups where group.isActive {
                let message = "its members on the target must stop for its offsets to be copied"
                report.add(.difference, "group", group.name, message)
            }
        }
    }

    /// Only the ACLs, users and quotas that the target lacks.
    init(accessFrom source: ClusterAddress.Port, to target: ClusterAddress.Port) async {
        await checkAccess(source, target, ACLImport.Options())
        names[Self.noACLs] = nil
    }

    private mutating func checkAccess(
        _ source: ClusterAddress.Port,
        _ target: ClusterAddress.Port,
        _ acls: ACLImport.Options
    ) async {
        await attempt("acl") { try await $0.checkACLs(source, target, acls) }
        await attempt("user") { report in
            for user in try await Self.users(on: source).subtracting(Self.users(on: target)) {
                report.add(.difference, "user", user.text, "passwords cannot be copied: create it")
            }
        }
        await attempt("quota") { report in
            for quota in try await Self.quotas(on: source).subtracting(Self.quotas(on: target)) {
                let message = "not copied: set byte rates of users and client IDs on the target"
                report.add(.difference, "quota", quota, message)
            }
        }
    }

    mutating func add(_ severity: Severity, _ kind: String, _ name: String, _ message: String) {
        names[Finding(severity: severity, kind: kind, message: message), default: []].append(name)
    }

    /// Runs a check, and reports its failure as unknown.
    mutating func attempt(
        _ kind: String,
        _ name: String = "*",
        _ check: (inout Preflight) async throws -> Void
    ) async {
        do {
            try await check(&self)
        } catch {
            add(.unknown, kind, name, "cannot check: \(explain(error))")
        }
    }

    private mutating func checkBrokers(
        _ source: ClusterAddress.Port,
        _ target: ClusterAddress.Port
    ) async throws {
        let others = try await Self.brokerSettings(on: target)
        for setting in try await Self.brokerSettings(on: source) {
            let other = others.first { $0.name == setting.name }
            if Self.absentSettings.contains(setting.name), !setting.isBuiltIn,
                let instead = UnsupportedBrokerSettings.alternative(to: setting.name)
            {
                add(.difference, "broker", setting.name, "Martlet has no such setting: \(instead)")
            } else if setting.name == ClusterConfigChange.principalRulesSetting, !setting.isBuiltIn,
                other?.value != setting.value
            {
                add(
                    .difference,
                    "broker",
                    setting.name,
                    "certificates get other names: set it on the target"
                )
            } else if Self.comparedSettings.contains(setting.name), let old = setting.value,
                let new = other?.value, new != old
            {
                add(.difference, "broker", setting.name, "changes from \(old) to \(new)")
            }
        }
    }

    private mutating func checkACLs(
        _ source: ClusterAddress.Port,
        _ target: ClusterAddress.Port,
        _ options: ACLImport.Options
    ) async throws {
        var acls = try await ACLImport(from: source, options)
        try await acls.compare(with: target)
        if acls.rules.isEmpty { names[Self.noACLs] = ["*"] }
        for rule in acls.rules where rule.state != .present {
            let message = rule.reason ?? "the target lacks it: run 'martlet mirror import-acls'"
            add(.blocker, "acl", "\(rule)", message)
        }
    }

    static func brokerSettings(
        on port: ClusterAddress.Port
    ) async throws -> [DescribeConfigsResponse.Config] {
        try await port.withKafka { client in
            let broker = try await client.metadata(of: []).controllerID
            let resource = DescribeConfigsRequest.Resource(
                resourceType: 4,
                resourceName: "\(broker)",
                configurationKeys: nil
            )
            let response: DescribeConfigsResponse = try await client.call(
                DescribeConfigsRequest(resources: [resource]),
                at: broker
            )
            for found in response.resources {
                try found.errorCode.require("broker settings", found.errorMessage)
            }
            return response.resources.flatMap(\.configs)
        }
    }

    static func users(on port: ClusterAddress.Port) async throws -> Set<ExactName> {
        let response: DescribeUserSCRAMCredentialsResponse = try await port.withKafka {
            try await $0.call(DescribeUserSCRAMCredentialsRequest(users: nil))
        }
        try response.errorCode.require("users", response.errorMessage)
        return Set(response.users.map { ExactName($0.name) })
    }

    /// Each quota as text, such as `user=bob producer_byte_rate=1024.0`.
    private static func quotas(on port: ClusterAddress.Port) async throws -> Set<String> {
        let response: DescribeClientQuotasResponse = try await port.withKafka {
            try await $0.call(DescribeClientQuotasRequest())
        }
        try response.errorCode.require("quotas", response.errorMessage)
        var quotas: Set<String> = []
        for entry in response.entries ?? [] {
            let owner = entry.entity.map { "\($0.entityType)=\($0.entityName ?? "*")" }.sorted()
            for value in entry.values {
                let limit = Double(bitPattern: UInt64(bitPattern: value.valueBits))
                quotas.insert("\(owner.joined(separator: " ")) \(value.key)=\(limit)")
            }
        }
        return quotas
    }
}

extension DescribeConfigsResponse.Config {
    /// Whether nobody has set the value, which is Kafka's source DEFAULT_CONFIG.
    var isBuiltIn: Bool { configSource == 5 }
}
