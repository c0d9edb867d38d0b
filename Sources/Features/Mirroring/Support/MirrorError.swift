internal import MartletClientCore
internal import MartletKafkaWire

/// Why a topic or keyspace is not copied, other than a failed request.
public enum MirrorError: Error, Sendable, Equatable, CustomStringConvertible {
    /// An operator must act. The mirror keeps checking.
    case blocked(String)

    /// The source no longer has what was copied from it. The mirror gives up on the partition.
    case diverged(String)

    case promoted

    public var description: String {
        switch self {
        case .blocked(let reason), .diverged(let reason): reason
        case .promoted: "the target was promoted"
        }
    }
}

/// A sentence for any error of a copy.
func explain(_ error: any Error) -> String {
    guard let error = error as? KafkaClientError else { return "\(error)" }
    return switch error {
    case .connectionFailed(let failures): failures.map(\.description).joined(separator: "; ")
    case .loginRequired: "the Kafka port requires a login"
    case .unreachable(let reason), .refused(_, let reason): reason
    case .timedOut: "the request timed out"
    case .connectionLost: "the connection was lost"
    case .invalidResponse(let reason): "invalid response: \(reason)"
    }
}

/// An error of a copy, as it is recorded on the target.
struct CopyProblem: Equatable {
    let text: String

    /// False for an outage, a promotion or a competing mirror, which retrying resolves.
    let isBlocking: Bool

    init(_ error: any Error) {
        text = String(explain(error).unicodeScalars.prefix(MirrorLimits.storedProblemLengthMax))
        let isInterruption =
            error.isFenced || error is CancellationError || error as? ClientError == .cancelled
            || error as? MirrorError == .promoted
        isBlocking = !error.isOutage && !isInterruption && error.kafkaCode?.isRetriable != true
    }
}

extension Error {
    /// Whether another mirror or a promotion has taken over the copy.
    var isFenced: Bool {
        kafkaCode == .producerFenced || kafkaCode == .invalidProducerEpoch
            || self is CheckpointConflict
    }

    /// The code with which a broker rejected a request.
    var kafkaCode: KafkaErrorCode? {
        if case .refused(let code, _)? = self as? KafkaClientError { code } else { nil }
    }

    /// Whether a cluster was unreachable or had no quorum.
    var isOutage: Bool {
        (self as? KafkaClientError)?.isRetriable ?? (self as? ClientError)?.isTransient ?? false
    }
}
