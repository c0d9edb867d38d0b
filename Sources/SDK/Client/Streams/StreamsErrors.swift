package import MartletClientCore
internal import MartletKafkaWire

extension MartletError.Code {
    /// Another producer with the same transactional ID, or another group member with the same
    /// instance ID, has replaced this one, which must stop.
    public static let fenced = Self("fenced")

    /// The transaction cannot commit, for example after a rebalance or a timeout; a new one can.
    public static let transactionAborted = Self("transaction_aborted")

    fileprivate init(_ code: KafkaErrorCode) {
        switch code {
        case .topicAuthorizationFailed, .groupAuthorizationFailed, .clusterAuthorizationFailed,
            .transactionalIDAuthorizationFailed:
            self = .permissionDenied
        case .saslAuthenticationFailed, .unsupportedSASLMechanism, .illegalSASLState:
            self = .unauthenticated
        case .unknownTopicOrPartition, .groupIDNotFound, .resourceNotFound: self = .notFound
        case .topicAlreadyExists: self = .alreadyExists
        case .throttlingQuotaExceeded: self = .resourceExhausted
        case .requestTimedOut: self = .timedOut
        case .producerFenced, .invalidProducerEpoch, .fencedInstanceID: self = .fenced
        case .messageTooLarge, .recordListTooLarge, .invalidRecord, .invalidTimestamp,
            .invalidTopicException, .invalidPartitions, .invalidReplicationFactor, .invalidConfig,
            .invalidRequest, .invalidGroupID, .invalidTransactionTimeout, .offsetMetadataTooLarge:
            self = .invalidArgument
        default: self = code.isRetriable ? .unavailable : .rejected
        }
    }
}

extension MartletError {
    /// The longest topic, group or other name that the protocol can carry, in bytes.
    private static let nameBytesMax = Int(Int16.max)

    /// Converts the error of a Kafka request, which remains available as `cause`.
    package init(kafka error: KafkaClientError) {
        switch error {
        case .connectionFailed(let failures): self.init(connectionFailures: failures)
        case .loginRequired: self.init(.unauthenticated, "the broker requires credentials")
        case .unreachable(let reason):
            self.init(.unavailable, reason, isRetryable: true)
            wasSent = false
        case .refused(let code, let message):
            self.init(Code(code), message, isRetryable: error.isRetriable)
            serverCode = Int(code.rawValue)
            isOutcomeUnknown = [.requestTimedOut, .unknownServerError, .networkException]
                .contains(code)
        case .timedOut:
            self.init(.timedOut, "the request timed out", isRetryable: true, isOutcomeUnknown: true)
        case .connectionLost:
            let message = "the connection was lost"
            self.init(.connectionLost, message, isRetryable: true, isOutcomeUnknown: true)
        case .invalidResponse(let reason):
            self.init(.invalidResponse, "invalid response: \(reason)", isOutcomeUnknown: true)
        }
        cause = error
    }

    /// The transport's error behind this one.
    var kafkaError: KafkaClientError? { cause as? KafkaClientError }

    /// Throws unless `name` can be sent as the name of a `kind`, such as a topic.
    static func validate(name: String, of kind: String) throws(MartletError) {
        guard (1...nameBytesMax).contains(name.utf8.count) else {
            let message = "the name of a \(kind) must have 1 to \(nameBytesMax) bytes"
            throw MartletError(.invalidArgument, message)
        }
    }
}

extension Error {
    /// The `KafkaClientError` behind a `MartletError`, by which Martlet's own programs choose their
    /// messages; any other error is returned as it is.
    package var kafkaCause: any Error { (self as? MartletError)?.kafkaError ?? self }
}
