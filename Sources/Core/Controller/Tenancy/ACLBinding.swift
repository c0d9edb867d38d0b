public import MartletModel

/// What an ACL allows or denies; the raw values are Kafka's `AclOperation` codes.
public enum ACLOperation: UInt8, Sendable, CaseIterable {
    case all = 2
    case read, write, create, delete, alter, describe
    case clusterAction, describeConfigs, alterConfigs, idempotentWrite
    case createTokens, describeTokens, twoPhaseCommit

    /// Whether allowing this operation also allows `other`; denying it denies only itself.
    func implies(_ other: ACLOperation) -> Bool {
        switch self {
        case .all: true
        case .read, .write, .delete, .alter: other == self || other == .describe
        case .alterConfigs: other == self || other == .describeConfigs
        case .create, .describe, .clusterAction, .describeConfigs, .idempotentWrite, .createTokens,
            .describeTokens, .twoPhaseCommit:
            other == self
        }
    }
}

/// The raw values are Kafka's `ResourceType` codes, except for those from 100, which Kafka does not have.
public enum ACLResourceType: UInt8, Sendable, CaseIterable {
    case topic = 2
    case group

    /// The caller's own tenant, and in `default` the cluster itself.
    case cluster
    case transactionalID

    /// Stored for tools that copy ACLs from Kafka; no request consults these two.
    case delegationToken, user
    case keyspace = 100
    case subject, flagSet, service, cacheKey

    /// Whether Kafka clients know the type.
    public var isKafka: Bool { rawValue < Self.keyspace.rawValue }
}

/// Something that a request accesses, under the name that it has in its tenant.
public struct ACLResource: Sendable, Hashable {
    public let type: ACLResourceType
    public let name: ByteSlice

    public init(_ type: ACLResourceType, _ name: ByteSlice) {
        self.type = type
        self.name = name
    }

    public static let cluster = ACLResource(.cluster, "kafka-cluster")

    public static func topic(_ name: ByteSlice) -> ACLResource { ACLResource(.topic, name) }

    public static func group(_ id: ByteSlice) -> ACLResource { ACLResource(.group, id) }

    public static func transactionalID(_ id: ByteSlice) -> ACLResource {
        ACLResource(.transactionalID, id)
    }

    public static func keyspace(_ name: String) -> ACLResource {
        ACLResource(.keyspace, ByteSlice(name))
    }

    /// The keys of a keyspace that start with a prefix, named `KEYSPACE:PREFIX`.
    public static func keys(of keyspace: String, prefix: String = "") -> ACLResource {
        .keyspace("\(keyspace):\(prefix)")
    }

    /// Whether it names keys, and so no keyspace.
    public var isKeyPrefix: Bool {
        guard type == .keyspace, let colon = name.array.firstIndex(of: UInt8(ascii: ":")) else {
            return false
        }
        return KeyspaceName.isSound(name[0..<colon].text)
    }

    public static func subject(_ name: String) -> ACLResource {
        ACLResource(.subject, ByteSlice(name))
    }

    public static func flagSet(_ name: String) -> ACLResource {
        ACLResource(.flagSet, ByteSlice(name))
    }

    public static func service(_ name: String) -> ACLResource {
        ACLResource(.service, ByteSlice(name))
    }

    public static func cacheKey(_ key: ByteSlice) -> ACLResource { ACLResource(.cacheKey, key) }

    var isSystemKeyspace: Bool { type == .keyspace && KeyspaceName.isSystem(name.text) }
}

/// One access rule of a tenant, with Kafka's semantics (KIP-11, KIP-290).
public struct ACLBinding: Sendable, Hashable {
    /// The raw values are Kafka's `PatternType` codes.
    public enum Pattern: UInt8, Sendable {
        /// The exact name, or every name if it is `*`.
        case literal = 3
        case prefixed
    }

    public var type: ACLResourceType
    public var pattern: Pattern
    public var name: ByteSlice

    /// `User:alice`, `Group:billing`, or `User:*` for everyone.
    public var principal: String { parsedPrincipal.written.text }
    let parsedPrincipal: ACLPrincipal

    /// The client's IP address, a range such as `10.0.0.0/8`, or `*` for every address.
    public let host: String

    /// Nil for `*`, and for a stored host that is not an address.
    let range: HostRange?
    public var operation: ACLOperation

    /// False for a deny rule, which overrides all allow rules.
    public var isAllowed: Bool

    public static let wildcard: ByteSlice = "*"
    public static let everyUser = "User:*"
    public static let everyHost = "*"

    public init(
        _ type: ACLResourceType,
        _ name: ByteSlice,
        pattern: Pattern = .literal,
        principal: String,
        host: String = everyHost,
        operation: ACLOperation,
        isAllowed: Bool = true
    ) {
        self.type = type
        self.pattern = pattern
        self.name = name
        parsedPrincipal = ACLPrincipal(principal)
        self.host = host
        range = HostRange(host)
        self.operation = operation
        self.isAllowed = isAllowed
    }

    /// The principal of a user in ACLs; Kafka's name for an anonymous caller if `user` is nil.
    public static func principal(of user: String?) -> String { "User:" + (user ?? "ANONYMOUS") }

    var hasRange: Bool { host.utf8.contains(UInt8(ascii: "/")) }

    public func covers(_ resource: ACLResource) -> Bool {
        guard type == resource.type else { return false }
        guard pattern == .prefixed else { return name == resource.name || name == Self.wildcard }
        return resource.name.count >= name.count && resource.name[0..<name.count] == name
    }

