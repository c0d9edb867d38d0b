internal import Controller
internal import Groups
internal import KafkaWire
internal import Streams

// What Martlet's modules refuse, in Kafka's words.

extension KafkaUUID {
    var topicID: TopicID { TopicID(high: high, low: low) }

    init(_ id: TopicID) { self.init(high: id.high, low: id.low) }
}

extension Refusal {
    /// Nothing was done but where it says so; clients of Kafka try most of them again.
    var code: KafkaErrorCode {
        switch self {
        case .noLeader, .unknownGroup, .notLeader, .notTransferred: .notLeaderOrFollower
        // THROTTLING_QUOTA_EXCEEDED would be the word for too many, but librdkafka gives records up for it.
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

// Clients show these to whoever wrote the record.

extension BatchError {
    var sentence: String {
        switch self {
        case .corrupt: "the batch was damaged on its way: send it again"
        case .tooLarge(let byteCount, let limit):
            "the batch has \(byteCount) bytes, and the topic takes \(limit) (max.message.bytes)"
        case .recordsTooLarge(let limit):
            "the batch decompresses to more than \(limit) bytes: send smaller batches"
        case .magicUnsupported(let magic):
            "batches of format \(magic) are not taken: the client is older than Kafka 0.11"
        case .notOneBatch: "a request has one batch for each partition"
        case .invalid(let fault): "the batch contradicts itself: \(fault)"
        case .recordsInvalid(let records):
            records.prefix(3).map { "record \($0.index) of the batch: \($0.fault.sentence)" }
                .joined(separator: "; ")
        case .decompressionFailed(let codec): "the batch's \(codec) data is truncated or corrupt"
        case .compressionFailed(let codec): "out of memory while compressing with \(codec): retry"
        case .codecUnsupported(let number):
            "compression \(number) is not taken of this client: none, gzip, snappy or lz4 is"
        }
    }
}

extension RecordFault {
    fileprivate var code: KafkaErrorCode {
        switch self {
        case .malformed, .keyMissing: .invalidRecord
        case .timestampOutOfRange, .timestampType: .invalidTimestamp
        }
    }

    var sentence: String {
        switch self {
        case .malformed: "it is truncated or malformed"
        case .timestampOutOfRange(let timestamp, let allowed):
            "timestamp \(timestamp) is outside the allowed range \(allowed)"
        case .timestampType: "a producer must not set the timestamp type to LogAppendTime"
        case .keyMissing: "it has no key, which a compacted topic needs"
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
        // Its leader may have been behind. It comes again, and the coordinator says whether it is late.
        case .transactionEnded: .notEnoughReplicas
        case .coordinatorFenced: .transactionCoordinatorFenced
        case .tooManyProducers, .tooManyTransactions: .throttlingQuotaExceeded
        case .offsetOutOfRange: .offsetOutOfRange
        case .offsetsExhausted: .kafkaStorageError
        }
    }
}

/// A refusal of the controller's: Kafka's code, and a sentence that says what to do.
struct TopicRefusal: Error {
    let code: KafkaErrorCode
    let message: String

    init(_ code: KafkaErrorCode, _ message: String) {
        self.code = code
        self.message = message
    }

    init(_ refusal: MetadataRefusal) {
        switch refusal {
        case .topicNameMalformed(let name):
            self.init(
                .invalidTopicException,
                "'\(name)' is no topic's name: 1 to 249 of a-z A-Z 0-9 . _ -, and not . or .. alone"
            )
        case .topicExists(let name):
            self.init(.topicAlreadyExists, "topic '\(name)' already exists")
        case .topicNotFound(let name):
            self.init(.unknownTopicOrPartition, "there is no topic '\(name)'")
        case .tooManyTopics(let limit):
            self.init(.policyViolation, "the cluster has \(limit) topics, its limit: delete some")
        case .tooManyTopicSettings(let limit):
            self.init(.invalidConfig, "a topic has at most \(limit) settings")
        case .tooManyGroupConfigs(let limit):
            self.init(
                .policyViolation,
                "at most \(limit) groups can have settings: delete those of unused groups"
            )
        case .partitionCountOutOfRange(let limit):
            self.init(.invalidPartitions, "a topic has 1 to \(limit) partitions")
        case .tooManyPartitions(let limit):
            self.init(
                .invalidPartitions,
                "the cluster would have more than \(limit) partitions, its limit"
            )
        case .partitionsNotMore(let count):
            self.init(
                .invalidPartitions,
                "the topic has \(count) partitions, and they can only become more"
            )
        case .tooFewMembers(let count, let wanted):
            self.init(
                .invalidReplicationFactor,
                "\(wanted) replicas are wanted, and 1 to \(count) are possible, the voting members"
            )
        case .partitionNotFound(let topic, let partition):
            self.init(.unknownTopicOrPartition, "there is no partition \(partition) of '\(topic)'")
        case .placementUnsound:
            self.init(
                .invalidReplicaAssignment,
                "replicas are on voting members, each on another; new partitions are all assigned, with "
                    + "as many replicas as the topic has"
            )
        case .notMoving: self.init(.noReassignmentInProgress, "the partition is not moving")
        case .userNameMalformed(let name):
            self.init(
                .unacceptableCredential,
                "'\(name)' is no user's name: 1 to 255 bytes without control characters"
            )
        case .credentialMalformed:
            self.init(
                .unacceptableCredential,
                "a credential has a salt, a salted password and 4096 to 16384 iterations"
            )
        case .userNotFound(let name), .credentialNotFound(let name):
            self.init(.resourceNotFound, "'\(name)' has no such credential")
        case .tooManyUsers(let limit):
            self.init(.policyViolation, "the cluster has \(limit) users, its limit: delete some")
        case .notFounded:
            self.init(.notController, "the cluster has just begun: try again")
        default: self.init(.unknownServerError, "\(refusal)")
        }
    }
}

extension MetadataDelta {
    /// Why nothing was changed; nil if something was, or need not be.
    var topicRefusal: TopicRefusal? {
        if case .refused(let refusal) = self { TopicRefusal(refusal) } else { nil }
    }
}
