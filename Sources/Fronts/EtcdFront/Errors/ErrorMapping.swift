internal import MartletController
internal import MartletEtcdWire
internal import MartletGroups
internal import MartletKeyspace

/// etcd's errors, word for word: clients tell them apart by the message (etcd's rpctypes).
///
/// An error that means more than its gRPC code states its `FailureReason`, for Martlet's own callers.
enum ErrorMapping {
    static func status(of error: KeyspaceError) -> GRPCStatus {
        switch error {
        case .keyNotProvided: invalid("key is not provided")
        case .keyNotFound: invalid("key not found")
        case .valueProvided: invalid("value is provided")
        case .leaseProvided: invalid("lease is provided")
        case .tooManyOperations:
            GRPCStatus(reason: .tooManyOperations, etcd: "too many operations in txn request")
        case .duplicateKey: invalid("duplicate key given in txn request")
        case .invalidSortOption: invalid("invalid sort option")
        case .requestTooLarge: GRPCStatus(reason: .requestTooLarge, etcd: "request is too large")
        case .compacted:
            GRPCStatus(reason: .compacted, etcd: "mvcc: required revision has been compacted")
        case .futureRevision:
            outOfRange("mvcc: required revision is a future revision")
        case .leaseTTLTooLarge: outOfRange("too large lease TTL")
        case .leaseNotFound: GRPCStatus(reason: .leaseNotFound, etcd: "requested lease not found")
        case .leaseExists: GRPCStatus(reason: .leaseExists, etcd: "lease already exists")
        case .noSpace: noSpace
        case .corrupt: corrupt
        case .readOnly:
            GRPCStatus(
                .failedPrecondition,
                "martlet: the keyspace is a read-only mirror; write to its source, or run 'martlet mirror promote'"
            )
        case .tooManyAlarms:
            GRPCStatus(.resourceExhausted, etcd: "too many alarms, disarm some")
        case .malformedSnapshot: corrupt
        case .importing(let error): status(of: error)
        case .access(let refusal): status(of: refusal)
        case .value(.evicted), .value(.unreadable): unreadableValue
        case .responseLost(let revision, let cause): responseLost(at: revision, cause)
        case .value(.tooLarge(let bytesMax)):
            GRPCStatus(
                reason: .responseTooLarge,
                "trying to send message larger than max (over \(bytesMax) bytes from disk); "
                    + "read it in parts with a limit, or by RangeStream"
            )
        }
    }

    /// Clients take `Unavailable` for an unknown outcome, and most other codes for a write without effect.
    private static func responseLost(at revision: Int64, _ error: ValueError) -> GRPCStatus {
        let cause =
            switch error {
            case .tooLarge(let bytesMax): "its response has more than \(bytesMax) bytes of values"
            case .evicted, .unreadable:
                "this member cannot read a value for its response; run 'martlet doctor' "
                    + "(docs/operations/recovery.md#damaged-data)"
            }
        return GRPCStatus(
            reason: .responseLost,
            "martlet: the write was applied at revision \(revision), but \(cause)"
        )
    }

    static func responseTooLarge(_ byteCount: Int, limit: Int) -> GRPCStatus {
        GRPCStatus(
            reason: .messageTooLarge,
            "martlet: the request was not executed, because it would return \(byteCount) bytes "
                + "and the limit is \(limit); use smaller ranges, or leave out prev_kv"
        )
    }

    static func operandsTooLarge(limit: Int) -> GRPCStatus {
        GRPCStatus(
            .resourceExhausted,
            "martlet: the transaction compares or keeps more than \(limit >> 20) MiB "
                + "of values on disk; compare revisions instead, or use fewer keys"
        )
    }

    /// The request had no effect.
    static let unreadableValue = GRPCStatus(
        reason: .unavailable,
        "martlet: this member cannot read a value from its disk; retry the request or use another "
            + "member, and run 'martlet doctor' (docs/operations/recovery.md#damaged-data)"
    )

