public import MartletModel

/// The replicated state of a consumer-protocol group (KIP-848).
public struct ConsumerGroupRecord: Sendable, Equatable {
    /// The group epoch, bumped whenever an input of the assignment changes.
    public internal(set) var epoch: Int32 = 0

    /// The epoch for which the members' targets were made.
    public internal(set) var assignmentEpoch: Int32 = 0

    /// The topics from which the targets were computed, sorted by name.
    public internal(set) var topics: [CatalogTopic] = []
    var members = ConsumerMembers()

    public func member(_ id: ByteSlice) -> ConsumerMember? { members[id] }

    /// The IDs in ascending order, sorted on each access.
    public var memberIDs: [ByteSlice] { members.byID.keys.sorted() }

    mutating func apply(_ change: ConsumerGroupChange) {
        epoch = change.epoch
        assignmentEpoch = change.assignmentEpoch
        if let changed = change.topics { topics = changed }
        if change.isWhole { members = ConsumerMembers() }
        for id in change.removed { members[id] = nil }
        for member in change.changed { members[member.id] = member }
    }
}

/// A topic as a group's coordinator knows it.
public struct CatalogTopic: Sendable, Hashable {
    public var name: ByteSlice

    /// The topic ID, which changes if the topic is recreated.
    public var id: ByteSlice
    public var partitionCount: Int32

    public init(name: ByteSlice, id: ByteSlice, partitionCount: Int32) {
        self.name = name
        self.id = id
        self.partitionCount = partitionCount
    }
}

/// A member of a group of the consumer protocol; partitions are named by their topics' IDs.
public struct ConsumerMember: Sendable, Equatable {
    public var id: ByteSlice
    public var instance: ByteSlice?
    public var rack: ByteSlice?
    public var clientID = ByteSlice.empty
    public var clientHost = ByteSlice.empty

    /// The time allowed to acknowledge a revocation, in milliseconds.
    public var rebalanceTimeout: Int32 = 0

    /// The subscribed topic names, sorted.
    public var subscription: [ByteSlice] = []

    /// A regular expression that subscribes to additional topics.
    public var pattern: ByteSlice?
    public var assignor: ByteSlice?

    /// The member epoch, or `ConsumerEpoch.awayForNow` while a static member is absent.
    public var epoch: Int32 = 0

    /// The previous epoch, still accepted in case a response was lost.
    public var formerEpoch: Int32 = 0

    /// The partitions that the member may consume, sorted.
    public var assigned: [TopicPartition] = []

    /// The partitions that the member must release before they are reassigned, sorted.
    public var revoked: [TopicPartition] = []

    /// The target assignment, sorted.
    public var target: [TopicPartition] = []

    /// The join parameters of a classic member; nil for other members.
    public var classic: ClassicTerms?

    init(id: ByteSlice) { self.id = id }
}

/// The join parameters of a classic member of a consumer-protocol group.
public struct ClassicTerms: Sendable, Equatable {
    /// The session timeout in milliseconds.
    public var sessionTimeout: Int32

    /// The supported protocols, most preferred first.
    public var protocols: [ByteSlice]
}

/// The sentinel values of a heartbeat's member epoch.
public enum ConsumerEpoch {
    public static let joining: Int32 = 0
    public static let leaving: Int32 = -1

    /// A static member leaves temporarily.
    public static let awayForNow: Int32 = -2
}

/// An update of a `ConsumerGroupRecord`, in which each changed member is complete.
public struct ConsumerGroupChange: Sendable, Equatable {
    /// Whether `changed` replaces all members.
    public var isWhole = false
    public var epoch: Int32
    public var assignmentEpoch: Int32

    /// The new topics, or nil if unchanged, which keeps most entries small.
    public var topics: [CatalogTopic]?
    public var changed: [ConsumerMember]
    public var removed: [ByteSlice]
}
