public import MartletModel

/// A coordinator request, which the front must already have authorized.
public enum GroupRequest: Sendable, Equatable {
    case join(JoinRequest)
    case sync(SyncRequest)
    case heartbeat(MemberIdentity)
    case leave(group: ByteSlice, [LeavingMember])
    case commitOffsets(CommitOffsetsRequest)
    case fetchOffsets(FetchOffsetsRequest)

    /// TxnOffsetCommit; the caller must have verified the producer with its transaction
    /// coordinator.
    case commitInTransaction(TransactionalCommitRequest)

    /// Delivers a transaction coordinator's marker.
    case endOffsets(group: ByteSlice, OffsetsMarker)
    case consumerHeartbeat(ConsumerHeartbeatRequest)
    case describeConsumers(group: ByteSlice)
    case describe(group: ByteSlice)
    case list
    case deleteGroups([ByteSlice])
    case deleteOffsets(group: ByteSlice, [TopicPartition])

    /// Deletes every group's offsets for deleted topics.
    case forgetTopics([ByteSlice])
}

public struct JoinRequest: Sendable, Equatable {
    public var group: ByteSlice

    /// Empty if the client has none yet.
    public var member: ByteSlice

    /// A unique ID from the front, used if `member` is empty.
    public var newMember: ByteSlice
    public var instance: ByteSlice?
    public var clientID: ByteSlice
    public var clientHost: ByteSlice

    /// The session timeout in milliseconds.
    public var sessionTimeout: Int32

    /// The rebalance timeout in milliseconds; −1 (version 0) selects the session timeout.
    public var rebalanceTimeout: Int32
    public var protocolType: ByteSlice

    /// The supported protocols, most preferred first.
    public var protocols: [JoinProtocol]

    /// Whether a new member must rejoin with its issued ID, so retries add no members (version 4,
    /// KIP-394).
    public var mustKnowItsID: Bool

    /// Whether the client supports `skipsAssignment` (version 9, KIP-814).
    public var canSkipAssignment: Bool

    /// The existing topics, used only by consumer-protocol groups.
    public var catalog: TopicCatalog

    public init(
        group: ByteSlice,
        member: ByteSlice = .empty,
        newMember: ByteSlice,
        instance: ByteSlice? = nil,
        clientID: ByteSlice,
        clientHost: ByteSlice,
        sessionTimeout: Int32,
        rebalanceTimeout: Int32,
        protocolType: ByteSlice,
        protocols: [JoinProtocol],
        mustKnowItsID: Bool = true,
        canSkipAssignment: Bool = true,
        catalog: TopicCatalog
    ) {
        self.group = group
        self.member = member
        self.newMember = newMember
        self.instance = instance
        self.clientID = clientID
        self.clientHost = clientHost
        self.sessionTimeout = sessionTimeout
        self.rebalanceTimeout = rebalanceTimeout
        self.protocolType = protocolType
        self.protocols = protocols
        self.mustKnowItsID = mustKnowItsID
        self.canSkipAssignment = canSkipAssignment
        self.catalog = catalog
    }
}

/// An assignor's name and the member's opaque metadata for it.
public struct JoinProtocol: Sendable, Equatable {
    public var name: ByteSlice
    public var metadata: ByteSlice

    public init(name: ByteSlice, metadata: ByteSlice) {
        self.name = name
        self.metadata = metadata
    }
}

/// The membership and generation that a request claims.
public struct MemberIdentity: Sendable, Equatable {
    public var group: ByteSlice
    public var member: ByteSlice
    public var instance: ByteSlice?
    public var generation: GroupGeneration

    public init(
        group: ByteSlice,
        member: ByteSlice,
        instance: ByteSlice? = nil,
        generation: GroupGeneration
    ) {
        self.group = group
        self.member = member
        self.instance = instance
        self.generation = generation
    }
}

public struct SyncRequest: Sendable, Equatable {
    public var identity: MemberIdentity

    /// The protocol type, which must match the group's if present (version 5 and later).
    public var protocolType: ByteSlice?
    public var protocolName: ByteSlice?

    /// The members' assignments; only the group leader's are used.
    public var assignments: [MemberAssignment]

    public init(
        identity: MemberIdentity,
        protocolType: ByteSlice? = nil,
        protocolName: ByteSlice? = nil,
        assignments: [MemberAssignment] = []
    ) {
        self.identity = identity
        self.protocolType = protocolType
        self.protocolName = protocolName
        self.assignments = assignments
    }
}

public struct MemberAssignment: Sendable, Equatable {
    public var member: ByteSlice
    public var assignment: ByteSlice

    public init(member: ByteSlice, assignment: ByteSlice) {
        self.member = member
        self.assignment = assignment
    }
}

/// A member to remove, identified by `instance` if `member` is empty.
public struct LeavingMember: Sendable, Equatable {
    public var member: ByteSlice
    public var instance: ByteSlice?

    public init(member: ByteSlice, instance: ByteSlice? = nil) {
        self.member = member
        self.instance = instance
    }
}

public struct CommitOffsetsRequest: Sendable, Equatable {
    /// The committer; manually assigned consumers send generation −1 and an empty member ID.
    public var identity: MemberIdentity
    public var commits: [OffsetCommit]

    /// Whether the client understands `groupIDNotFound` (OffsetCommit version 9 and later).
    public var reportsMissingGroup = false

    /// Whether the offsets come from a backup, which may predate the limit on long group IDs.
    public var isRestore = false

    public init(identity: MemberIdentity, commits: [OffsetCommit]) {
        self.identity = identity
        self.commits = commits
    }
}

public struct TransactionalCommitRequest: Sendable, Equatable {
    /// The committer; before version 3, the generation is −1 and the member ID is empty.
    public var identity: MemberIdentity
    public var offsets: OffsetsInTransaction

    public init(identity: MemberIdentity, offsets: OffsetsInTransaction) {
        self.identity = identity
        self.offsets = offsets
    }
}

public struct FetchOffsetsRequest: Sendable, Equatable {
    public var group: ByteSlice

    /// The partitions to fetch, or nil for all.
    public var places: [TopicPartition]?

    /// Whether pending transactional offsets cause `unstableOffsetCommit` (KIP-447).
    public var requiresStable: Bool

    /// The ID of a consumer-protocol member (version 9); otherwise empty.
    public var member: ByteSlice
    public var epoch: Int32

    public init(
        group: ByteSlice,
        places: [TopicPartition]?,
        requiresStable: Bool = false,
        member: ByteSlice = .empty,
        epoch: Int32 = -1
    ) {
        self.group = group
        self.places = places
        self.requiresStable = requiresStable
        self.member = member
        self.epoch = epoch
    }
}
