internal import MartletController
internal import MartletGroups
internal import MartletKafkaWire
internal import MartletStreams

// Translations of other modules' errors into Kafka's error codes and messages.

extension KafkaUUID {
    var topicID: TopicID { TopicID(high: high, low: low) }

    init(_ id: TopicID) { self.init(high: id.high, low: id.low) }
}

extension Refusal {
    /// Clients retry most of these codes.
    var code: KafkaErrorCode {
        switch self {
        case .noLeader, .unknownGroup, .notLeader, .notTransferred: .notLeaderOrFollower
        // THROTTLING_QUOTA_EXCEEDED would fit too many requests, but librdkafka drops the records for it.
        case .groupDamaged, .storageFull, .tooManyRequests: .kafkaStorageError
        case .timedOut: .requestTimedOut
        case .malformedCommand: .corruptMessage
        case .commandTooLarge: .messageTooLarge
        case .notVoter, .learnerNotReady: .invalidRequest
        // For UNKNOWN_PRODUCER_ID clients would give up their epoch, or their transaction.
        case .unknownProducer: .notEnoughReplicas
        case .olderNodes: .unsupportedVersion
        }
    }
}

extension BatchError {
    var code: KafkaErrorCode {
        switch self {
        case .corrupt: .corruptMessage
        case .tooLarge, .recordsTooLarge: .messageTooLarge
        case .magicUnsupported, .notOneBatch, .invalid, .decompressionFailed: .invalidRecord
        case .recordsInvalid(let records):
            records.contains { $0.fault.code == .invalidTimestamp }
                ? .invalidTimestamp : .invalidRecord
        case .codecUnsupported: .unsupportedCompressionType
        case .compressionFailed: .kafkaStorageError
        }
    }
}

// Clients pass these messages on to the application.

extension BatchError {
    var sentence: String {
        switch self {
        case .corrupt: "the batch is truncated or its checksum is wrong: send it again"
        case .tooLarge(let byteCount, let limit):
            "the batch of \(byteCount) bytes exceeds the topic's max.message.bytes of \(limit)"
        case .recordsTooLarge(let limit):
            "the batch decompresses to more than \(limit) bytes: send smaller batches"
        case .magicUnsupported(let magic):
            "message format v\(magic) is not supported: use a client for Kafka 0.11 or later"
        case .notOneBatch: "a Produce request must contain exactly one batch per partition"
        case .invalid(let fault): "invalid batch: \(fault.sentence)"
        case .recordsInvalid(let records):
            records.prefix(3).map { "record \($0.index) of the batch: \($0.fault.sentence)" }
                .joined(separator: "; ")
        case .decompressionFailed(let codec): "the batch's \(codec) data is truncated or corrupt"
        case .compressionFailed(let codec): "out of memory while compressing with \(codec): retry"
        case .codecUnsupported(let number):
            "compression type \(number) is not supported for this client: use gzip, snappy, lz4 or none"
        }
    }
}

extension BatchFault {
    fileprivate var sentence: String {
        switch self {
        case .recordCount: "the record count is zero or does not match the offsets"
        case .baseOffset: "the base offset must be 0"
        case .control: "clients cannot write control batches"
        case .deleteHorizon: "clients cannot set a delete horizon"
        case .producer: "the producer ID, epoch or sequence is invalid"
        case .transaction: "a transactional batch requires a producer ID"
        case .importedChecksum: "the checksum of an imported batch is wrong"
        }
    }
}

extension RecordFault {
    var concernsSchemaID: Bool {
        switch self {
        case .schemaIDMissing, .schemaIDNotRegistered, .tooManySchemaIDs: true
        case .malformed, .keyMissing, .timestampOutOfRange, .timestampType: false
        }
    }

    fileprivate var code: KafkaErrorCode {
        switch self {
        case .malformed, .keyMissing, .schemaIDMissing, .schemaIDNotRegistered, .tooManySchemaIDs:
            .invalidRecord
        case .timestampOutOfRange, .timestampType: .invalidTimestamp
        }
    }

    var sentence: String {
        switch self {
        case .malformed: "the record is truncated or malformed"
        case .timestampOutOfRange(let timestamp, let allowed):
            "timestamp \(timestamp) is outside the allowed range \(allowed)"
        case .timestampType: "a producer must not set the timestamp type to LogAppendTime"
        case .keyMissing: "a compacted topic requires a key"
        case .schemaIDMissing(let part):
            "the topic validates schemas, and the \(part) does not start with a zero byte and a schema ID"
        case .schemaIDNotRegistered(let use):
            "schema ID \(use.id) is not registered under the subject for the topic's \(use.part)s"
        case .tooManySchemaIDs(let limit):
            "the batch has more than \(limit) different schema IDs: send smaller batches"
        }
    }
}

extension PartitionRefusal {
    var code: KafkaErrorCode {
        switch self {
        case .malformed(let error): error.code
        case .producerFenced: .invalidProducerEpoch
        case .outOfOrderSequence: .outOfOrderSequenceNumber
        case .duplicateSequence: .duplicateSequenceNumber
        case .transactionExpected: .invalidTxnState
        // The leader may have been behind. On the retry, the coordinator decides whether the batch is late.
        case .transactionEnded: .notEnoughReplicas
        case .coordinatorFenced: .transactionCoordinatorFenced
        case .tooManyProducers, .tooManyTransactions: .throttlingQuotaExceeded
        case .readOnly, .offsetsExhausted: .policyViolation
        case .importFinished: .producerFenced
        case .importOutOfOrder: .outOfOrderSequenceNumber
        case .offsetOutOfRange: .offsetOutOfRange
        case .remoteLogChanged: .kafkaStorageError
        }
    }
}

/// The failure of one item of an admin request: Kafka's code, and a message that says what to do.
struct AdminError: Error {
    let code: KafkaErrorCode
    let message: String

    init(_ code: KafkaErrorCode, _ message: String) {
        self.code = code
        self.message = message
    }

    /// Not NOT_CONTROLLER, which clients would retry until they time out without showing the reason.
    static let olderNodes = AdminError(
        .unsupportedVersion,
        "some nodes are too old for this change: upgrade all nodes first"
    )

    /// The error for a control record that was not committed.
    init(proposal refusal: Refusal) {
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

    init(_ refusal: MetadataRefusal) {
        switch refusal {
        case .topicNameMalformed(let name):
            self.init(
                .invalidTopicException,
                "invalid topic name '\(name)': use 1 to 249 characters from a-z A-Z 0-9 . _ - (not '.' or '..')"
            )
        case .topicExists(let name):
            self.init(
                .topicAlreadyExists,
                "topic '\(TenantName.localName(of: name))' already exists"
            )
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
        case .placement(let problem):
            switch problem {
            case .tooFewNodes: self.init(.invalidReplicationFactor, "\(problem)")
            case .outsideRegions: self.init(.invalidReplicaAssignment, "\(problem)")
            default: self.init(.invalidConfig, "\(problem)")
            }
        case .tenancy(let error): self.init(tenancy: error)
        case .notMoving:
            self.init(.noReassignmentInProgress, "the partition has no reassignment in progress")
        case .notFounded:
            self.init(.notController, "the cluster is still starting: retry")
        default: self.init(userChange: refusal)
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

extension MetadataDelta {
    /// The reason why the record was rejected, or nil if it was accepted.
    var adminError: AdminError? {
        if case .refused(let refusal) = self { AdminError(refusal) } else { nil }
    }
}
