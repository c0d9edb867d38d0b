internal import MartletClientCore
internal import MartletController
internal import MartletHost
internal import MartletKafkaWire
internal import MartletModel
public import MartletResources

/// Adds a Kafka cluster's ACLs to the target's tenant, without granting more than the source does.
public struct ACLImport: Sendable {
    public struct Options: Sendable {
        /// The target's user for each of the source's; neither has the prefix `User:`.
        public var users: [(source: String, target: String)] = []

        /// Whether to import the rules that make a user an admin on Martlet.
        public var includesAdmins = false

        public init() {}
    }

    public struct Rule: Sendable, CustomStringConvertible {
        public enum State: String, Sendable {
            case present, missing, imported, skipped
        }

        public fileprivate(set) var state = State.missing

        /// Why the rule is skipped.
        public fileprivate(set) var reason: String?
        fileprivate var creation: CreateACLsRequest.Creation

        /// A permission type that this version does not know counts as a denial.
        public var isDenial: Bool { creation.permissionType != ACLImport.allow }

        public var description: String {
            let acl = binding
            let operation = acl?.operation.name ?? "operation \(creation.operation)"
            let type = acl?.type.name ?? "resource type \(creation.resourceType)"
            let prefix = acl?.pattern == .prefixed ? " prefix" : ""
            let host = creation.host == ACLBinding.everyHost ? "" : " from \(creation.host)"
            return "\(isDenial ? "deny" : "allow") \(creation.principal) \(operation) on "
                + "\(type)\(prefix) \(creation.resourceName.text)\(host)"
        }

        fileprivate var binding: ACLBinding? {
            guard let type = ACLResourceType(rawValue: UInt8(bitPattern: creation.resourceType)),
                let pattern = ACLBinding.Pattern(rawValue: UInt8(bitPattern: creation.patternType)),
                let operation = ACLOperation(rawValue: UInt8(bitPattern: creation.operation))
            else { return nil }
            return ACLBinding(
                type,
                creation.resourceName,
                pattern: pattern,
                principal: creation.principal,
                host: creation.host,
                operation: operation,
                isAllowed: !isDenial
            )
        }

        fileprivate mutating func skip(_ reason: String) {
            (state, self.reason) = (.skipped, reason)
        }
    }

    /// Kafka's codes for every value of a filter's field, and for the permission type ALLOW.
    private static let wildcard: Int8 = 1
    private static let allow: Int8 = 3

    private static let subjectObjection =
        "Martlet names a certificate by its common name alone: map it with --user, or set "
        + ClusterConfigChange.principalRulesSetting

    public private(set) var rules: [Rule]
    private let options: Options

    /// Whether a deny rule is skipped, so that the allow rules could grant more than on the source.
    public var lacksDenial: Bool { rules.contains { $0.isDenial && $0.state == .skipped } }

    /// How the import changes access to the target.
    public var lossPlan: LossPlan {
        let added = rules.filter { $0.state == .missing }.map { "the target gets the ACL: \($0)" }
        var plan = LossPlan("import the ACLs", effects: added)
        let skipped = rules.filter { $0.isDenial && $0.state == .skipped }.map(\.description)
        if !skipped.isEmpty {
            plan.add(
                .loss,
                LossPlan.accessRisk,
                "the allow rules would apply without: \(skipped.abridged())",
                fix: "correct the skipped deny rules"
            )
        }
        return plan
    }

    /// Reads the source's rules; a broker without an authorizer has none.
    public init(from source: ClusterAddress.Port, _ options: Options) async throws {
        self.options = options
        rules = try await source.withKafka { try await Self.rules(on: $0) }
        let users = Dictionary(options.users.map { (ExactName("User:" + $0.source), $0.target) }) {
            $1
        }
        for index in rules.indices {
            if let user = users[ExactName(rules[index].creation.principal)] {
                rules[index].creation.principal = "User:" + user
            }
            if let reason = Self.objection(to: rules[index], options) { rules[index].skip(reason) }
        }
        rules = rules.map { ($0.description, $0) }.sorted { $0.0 < $1.0 }.map(\.1)
    }