    /// Whether the rule is for a user with these ``TenantRecord/names(ofUser:)``; none means anonymous.
    func applies(to names: [ExactName]) -> Bool {
        if parsedPrincipal.written == ExactName(Self.everyUser) { return true }
        guard names.isEmpty else {
            return isAllowed
                ? parsedPrincipal.matches(names, isGrant: true) : parsedPrincipal.denies(names)
        }
        return parsedPrincipal.written == ExactName(Self.principal(of: nil))
    }

    func applies(from client: HostAddress?) -> Bool {
        host == Self.everyHost || client.flatMap { range?.contains($0) } == true
    }

    /// Why the controller rejects the rule, or nil; changing this needs a feature level.
    var storageProblem: String? {
        let limit = Limits.aclFieldBytesMax
        guard (1...limit).contains(name.count) else {
            return "the resource name must have 1 to \(limit) bytes"
        }
        guard type != .cluster || pattern == .literal && covers(.cluster) else {
            return "the only cluster resource is the literal name \(ACLResource.cluster.name)"
        }
        let parts = principal.utf8.split(separator: UInt8(ascii: ":"), maxSplits: 1)
        guard parts.count == 2, principal.utf8.count <= limit else {
            return "the principal must look like User:alice and have at most \(limit) bytes"
        }
        let isAddress = host.utf8.allSatisfy("0123456789abcdefABCDEF.:".utf8.contains)
        guard
            host == Self.everyHost || range != nil
                || isAddress && (2...45).contains(host.utf8.count)
        else {
            return "the host must be an IP address, a range such as 10.0.0.0/8, or *"
        }
        return nil
    }

    /// A rule's position among its tenant's, which it shares with the same rule for a lookalike principal.
    struct Slot: Comparable {
        let acl: ACLBinding

        static func == (left: Slot, right: Slot) -> Bool { !(left < right) && !(right < left) }

        static func < (left: Slot, right: Slot) -> Bool {
            guard left.acl.resourceKey == right.acl.resourceKey else {
                return left.acl.resourceKey < right.acl.resourceKey
            }
            return left.acl.entryKey < right.acl.entryKey
        }
    }

    var slot: Slot { Slot(acl: self) }

    var resourceKey: (UInt8, ByteSlice, UInt8) { (type.rawValue, name, pattern.rawValue) }

    private var entryKey: (String, String, UInt8, Int) {
        (principal, host, operation.rawValue, isAllowed ? 1 : 0)
    }
}

/// Selects ACLs to list or delete; a nil field matches every value.
public struct ACLFilter: Sendable, Equatable {
    /// The raw values are Kafka's `PatternType` codes.
    public enum Pattern: UInt8, Sendable {
        /// Rules of either pattern with exactly this name.
        case any = 1

        /// Rules that apply to a resource with this name.
        case match
        case literal, prefixed
    }

    public var type: ACLResourceType?
    public var pattern: Pattern
    public var name: ByteSlice?
    public var principal: String?
    public var host: String?
    public var operation: ACLOperation?
    public var isAllowed: Bool?

    /// Whether a nil `type` includes keyspaces and the other types that Kafka clients cannot decode.
    public var includesKeyspaces: Bool

    public init(
        type: ACLResourceType? = nil,
        pattern: Pattern = .any,
        name: ByteSlice? = nil,
        principal: String? = nil,
        host: String? = nil,
        operation: ACLOperation? = nil,
        isAllowed: Bool? = nil,
        includesKeyspaces: Bool = true
    ) {
        self.type = type
        self.pattern = pattern
        self.name = name
        self.principal = principal
        self.host = host
        self.operation = operation
        self.isAllowed = isAllowed
        self.includesKeyspaces = includesKeyspaces
    }

    /// Principals and hosts are compared as they were written.
    public func matches(_ acl: ACLBinding) -> Bool {
        matchesSlot(acl) && ExactName(principal ?? acl.principal) == acl.parsedPrincipal.written
    }

    /// What the controller deletes, which includes the rules of lookalike principals (docs/design/access-control.md).
    func matchesSlot(_ acl: ACLBinding) -> Bool {
        guard type.map({ $0 == acl.type }) ?? (includesKeyspaces || acl.type.isKafka),
            (principal ?? acl.principal) == acl.principal, (host ?? acl.host) == acl.host,
            (operation ?? acl.operation) == acl.operation,
            (isAllowed ?? acl.isAllowed) == acl.isAllowed
        else { return false }
        if pattern == .match { return name.map { acl.covers(ACLResource(acl.type, $0)) } ?? true }
        return (pattern == .any || pattern.rawValue == acl.pattern.rawValue)
            && (name ?? acl.name) == acl.name
    }
}

extension ACLResourceType {
    /// The value of `TenantACL.resourceType`.
    public var name: String {
        switch self {
        case .topic: "topic"
        case .group: "group"
        case .cluster: "cluster"
        case .transactionalID: "transactional-id"
        case .delegationToken: "delegation-token"
        case .user: "user"
        case .keyspace: "keyspace"
        case .subject: "subject"
        case .flagSet: "flag-set"
        case .service: "service"
        case .cacheKey: "cache-key"
        }
    }
}

extension ACLOperation {
    /// The value of `TenantACL.operation`.
    public var name: String {
        switch self {
        case .all: "all"
        case .read: "read"
        case .write: "write"
        case .create: "create"
        case .delete: "delete"
        case .alter: "alter"
        case .describe: "describe"
        case .clusterAction: "cluster-action"
        case .describeConfigs: "describe-configs"
        case .alterConfigs: "alter-configs"
        case .idempotentWrite: "idempotent-write"
        case .createTokens: "create-tokens"
        case .describeTokens: "describe-tokens"
        case .twoPhaseCommit: "two-phase-commit"
        }
    }
}
