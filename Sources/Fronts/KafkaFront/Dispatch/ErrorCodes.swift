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
        case .groupDamaged, .storageFull, .memoryFull, .tooManyRequests: .kafkaStorageError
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