    static func status(of refusal: AccessRefusal) -> GRPCStatus {
        switch refusal {
        case .notLoggedIn, .userNameEmpty:
            GRPCStatus(reason: .loginRequired, etcd: "user name is empty")
        case .loginEnded: GRPCStatus(.unauthenticated, etcd: "invalid auth token")
        case .permissionDenied: GRPCStatus(.permissionDenied, etcd: "permission denied")
        case .rootUserMissing: failed("root user does not exist")
        case .rootRoleMissing: failed("root user does not have root role")
        case .invalidManagement: invalid("invalid auth management")
        case .userExists: failed("user name already exists")
        case .userNotFound: failed("user name not found")
        case .roleNameEmpty: invalid("role name is empty")
        case .roleExists: failed("role name already exists")
        case .roleNotFound: failed("role name not found")
        case .roleNotGranted: failed("role is not granted to the user")
        case .permissionNotGiven: invalid("permission not given")
        case .permissionNotGranted: failed("permission is not granted to the role")
        case .tooMany:
            GRPCStatus(
                .resourceExhausted,
                etcd: "too many users, roles or permissions, delete some"
            )
        case .malformed: invalid("empty user or role change")
        }
    }

    /// Clients come back by themselves, log in anew, and then hear which of their watches may not be.
    static let rightsChanged = GRPCStatus(
        reason: .permissionsChanged,
        etcd: "the user's permissions changed; create the watch again"
    )

    static let authenticationOff = GRPCStatus(
        reason: .authenticationDisabled,
        etcd: "authentication is not enabled"
    )

    static let authenticationFailed = GRPCStatus(
        reason: .authenticationFailed,
        etcd: "authentication failed, invalid user ID or password"
    )

    static func status(of refusal: Refusal) -> GRPCStatus {
        switch refusal {
        case .noLeader: noLeader
        case .groupDamaged: damaged
        case .timedOut: GRPCStatus(reason: .proposalTimedOut, etcd: "request timed out")
        case .tooManyRequests: tooManyRequests
        case .storageFull: noSpace.with(detail: EtcdStatus.Shortage.disk.rawValue)
        case .memoryFull: noSpace.with(detail: EtcdStatus.Shortage.memory.rawValue)
        case .malformedCommand, .unknownProducer:
            GRPCStatus(.internalError, etcd: "cannot decode the command")
        case .commandTooLarge: GRPCStatus(reason: .requestTooLarge, etcd: "request is too large")
        case .unknownGroup: keyspaceGone
        case .notLeader: GRPCStatus(.failedPrecondition, etcd: "not leader")
        case .notVoter:
            GRPCStatus(.failedPrecondition, etcd: "bad leader transferee")
        case .notTransferred:
            GRPCStatus(
                reason: .proposalTimedOut,
                etcd: "request timed out, leader transfer took too long"
            )
        case .olderNodes:
            GRPCStatus(
                .failedPrecondition,
                "martlet: some nodes run a version that does not support this; upgrade all nodes, and run 'martlet cluster upgrade finalize'"
            )
        case .learnerNotReady:
            GRPCStatus(
                reason: .learnerNotReady,
                etcd: "can only promote a learner member which is in sync with leader"
            )
        }
    }

    static func status(of refusal: MetadataRefusal) -> GRPCStatus {
        switch refusal {
        case .memberNotFound: GRPCStatus(.notFound, etcd: "member not found")
        case .memberExists: failed("member ID already exist")
        case .peerURLTaken: failed("Peer URLs already exists")
        case .notLearner: GRPCStatus(reason: .notLearner, etcd: "can only promote a learner member")
        case .tooManyLearners: failed("too many learner members in cluster")
        case .lastVoter: notEnoughStarted
        case .removalLosesData(let groups): removalLoses(groups)
        case .notFounded: unhealthy
        case .tooManyNodes(let limit):
            GRPCStatus(.resourceExhausted, etcd: "more than \(limit) members")
        default: status(of: OperationError(refusal))
        }
    }

    static func status(of error: OperationError) -> GRPCStatus {
        if let refusal = error.refusal { return status(of: refusal) }
        let message = "martlet: \(error.message)"
        switch error.kind {
        case .denied: return permissionDenied
        case .unauthenticated: return invalidToken
        case .invalid: return GRPCStatus(.invalidArgument, message)
        case .notFound: return GRPCStatus(.notFound, message)
        case .alreadyExists: return GRPCStatus(.alreadyExists, message)
        case .exhausted: return GRPCStatus(.resourceExhausted, message)
        case .failedPrecondition: return GRPCStatus(.failedPrecondition, message)
        case .unavailable: return GRPCStatus(.unavailable, message)
        }
    }

    /// A name that addresses nothing; to serve it from another keyspace would mix tenants up.
    static func unknown(keyspace name: String) -> GRPCStatus { status(of: .keyspaceNotFound(name)) }

    static func malformed(_ name: String) -> GRPCStatus { status(of: .nameMalformed(name)) }

