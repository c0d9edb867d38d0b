internal import MartletClientCore
internal import MartletEtcdWire

extension MartletError.Code {
    /// The revision is no longer available; read the keys again and continue from that revision.
    public static let compacted = Self("compacted")

    /// A lease has ended, or could not be renewed in time, so its lock or leadership is gone.
    public static let leaseLost = Self("lease_lost")

    /// A lock was not acquired within the time allowed.
    public static let lockUnavailable = Self("lock_unavailable")

    /// Other writers kept changing a key during an update.
    public static let contention = Self("contention")
}

extension MartletError {
    init(etcd error: ClientError, isWrite: Bool) {
        switch error {
        case .connectionFailed(let failures): self.init(connectionFailures: failures)
        case .unreachable(let reason):
            self.init(.unavailable, reason, isRetryable: true)
            wasSent = false
        case .timedOut, .cancelled:
            self.init(.timedOut, "no response in time", isRetryable: true)
        case .connectionLost:
            self.init(.connectionLost, error.description, isRetryable: true)
        case .invalidResponse:
            self.init(.invalidResponse, error.description, isRetryable: true)
        case .refused(let status):
            let code = Self.code(of: error, status: status.code)
            self.init(code, status.message, serverCode: status.code)
            isRetryable = error.isNodeUnavailable || error.reason == .throttled
            // `LeaderlessGate` paces these retries instead of the retry budget.
            wasSent = error.reason != .noLeader
        }
        isOutcomeUnknown = isWrite && error.reason.outcome != .notExecuted
        cause = error
    }

    static func compacted(before oldest: Int64) -> MartletError {
        MartletError(
            .compacted,
            "the watch has missed changes, because the history before revision \(oldest) is "
                + "compacted; read the keys again and watch from that revision"
        )
    }

    private static func code(of error: ClientError, status: Int) -> Code {
        let codes: [Int: Code] = [
            3: .invalidArgument, 5: .notFound, 7: .permissionDenied, 8: .resourceExhausted,
            11: .invalidArgument,
        ]
        return switch error.reason {
        case .unauthenticated, .loginRequired, .authenticationFailed: .unauthenticated
        case .compacted: .compacted
        case .alreadyExists, .leaseExists: .alreadyExists
        case .throttled: .resourceExhausted
        case .timedOut: .timedOut
        default: error.isNodeUnavailable ? .unavailable : codes[status] ?? .rejected
        }
    }
}

extension ClientError {
    /// Whether the node rejected a request that another node might serve.
    var isNodeUnavailable: Bool {
        guard let status else { return false }
        // Cancelled (by a stopping server), DeadlineExceeded and Unavailable.
        return [1, 4, 14].contains(status.code)
            || [.unsupportedByLearner, .timedOut, .outcomeUnknown].contains(reason)
    }

    /// Whether a new login or token may be accepted.
    var isStaleCredential: Bool { reason == .unauthenticated || reason == .loginRequired }
}
