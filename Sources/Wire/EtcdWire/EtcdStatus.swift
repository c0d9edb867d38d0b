/// The error with which a server ended a call.
public struct EtcdStatus: Sendable, Equatable {
    /// What code should act on; `code` and `message` are for display.
    public let reason: FailureReason

    /// The gRPC status code.
    public let code: Int
    public let message: String

    public init(_ reason: FailureReason, code: Int, message: String) {
        self.reason = reason
        self.code = code
        self.message = message
    }

    /// Classifies a status, whether it is a node's own or has arrived over the network.
    ///
    /// etcd uses one code for several errors, so its protocol identifies them by their text (`rpctypes`).
    /// Only the start of a message counts, because the rest may quote a name that a user chose.
    public init(code: Int, message: String) {
        let row =
            Self.reasons.first { $0.value.code == code && message.hasPrefix($0.key) }
            ?? Self.reasons.first { $0.value.code != code && message.hasPrefix($0.key) }
        self.init(row?.value ?? FailureReason(code: code), code: code, message: message)
    }

    /// The starts of the messages that say more than their codes.
    ///
    /// Of several matches, the first that has the status's code counts, or else the first.
    static let reasons: KeyValuePairs<String, FailureReason> = [
        "etcdserver: mvcc: required revision has been compacted": .compacted,
        "etcdserver: mvcc: database space exceeded": .noSpace,
        "etcdserver: request is too large": .requestTooLarge,
        "etcdserver: too many operations": .tooManyOperations,
        "etcdserver: too many requests": .throttled,
        "etcdserver: requested lease not found": .leaseNotFound,
        "etcdserver: lease already exists": .leaseExists,
        "etcdserver: user name is empty": .loginRequired,
        "etcdserver: authentication is not enabled": .authenticationDisabled,
        "etcdserver: authentication failed": .authenticationFailed,
        "etcdserver: invalid auth token": .unauthenticated,
        "etcdserver: revision of auth store is old": .unauthenticated,
        "etcdserver: permission denied": .permissionDenied,
        "etcdserver: the user's permissions changed": .permissionsChanged,
        "etcdserver: rpc not supported for learner": .unsupportedByLearner,
        "etcdserver: can only promote a learner member which": .learnerNotReady,
        "etcdserver: can only promote a learner member": .notLearner,
        "etcdserver: the member is promoted, but": .promotionIncomplete,
        "etcdserver: no leader": .noLeader,
        "etcdserver: request timed out": .proposalTimedOut,
        "etcdserver: unhealthy cluster": .unhealthyCluster,
        "etcdserver: the keyspace is halted": .unavailable,
        // etcd passes these on from its libraries, with the code Unknown.
        "mvcc: required revision has been compacted": .compacted,
        "lease not found": .leaseNotFound,
        "context deadline exceeded": .timedOut,
        "raft proposal dropped": .outcomeUnknown,
        "grpc: received message": .messageTooLarge,
        "grpc: trying to send message larger": .responseTooLarge,
        "trying to send message larger": .responseTooLarge,
        "martlet: the request was not executed, because it would return": .messageTooLarge,
        "martlet: the write was applied at revision": .responseLost,
        "martlet: nothing was reverted: the keys need": .requestTooLarge,
        "martlet: nothing was reverted: the keys need": .noSpace,
        "martlet: an import into this keyspace": .importInProgress,
        "martlet: refusing to remove the member": .needsAcceptance,
        "martlet: removing the member would lose": .removalLosesData,
        "martlet: this member cannot read a value": .unavailable,
        "martlet: no node with a replica": .unavailable,
        "martlet: the node has not caught up": .unavailable,
        "martlet: the cluster's authentication requirement": .unavailable,
        "martlet: cannot get the keys of the token's issuer": .unavailable,
    ]
}

// The parts of a message: "PREFIX: failure: detail" from etcd, "PREFIX: failure; fix" from Martlet.
extension EtcdStatus {
    /// Whose error it is, by the prefix of its message.
    public enum Origin: String, Sendable, CaseIterable {
        case etcd = "etcdserver: "
        case martlet = "martlet: "

        /// Nil for gRPC's own errors.
        public init?(of message: String) {
            let found = Self.allCases.first { message.hasPrefix($0.rawValue) }
            guard let found else { return nil }
            self = found
        }
    }

    /// What is full, by the detail that ends the message.
    public enum Shortage: String, Sendable, CaseIterable {
        case disk = "a node's disk is full"
        case memory = "a node's memory for keys is full"
    }

    public var origin: Origin? { Origin(of: message) }

    /// Nil unless the reason is `noSpace` and the limit is not a quota.
    public var shortage: Shortage? {
        reason == .noSpace ? Shortage.allCases.first { message.hasSuffix($0.rawValue) } : nil
    }

    /// The message without the prefix of its origin.
    public var text: String { String(message.dropFirst(origin?.rawValue.count ?? 0)) }

    /// The message without the advice that may end one of Martlet's own, and that advice.
    public var parts: (failure: String, fix: String?) {
        let parts = message.split(separator: "; ", maxSplits: 1).map(String.init)
        return origin == .martlet && parts.count == 2 ? (parts[0], parts[1]) : (message, nil)
    }
}