    static let keyspaceGone = GRPCStatus(
        .notFound,
        "martlet: the keyspace was dropped; see martlet keyspace list"
    )

    static let badMemberURLs = invalid("given member URLs are invalid")

    /// Unknown, not FailedPrecondition: etcd's table maps it to an error without a code of its own.
    static let notEnoughStarted = GRPCStatus(
        .unknown,
        etcd: "re-configuration failed due to not enough started members"
    )

    static let unhealthy = GRPCStatus(reason: .unhealthyCluster, etcd: "unhealthy cluster")

    /// Ours alone: etcd has one group, which changes with the members.
    ///
    /// `martlet cluster` of 0.2.0 matches the end of this message.
    static func votesMissing(in groups: Int) -> GRPCStatus {
        GRPCStatus(
            reason: .promotionIncomplete,
            etcd: "the member is promoted, but its vote does not count in \(groups) "
                + "group\(groups == 1 ? "" : "s") yet: stop no other node, promote it again to wait on"
        )
    }

    static let learner = GRPCStatus(
        reason: .unsupportedByLearner,
        etcd: "rpc not supported for learner"
    )

    static let noLeader = GRPCStatus(reason: .noLeader, etcd: "no leader")

    /// Ours alone; unavailable, as the keyspace comes back when nodes without damage do.
    static let damaged = GRPCStatus(
        reason: .unavailable,
        etcd: "the keyspace is halted: this node's replica is damaged, and there is no "
            + "leader to repair it; start the nodes with intact replicas, or restore a snapshot "
            + "(docs/operations/recovery.md#damaged-data)"
    )

    /// Nobody joins a keyspace without a leader, and a member votes in all of them.
    ///
    /// Never the one that a cluster begins with: without it nobody knows who may change the members.
    static func standsStill(_ keyspace: KeyspaceRecord) -> GRPCStatus {
        let removal =
            keyspace.isDeleted
            ? "purge it (martlet trash purge \(keyspace.name))"
            : "drop it (martlet keyspace drop \(keyspace.name))"
        return GRPCStatus(
            .failedPrecondition,
            "martlet: the keyspace \(keyspace.name) is halted by damaged data and cannot add a "
                + "member: start the nodes with intact replicas, or \(removal); "
                + "see docs/operations/recovery.md#damaged-data"
        )
    }

    private static let noSpace = GRPCStatus(
        reason: .noSpace,
        etcd: "mvcc: database space exceeded"
    )

    private static let corrupt = GRPCStatus(.dataLoss, etcd: "corrupt cluster")

    /// Ours alone: etcd would let the client's connection grow without end.
    static let clientTooSlow = GRPCStatus(
        .unavailable,
        etcd: "the client is too slow to read its stream"
    )

    /// The node has closed, or needed the memory of a direct stream whose reader had stalled.
    static let directCallDropped = GRPCStatus(.unavailable, "the connection was lost")

    /// No release is one that this cluster could go back to.
    static func downgrade(isVersion: Bool) -> GRPCStatus {
        isVersion
            ? invalid("invalid downgrade target version")
            : invalid("wrong downgrade target version format")
    }

    static let noDowngrade = GRPCStatus(
        .failedPrecondition,
        etcd: "no inflight downgrade job"
    )

    static let unknownAction = GRPCStatus(.unknown, etcd: "unknown method")

    static let customSort = GRPCStatus(
        .unimplemented,
        "RangeStream does not support custom sort orders"
    )

    static let filters = GRPCStatus(
        .unimplemented,
        "RangeStream does not support revision filters"
    )

    static let stopped = GRPCStatus(.unavailable, etcd: "server stopped")

    /// For a call that is still open when the node stops; unlike after `stopped`, its write may yet commit.
    static let abandoned = status(of: .timedOut)

    /// A quota is used up or the shard is overloaded; the gateway maps the code to HTTP 429.
    static let throttled = GRPCStatus(reason: .throttled, etcd: "too many requests")

    /// Unknown, not ResourceExhausted: etcd's table maps it to an error without a code of its own.
    static let tooManyRequests = throttled.with(code: .unknown)

    private static func invalid(_ text: String) -> GRPCStatus {
        GRPCStatus(.invalidArgument, etcd: text)
    }

    private static func failed(_ text: String) -> GRPCStatus {
        GRPCStatus(.failedPrecondition, etcd: text)
    }

    private static func outOfRange(_ text: String) -> GRPCStatus {
        GRPCStatus(.outOfRange, etcd: text)
    }
}
