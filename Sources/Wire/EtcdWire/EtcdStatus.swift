internal import MartletModel

/// The error with which a server ended a call.
public struct EtcdStatus: Sendable, Equatable {
    /// What code should act on; `code` and `message` are for display.
    public let reason: FailureReason

    /// The gRPC status code.
    public let code: Int
    public let message: String

    /// Nil unless the reason is `noSpace` and the limit is not a quota.
    public let shortage: Shortage?

    /// What is full; the raw value is the status's detail.
    public enum Shortage: String, Sendable {
        case disk = "a node's disk is full"
        case memory = "a node's memory for keys is full"
    }

    public init(_ reason: FailureReason, code: Int, message: String, shortage: Shortage? = nil) {
        self.reason = reason
        self.code = code
        self.message = message
        self.shortage = shortage
    }

    /// A status that has arrived over the network, with the reason and detail that its sender has stated.
    ///
    /// etcd states none, and uses one code for several errors, which its protocol identifies by their text
    /// (`rpctypes`). Only the start of a message counts, because the rest may quote a name that a user chose.
    public init(code: Int, message: String, reason: String? = nil, detail: String? = nil) {
        self.init(
            reason.flatMap(FailureReason.init(rawValue:))
                ?? Self.reasons.first { message.hasPrefix($0.key) }?.value
                ?? FailureReason(code: code),
            code: code,
            message: message,
            shortage: detail.flatMap(Shortage.init(rawValue:))
        )
    }

    /// The starts of the messages that say more than their codes; the first match counts.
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
        "etcdserver: rpc not supported for learner": .unsupportedByLearner,
        "etcdserver: can only promote a learner member which": .learnerNotReady,
        "etcdserver: can only promote a learner member": .notLearner,
        "etcdserver: no leader": .noLeader,
        "etcdserver: request timed out": .proposalTimedOut,
        "etcdserver: unhealthy cluster": .unhealthyCluster,
        // etcd passes these on from its libraries, with the code Unknown.
        "mvcc: required revision has been compacted": .compacted,
        "lease not found": .leaseNotFound,
        "context deadline exceeded": .timedOut,
        "raft proposal dropped": .outcomeUnknown,
        "grpc: received message": .messageTooLarge,
        "grpc: trying to send message larger": .responseTooLarge,
        "trying to send message larger": .responseTooLarge,
        // A watch's cancellation has only a text.
        "martlet: this member cannot read a value": .unavailable,
        // Martlet 0.2.0 states no reason either, and its callers must act on these.
        "etcdserver: the member is promoted, but": .promotionIncomplete,
        "martlet: an import into this keyspace": .importInProgress,
        "martlet: the node has not caught up": .unavailable,
    ]
}

extension HTTP2Connection {
    /// The failure in the headers or trailers that are being delivered.
    public func failure(_ status: GRPCStatusCode, _ message: String) -> EtcdStatus {
        EtcdStatus(
            code: Int(status.rawValue),
            message: message,
            reason: currentHeader("martlet-reason")?.text,
            detail: currentHeader("martlet-detail")?.text
        )
    }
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

    public var origin: Origin? { Origin(of: message) }

    /// The message without the prefix of its origin.
    public var text: String { String(message.dropFirst(origin?.rawValue.count ?? 0)) }

    /// The message without the advice that may end one of Martlet's own, and that advice.
    public var parts: (failure: String, fix: String?) {
        let parts = message.split(separator: "; ", maxSplits: 1).map(String.init)
        return origin == .martlet && parts.count == 2 ? (parts[0], parts[1]) : (message, nil)
    }
}
