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

    /// Classifies a status that has arrived over the network.
    ///
    /// etcd uses one code for several errors, so its protocol identifies them by their text (`rpctypes`).
    /// Only the start of a message counts, because the rest may quote a name that a user chose.
    public init(code: Int, message: String) {
        let known = Self.prefixes.first { message.utf8.starts(with: $0.key.utf8) }
        self.init(known?.value ?? FailureReason(code: code), code: code, message: message)
    }

    /// The details that follow "database space exceeded" in `message` if the limit is not a quota.
    public static let diskFullDetail = "a node's disk is full"
    public static let memoryFullDetail = "a node's memory for keys is full"

    /// The first match counts.
    private static let prefixes: KeyValuePairs<String, FailureReason> = [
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
        "etcdserver: permission denied": .permissionDenied,
        "etcdserver: can only promote a learner member which": .learnerNotReady,
        "etcdserver: can only promote a learner member": .notLearner,
        "etcdserver: the member is promoted, but": .promotionIncomplete,
        "etcdserver: no leader": .noLeader,
        "etcdserver: unhealthy cluster": .unhealthyCluster,
        "etcdserver: the keyspace is halted": .unavailable,
        "martlet: this member cannot read a value": .unavailable,
        "grpc: received message": .messageTooLarge,
        "grpc: trying to send message larger": .messageTooLarge,
        "trying to send message larger": .messageTooLarge,
        "martlet: an import into this keyspace": .importInProgress,
        "martlet: refusing to remove the member": .needsAcceptance,
        "martlet: removing the member would lose": .removalLosesData,
        "martlet: no node with a replica": .unavailable,
        "martlet: the node has not caught up": .unavailable,
        "martlet: the cluster's authentication requirement": .unavailable,
        "martlet: cannot get the keys of the token's issuer": .unavailable,
    ]
}
