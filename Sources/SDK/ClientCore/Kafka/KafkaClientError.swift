public import MartletKafkaWire

/// Why a Kafka request failed.
public enum KafkaClientError: Error, Sendable, Equatable {
    /// No endpoint accepted a connection, so no request was sent. One entry per endpoint.
    case connectionFailed([ConnectionFailure])

    /// The broker requires a SASL login, and the client has no user.
    case loginRequired

    /// The request was not sent.
    case unreachable(String)

    /// The broker rejected the request with this error code and message.
    case refused(KafkaErrorCode, String)

    /// No response arrived in time. A write may or may not have been applied.
    case timedOut

    /// The connection ended before the response. A write may or may not have been applied.
    case connectionLost

    case invalidResponse(String)

    /// The code with which the broker rejected the request, if it did.
    public var code: KafkaErrorCode? {
        if case .refused(let code, _) = self { code } else { nil }
    }

    /// Whether the same request may succeed a moment later, such as after an election.
    ///
    /// Kafka treats an unknown topic as retriable, but it is usually a typo.
    public var isRetriable: Bool {
        switch self {
        case .refused(let code, _): code.isRetriable && code != .unknownTopicOrPartition
        case .connectionFailed, .unreachable, .timedOut, .connectionLost: true
        case .loginRequired, .invalidResponse: false
        }
    }
}

extension KafkaErrorCode {
    /// Throws unless this is `none`, with the broker's message if it sent one.
    public func check(_ message: String? = nil, about subject: String) throws(KafkaClientError) {
        guard self != KafkaErrorCode.none else { return }
        let message = message.flatMap { $0.isEmpty ? nil : $0 }
        throw .refused(self, message ?? "\(subject): \(self)")
    }

    /// The error of a fetch that failed with this code, with the way out if the records cannot be read.
    public func fetchError(of subject: String, _ message: String? = nil) -> KafkaClientError {
        guard self == .kafkaStorageError else {
            return .refused(
                self,
                message.flatMap { $0.isEmpty ? nil : $0 } ?? "\(subject): \(self)"
            )
        }
        let advice = "'martlet doctor' names damaged records and how to repair or skip them"
        return .refused(self, "\(subject) cannot be read from storage (\(self)): \(advice)")
    }
}