    /// Marks the rules that the target has already, and admits distinguished names if it uses them.
    public mutating func compare(with target: ClusterAddress.Port) async throws {
        if rules.contains(where: { $0.reason == Self.subjectObjection }),
            try await Preflight.brokerSettings(on: target).contains(where: {
                $0.name == ClusterConfigChange.principalRulesSetting && $0.value != nil
            })
        {
            for index in rules.indices {
                let reason = Self.objection(to: rules[index], options, mapsSubjects: true)
                (rules[index].state, rules[index].reason) = (
                    reason == nil ? .missing : .skipped, reason
                )
            }
        }
        let present = try await target.withKafka { try await Self.rules(on: $0) }
        let bindings = Set(present.compactMap(\.binding))
        for index in rules.indices {
            guard let acl = rules[index].binding, bindings.contains(acl) else { continue }
            (rules[index].state, rules[index].reason) = (.present, nil)
        }
    }

    /// Adds the missing deny rules and then the allow rules, so that an interruption grants nothing extra.
    ///
    /// Unless `isForced`, it stops as soon as ``lacksDenial`` holds.
    public mutating func run(on target: ClusterAddress.Port, isForced: Bool) async throws {
        for isDenial in [true, false] where isForced || !lacksDenial {
            let missing = rules.indices.filter {
                rules[$0].state == .missing && rules[$0].isDenial == isDenial
            }
            for chunk in missing.chunks(of: ControllerLimits.aclsPerChangeMax) {
                let request = CreateACLsRequest(creations: chunk.map { rules[$0].creation })
                let response: CreateACLsResponse = try await target.withKafka {
                    try await $0.call(request)
                }
                guard response.results.count == chunk.count else {
                    throw KafkaClientError.invalidResponse("CreateAcls lacks a result")
                }
                for (index, result) in zip(chunk, response.results) {
                    if result.errorCode == .invalidRequest {
                        rules[index].skip(result.errorMessage ?? "the target rejects it")
                    } else {
                        try result.errorCode.require("\(rules[index])", result.errorMessage)
                        rules[index].state = .imported
                    }
                }
            }
        }
    }

    private static func objection(
        to rule: Rule,
        _ options: Options,
        mapsSubjects: Bool = false
    ) -> String? {
        guard let acl = rule.binding else {
            return "Martlet has no such resource type or operation"
        }
        if let problem = acl.problem { return problem }
        if ACLPrincipal.isGroup(acl.principal) {
            return "the group's members are unknown: define the group, and add the ACL by hand"
        }
        let image = MetadataImage()
        if acl.problem(in: image.tenancy.defaultTenant, of: image, acceptsTokens: mapsSubjects)
            != nil
        {
            return subjectObjection
        }
        guard acl.isAllowed, acl.type == .cluster, acl.operation == .alter || acl.operation == .all,
            !options.includesAdmins
        else { return nil }
        return "it would make the user an admin, also of keys and services: add --include-admins"
    }

    private static func rules(on client: any KafkaCluster) async throws -> [Rule] {
        let response: DescribeACLsResponse = try await client.call(
            DescribeACLsRequest(
                resourceType: wildcard,
                resourceName: nil,
                patternType: wildcard,
                principal: nil,
                host: nil,
                operation: wildcard,
                permissionType: wildcard
            )
        )
        guard response.errorCode != .securityDisabled else { return [] }
        try response.errorCode.require("ACLs", response.errorMessage)
        return response.resources.flatMap { resource in
            resource.entries.map {
                Rule(
                    creation: CreateACLsRequest.Creation(
                        resourceType: resource.resourceType,
                        resourceName: resource.resourceName,
                        patternType: resource.patternType,
                        principal: $0.principal,
                        host: $0.host,
                        operation: $0.operation,
                        permissionType: $0.permissionType
                    )
                )
            }
        }
    }
}
