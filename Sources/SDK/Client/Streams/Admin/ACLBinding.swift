/// A rule that allows or denies a principal an operation on resources.
public struct ACLBinding: Sendable, Hashable {
    /// A kind of resource, by its number in the Kafka protocol.
    public enum ResourceType: Int8, Sendable, CaseIterable {
        /// A topic.
        case topic = 2

        /// A consumer group.
        case group

        /// The cluster, whose name is `kafka-cluster`.
        case cluster

        /// A transactional ID.
        case transactionalID

        /// A delegation token, in Apache Kafka.
        case delegationToken

        /// A user for whom delegation tokens are issued, in Apache Kafka.
        case user
    }

    /// How a rule's resource name is matched.
    public enum PatternType: Int8, Sendable, CaseIterable {
        /// The whole name, or every name if it is `*`.
        case literal = 3

        /// Every name that begins with it.
        case prefixed
    }

    /// An operation, by its number in the Kafka protocol.
    public enum Operation: Int8, Sendable, CaseIterable {
        /// Every operation.
        case all = 2

        /// Consuming from a topic, or joining a group.
        case read

        /// Producing to a topic, or using a transactional ID.
        case write

        /// Creating topics.
        case create

        /// Deleting topics, records or groups.
        case delete

        /// Adding partitions, or changing the cluster's ACLs and users.
        case alter

        /// Reading metadata and offsets.
        case describe

        /// Requests between brokers.
        case clusterAction

        /// Reading settings.
        case describeConfigs

        /// Changing settings.
        case alterConfigs

        /// Getting a producer ID without the right to write to a topic.
        case idempotentWrite

        /// Creating delegation tokens, in Apache Kafka.
        case createTokens

        /// Describing delegation tokens, in Apache Kafka.
        case describeTokens

        /// Taking part in two-phase commits, in Apache Kafka.
        case twoPhaseCommit
    }

    /// Whether a rule allows or denies.
    public enum Permission: Int8, Sendable, CaseIterable {
        /// Denies the operation, whatever other rules allow.
        case deny = 2

        /// Allows the operation.
        case allow
    }

    /// Whether the rule allows or denies.
    public var permission: Permission

    /// The principal, such as `User:alice` or `User:*`.
    public var principal: String

    /// The operation.
    public var operation: Operation

    /// The kind of resource.
    public var resourceType: ResourceType

    /// The resource's name or prefix.
    public var resourceName: String

    /// How `resourceName` is matched.
    public var patternType: PatternType

    /// The client's IP address, or `*` for any.
    public var host: String

    /// Creates a rule.
    ///
    /// - Parameters:
    ///   - permission: Whether the rule allows or denies.
    ///   - principal: The principal, such as `User:alice`.
    ///   - operation: The operation.
    ///   - resourceType: The kind of resource.
    ///   - resourceName: The resource's name or prefix.
    ///   - patternType: How `resourceName` is matched.
    ///   - host: The client's IP address, or `*` for any.
    public init(
        _ permission: Permission,
        principal: String,
        operation: Operation,
        resourceType: ResourceType,
        resourceName: String,
        patternType: PatternType = .literal,
        host: String = "*"
    ) {
        self.permission = permission
        self.principal = principal
        self.operation = operation
        self.resourceType = resourceType
        self.resourceName = resourceName
        self.patternType = patternType
        self.host = host
    }
}
