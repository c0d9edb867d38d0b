public import MartletController
public import MartletGroups
public import MartletKafkaWire
internal import MartletModel

/// The failure of one item of an admin request: Kafka's code, and a message that says what to do.
public struct AdminError: Error {
    public let code: KafkaErrorCode
    public let message: String

    public init(_ code: KafkaErrorCode, _ message: String) {
        self.code = code
        self.message = message
    }

    /// Not NOT_CONTROLLER, which clients would retry until they time out without showing the reason.
    public static let olderNodes = AdminError(
        .unsupportedVersion,
        "some nodes are too old for this change: upgrade all nodes, and finalize the upgrade"
    )

    /// The error for a control record that was not committed.
    public init(proposal refusal: Refusal) {
        switch refusal {
        case .olderNodes: self = .olderNodes
        case .timedOut:
            self.init(.requestTimedOut, "the request timed out: the change may still be applied")
        case .noLeader:
            self.init(.notController, "the cluster has no leader: check that most nodes are up")
        case .storageFull: self.init(.notController, "the leader's disk is full: free some space")
        case .groupDamaged:
            self.init(.notController, "this node's cluster metadata is damaged: use another node")
        case .tooManyRequests: self.init(.notController, "too many pending requests: retry later")
        default: self.init(.notController, "the change was rejected: \(refusal)")
        }
    }

    public init(_ refusal: MetadataRefusal) {
        switch refusal {
        case .topicNameMalformed(let name):
            self.init(
                .invalidTopicException,
                "invalid topic name '\(name)': use 1 to 249 characters from a-z A-Z 0-9 . _ - (not '.' or '..')"
            )
        case .topicExists(let name):
            let local = TenantName.localName(of: name)
            self.init(.topicAlreadyExists, "topic '\(local)' already exists")
        case .topicNotFound(let name):
            self.init(.unknownTopicOrPartition, "topic '\(name)' does not exist")
        case .tooManyTopics(let limit):
            self.init(
                .policyViolation,
                "the limit of \(limit) topics is reached: delete unused topics"
            )
        case .tooManyTopicSettings(let limit):
            self.init(.invalidConfig, "at most \(limit) settings can be set")
        case .tooManyGroupConfigs(let limit):
            self.init(
                .policyViolation,
                "at most \(limit) groups can have settings: delete those of unused groups"
            )
        case .partitionCountOutOfRange(let limit):
            self.init(.invalidPartitions, "the partition count must be from 1 to \(limit)")
        case .tooManyPartitions(let limit):
            self.init(
                .invalidPartitions,
                "the cluster would exceed its limit of \(limit) partitions"
            )
        case .replicaLimitExceeded(let excess): self.init(.policyViolation, "\(excess)")
        case .partitionsNotMore(let count):
            self.init(
                .invalidPartitions,
                "the topic has \(count) partitions: the partition count can only be increased"
            )
        case .tooFewMembers(let count, let wanted):
            self.init(
                .invalidReplicationFactor,
                "invalid replication factor \(wanted): expected 1 to \(count), the number of voting members"
            )
        case .partitionNotFound(let topic, let partition):
            self.init(
                .unknownTopicOrPartition,
                "partition \(partition) of topic '\(topic)' does not exist"
            )
        case .placementUnsound:
            self.init(
                .invalidReplicaAssignment,
                "invalid replica assignment: replicas must be distinct voting members, and every new "
                    + "partition must be assigned with the topic's replication factor"
            )
        case .placement(let problem): self.init(placement: problem)
        case .tenancy(let error): self.init(tenancy: error)
        case .trashFull(let limit):
            self.init(
                .policyViolation,
                "nothing was deleted, because the trash holds its limit of \(limit) items; "
                    + "purge some of them, see martlet trash list"
            )
        case .conditionFailed:
            self.init(.unknownTopicID, "the resource has changed since it was looked up")
        case .notMoving:
            self.init(.noReassignmentInProgress, "the partition has no reassignment in progress")
        case .notFounded: self.init(.notController, "the cluster is still starting: retry")
        default: self.init(userChange: refusal)
        }
    }

    private init(placement problem: PlacementProblem) {
        switch problem {
        case .tooFewNodes: self.init(.invalidReplicationFactor, "\(problem)")
        case .outsideRegions: self.init(.invalidReplicaAssignment, "\(problem)")
        default: self.init(.invalidConfig, "\(problem)")
        }
    }

    private init(tenancy error: TenancyError) {
        switch error {
        case .invalidACL, .quotaNotForUsers: self.init(.invalidRequest, "\(error)")
        default: self.init(.policyViolation, "\(error)")
        }
    }

    private init(userChange refusal: MetadataRefusal) {
        switch refusal {
        case .userNameMalformed(let name):
            self.init(
                .unacceptableCredential,
                "invalid user name '\(name)': expected 1 to 255 bytes without control characters"
            )
        case .credentialMalformed:
            self.init(
                .unacceptableCredential,
                "invalid credential: expected a salt, a salted password and 4096 to 16384 iterations"
            )
        case .userNotFound(let name), .credentialNotFound(let name):
            self.init(.resourceNotFound, "user '\(name)' has no credential for this mechanism")
        case .tooManyUsers(let limit):
            self.init(
                .policyViolation,
                "the limit of \(limit) users is reached: delete unused users"
            )
        default: self.init(.unknownServerError, "\(refusal)")
        }
    }
}

extension AdminError {
    public static func invalid(_ name: String, _ value: String, _ reason: String) -> AdminError {
        AdminError(.invalidConfig, "invalid value '\(value)' for \(name): \(reason)")
    }

    public static func duplicate(_ name: String) -> AdminError {
        AdminError(.invalidRequest, "'\(name)' is named more than once")
    }
}

extension ACLResourceType {
    /// Kafka's error for a denied access to this type of resource.
    public var denial: KafkaErrorCode {
        switch self {
        case .topic: .topicAuthorizationFailed
        case .group: .groupAuthorizationFailed
        case .transactionalID: .transactionalIDAuthorizationFailed
        case .cluster, .delegationToken, .user, .keyspace, .subject, .flagSet, .service, .cacheKey:
            .clusterAuthorizationFailed
        }
    }
}

extension AdminError {
    public static func denied(_ operation: ACLOperation, _ resource: ACLResource) -> AdminError {
        let subject =
            resource.type == .cluster ? "the cluster" : "\(resource.type) '\(resource.name)'"
        if operation.configuresSystemTopic(resource) {
            return AdminError(
                resource.type.denial,
                "only a cluster admin can configure the system \(subject)"
            )
        }
        return AdminError(
            resource.type.denial,
            operation.changesSystemTopic(resource)
                ? "only the cluster can \(operation) the system \(subject)"
                : "not authorized to \(operation) \(subject): ask an administrator for an ACL"
        )
    }
}
