internal import MartletClientCore
internal import MartletKafkaWire
internal import MartletModel
internal import NIOCore

/// The batches of one Produce request, at most one per partition.
struct ProduceCall: Sendable {
    struct Part: Sendable {
        let queue: QueueID
        let partition: TopicPartition
        let batchID: Int
        let records: EncodedRecords
        let identity: ProducerIdentity
        let sequence: Int32
    }

    let node: Int32
    let createdAt: NIODeadline

    /// Version 12 adds partitions to a transaction implicitly (KIP-890).
    let versionMax: Int16
    var parts: [Part] = []
    var byteCount = 0
    var isRetry = false

    /// Compresses the batches and builds the request.
    func request(
        transactionalID: String?,
        timeoutMilliseconds: Int32
    ) throws(KafkaClientError) -> ProduceRequest {
        var topics: [Int: ProduceRequest.Topic] = [:]
        for part in parts {
            guard
                let batch = part.records.batch(
                    part.identity,
                    sequence: part.sequence,
                    isTransactional: transactionalID != nil
                )
            else { throw .unreachable("out of memory while compressing a batch") }
            topics[part.queue.topic, default: .init(name: ByteSlice(part.partition.topic))]
                .partitions
                .append(ProduceRequest.Partition(index: part.partition.partition, records: batch))
        }
        return ProduceRequest(
            transactionalID: transactionalID.map { ByteSlice($0) },
            acks: -1,
            timeoutMs: timeoutMilliseconds,
            topics: Array(topics.values)
        )
    }

    /// What a response, or its absence, means for each of the parts.
    func outcomes(_ result: Result<ProduceResponse, MartletError>) -> [AttemptOutcome] {
        switch result {
        case .failure(let error): return parts.map { _ in AttemptOutcome(failure: error) }
        case .success(let response):
            var answers: [TopicPartition: ProduceResponse.Partition] = [:]
            for topic in response.topics {
                let name = topic.name.text
                for answer in topic.partitions {
                    answers[TopicPartition(topic: name, partition: answer.index)] = answer
                }
            }
            return parts.map { part in
                answers[part.partition].map { AttemptOutcome($0, for: part.partition) }
                    ?? .rejected(MartletError(kafka: .invalidResponse("Produce lacks a partition")))
            }
        }
    }
}

/// What one attempt to write a batch came to.
enum AttemptOutcome {
    case written(baseOffset: Int64)

    /// The broker expects another sequence number or epoch, and did not write the batch.
    case outOfSequence(MartletError)

    /// The broker is not the leader; it may name the new one (KIP-951).
    case notLeader(MartletError, ProduceResponse.CurrentLeader)

    /// The previous transaction is still being completed.
    case busy(MartletError)
    case tooLarge(MartletError)
    case transient(MartletError)
    case rejected(MartletError)

    /// The retriable errors that a broker reports only before it appends a batch.
    private static let beforeAppend: [KafkaErrorCode] = [
        .corruptMessage, .unknownTopicOrPartition, .leaderNotAvailable, .notEnoughReplicas,
        .concurrentTransactions, .throttlingQuotaExceeded,
    ]

    init(failure error: MartletError) {
        self = error.isRetryable ? .transient(error) : .rejected(error)
    }

    init(_ answer: ProduceResponse.Partition, for topicPartition: TopicPartition) {
        let code = answer.errorCode
        guard code != KafkaErrorCode.none, code != .duplicateSequenceNumber else {
            self = .written(baseOffset: code == KafkaErrorCode.none ? answer.baseOffset : -1)
            return
        }
        let subject = "partition \(topicPartition.partition) of '\(topicPartition.topic)'"
        var error = MartletError(
            kafka: .refused(code, answer.errorMessage ?? "\(subject): \(code)")
        )
        if code.isRetriable, !Self.beforeAppend.contains(code) { error.isOutcomeUnknown = true }
        switch code {
        case .outOfOrderSequenceNumber, .unknownProducerID: self = .outOfSequence(error)
        case .notLeaderOrFollower, .leaderNotAvailable, .fencedLeaderEpoch,
            .unknownTopicOrPartition:
            self = .notLeader(error, answer.currentLeader)
        case .concurrentTransactions: self = .busy(error)
        case .messageTooLarge, .recordListTooLarge: self = .tooLarge(error)
        default: self = code.isRetriable ? .transient(error) : .rejected(error)
        }
    }

    var error: MartletError? {
        switch self {
        case .written: nil
        case .outOfSequence(let error), .notLeader(let error, _), .busy(let error),
            .tooLarge(let error), .transient(let error), .rejected(let error):
            error
        }
    }
}
