public import MartletModel

/// The replicated state of a classic group, as of its last stored generation.
public struct GroupRecord: Sendable, Equatable {
    /// `consumer` for consumers, `connect` for Kafka Connect.
    public var protocolType: ByteSlice
    public var generation: GroupGeneration

    /// The assignor that all members share; nil in a group without members.
    public var protocolName: ByteSlice?
    public var leader: ByteSlice?

    /// The members in join order.
    public var members: [GroupMemberRecord]

    public init(
        protocolType: ByteSlice,
        generation: GroupGeneration,
        protocolName: ByteSlice? = nil,
        leader: ByteSlice? = nil,
        members: [GroupMemberRecord] = []
    ) {
        self.protocolType = protocolType
        self.generation = generation
        self.protocolName = protocolName
        self.leader = leader
        self.members = members
    }
}

/// A member of a group of the classic protocol.
public struct GroupMemberRecord: Sendable, Equatable {
    public var id: ByteSlice

    /// The `group.instance.id` of a static member (KIP-345).
    public var instance: ByteSlice?
    public var clientID: ByteSlice
    public var clientHost: ByteSlice

    /// The session timeout in milliseconds.
    public var sessionTimeout: Int32

    /// The rebalance timeout in milliseconds.
    public var rebalanceTimeout: Int32

    /// The member's opaque metadata for the selected protocol.
    public var subscription: ByteSlice

    /// The opaque assignment from the group leader.
    public var assignment: ByteSlice

    public init(
        id: ByteSlice,
        instance: ByteSlice? = nil,
        clientID: ByteSlice,
        clientHost: ByteSlice,
        sessionTimeout: Int32,
        rebalanceTimeout: Int32,
        subscription: ByteSlice,
        assignment: ByteSlice
    ) {
        self.id = id
        self.instance = instance
        self.clientID = clientID
        self.clientHost = clientHost
        self.sessionTimeout = sessionTimeout
        self.rebalanceTimeout = rebalanceTimeout
        self.subscription = subscription
        self.assignment = assignment
    }
}
