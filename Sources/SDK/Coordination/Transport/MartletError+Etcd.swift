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
            isOutcomeUnknown = isWrite
        case .connectionLost:
            self.init(.connectionLost, error.description, isRetryable: true)
            isOutcomeUnknown = isWrite
        case .invalidResponse:
            self.init(.invalidResponse, error.description, isRetryable: true)
            isOutcomeUnknown = isWrite
        case .refused(let status):
            let code = Self.code(of: error, status: status.code)
            self.init(code, status.message, serverCode: status.code)
            isRetryable = error.isNodeUnavailable || error.isThrottled
            isOutcomeUnknown = isWrite && error.mayHaveBeenApplied
            // `LeaderlessGate` paces these retries instead of the retry budget.
            wasSent = !error.isNoLeader
        }
        cause = error
    }

    static func compacted(before oldest: Int64) -> MartletError {
        MartletError(
            .compacted,
            "the watch has missed changes, because the history before revision \(oldest) is "
                + "compacted; read the keys again and watch from that revision"
        )
    }

    /// Classifies a rejection by its gRPC status, and by its message where etcd's status is too vague.
    private static func code(of error: ClientError, status: Int) -> Code {
        if error.isStaleCredential || error.isRejection(endingWith: "invalid user ID or password") {
            return .unauthenticated
        }
        if error.isRejection(endingWith: "has been compacted") { return .compacted }
        if error.isRejection(endingWith: "already exists") { return .alreadyExists }
        if error.isThrottled { return .resourceExhausted }
        if status == 4 { return .timedOut }
        if error.isNodeUnavailable { return .unavailable }
        let codes: [Int: Code] = [
            3: .invalidArgument, 5: .notFound, 7: .permissionDenied, 8: .resourceExhausted,
            11: .invalidArgument,
        ]
        return codes[status] ?? .rejected
    }
}

extension ClientError {
    func isRejection(endingWith text: String) -> Bool {
        status?.message.hasSuffix(text) == true
    }

    var isNoLeader: Bool { isRejection(endingWith: "etcdserver: no leader") }

    /// Whether the node rejected a request that another node might serve.
    var isNodeUnavailable: Bool {
        guard let status = status?.code else { return false }
        // Cancelled (by a stopping server), DeadlineExceeded and Unavailable.
        return [1, 4, 14].contains(status) || isLearner
            || isRejection(endingWith: "context deadline exceeded")
            || isRejection(endingWith: "raft proposal dropped")
    }

    /// Whether a new login or token may be accepted.
    var isStaleCredential: Bool {
        if status?.code == 16 { return true }
        return isRejection(endingWith: "user name is empty")
            || isRejection(endingWith: "revision of auth store is old")
    }

    fileprivate var isThrottled: Bool { isRejection(endingWith: "too many requests") }

    private var isLearner: Bool { isRejection(endingWith: "rpc not supported for learner") }

    /// Whether a write that was rejected like this may nevertheless take effect.
    fileprivate var mayHaveBeenApplied: Bool {
        guard let message = status?.message, let status = status?.code else { return true }
        let refusals = [
            "etcdserver: the keyspace is halted", "martlet: no node with a replica",
            "martlet: the cluster's authentication requirement",
            "martlet: cannot get the keys of the token's issuer",
        ]
        if isNoLeader || isThrottled || refusals.contains(where: message.hasPrefix) { return false }
        // Cancelled, Unknown, DeadlineExceeded, Internal and Unavailable. A response that is too large
        // to send follows a write that was applied.
        return [1, 2, 4, 13, 14].contains(status) || message.hasPrefix("trying to send message")
            || message.hasPrefix("grpc: trying to send message")
    }
}
