/// A consumer group's committed position in one partition.
public struct GroupOffset: Sendable, Hashable {
    /// The offset of the next record to read: one past the last record that was processed.
    public var offset: Int64

    /// The leader epoch of the last record that was processed, if it is known.
    public var leaderEpoch: Int32?

    /// Text that is stored with the offset, up to 4,096 bytes.
    public var metadata: String

    /// Creates a position.
    ///
    /// - Parameters:
    ///   - offset: The offset of the next record to read.
    ///   - leaderEpoch: The leader epoch of the last record that was processed.
    ///   - metadata: Text to store with the offset.
    public init(offset: Int64, leaderEpoch: Int32? = nil, metadata: String = "") {
        self.offset = offset
        self.leaderEpoch = leaderEpoch
        self.metadata = metadata
    }
}

/// Identifies a group member, so that the broker can reject offsets from one that was replaced.
public struct GroupMetadata: Sendable, Hashable {
    /// The group's name.
    public var groupID: String

    /// The generation in which the member read the records; -1 for a group without members.
    public var generationID: Int32

    /// The member's ID; empty for a group without members.
    public var memberID: String

    /// The instance ID of a static member.
    public var instanceID: String?

    /// Creates the metadata of a member, or with only `groupID` that of a group without members.
    ///
    /// - Parameters:
    ///   - groupID: The group's name.
    ///   - generationID: The generation in which the member read the records.
    ///   - memberID: The member's ID.
    ///   - instanceID: The instance ID of a static member.
    public init(
        groupID: String,
        generationID: Int32 = -1,
        memberID: String = "",
        instanceID: String? = nil
    ) {
        self.groupID = groupID
        self.generationID = generationID
        self.memberID = memberID
        self.instanceID = instanceID
    }
}
