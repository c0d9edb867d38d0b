public import MartletBytes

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

    /// The level from which every node can decode an ACL of this type.
    public var level: FeatureLevel { rawValue > Self.keyspace.rawValue ? .services : .tenancy }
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
public struct ACLBinding: Sendable, Hashable, Comparable {
    /// The raw values are Kafka's `PatternType` codes.
    public enum Pattern: UInt8, Sendable {
        /// The exact name, or every name if it is `*`.
        case literal = 3
        case prefixed
    }

    public var type: ACLResourceType
    public var pattern: Pattern
    public var name: ByteSlice

    /// `User:alice`, or `User:*` for everyone.
    public var principal: String

    /// The client's IP address, or `*` for every address.
    public var host: String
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
        self.principal = principal
        self.host = host
        self.operation = operation
        self.isAllowed = isAllowed
    }

    /// The principal of a user in ACLs; Kafka's name for an anonymous caller if `user` is nil.
    public static func principal(of user: String?) -> String { "User:" + (user ?? "ANONYMOUS") }

    public func covers(_ resource: ACLResource) -> Bool {
        guard type == resource.type else { return false }
        guard pattern == .prefixed else { return name == resource.name || name == Self.wildcard }
        return resource.name.count >= name.count && resource.name[0..<name.count] == name
    }

    /// Why the rule cannot be stored, or nil if it can.
    public var problem: String? {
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
        guard host == Self.everyHost || isAddress && (2...45).contains(host.utf8.count) else {
            return "the host must be an IP address or *"
        }
        return nil
    }

    public static func < (left: ACLBinding, right: ACLBinding) -> Bool {
        guard left.resourceKey == right.resourceKey else {
            return left.resourceKey < right.resourceKey
        }
        return left.entryKey < right.entryKey
    }

    private var resourceKey: (UInt8, ByteSlice, UInt8) { (type.rawValue, name, pattern.rawValue) }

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

    public func matches(_ acl: ACLBinding) -> Bool {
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
