public import MartletModel

/// The replicated membership of a share group (KIP-932); its progress is stored in the partitions.
///
/// Every member is assigned all partitions of the topics that it subscribes to, so the assignment follows from
/// this record and is not stored.
public struct ShareGroupRecord: Sendable, Equatable {
    /// Increases whenever a member or a topic changes; members with an older epoch are sent their assignment.
    public internal(set) var epoch: Int32 = 0

    /// The coordinator's command count at the last change; it increases even if the group is created again.
    public internal(set) var stamp: UInt64 = 0

    /// The topics in which the group may have progress, by name; one without partitions awaits start offsets.
    var topicsByName: [ByteSlice: CatalogTopic] = [:]
    var membersByID: [ByteSlice: ShareMember] = [:]

    public var isEmpty: Bool { membersByID.isEmpty }

    /// Sorted by ID.
    public var members: [ShareMember] { membersByID.keys.sorted().compactMap { membersByID[$0] } }

    /// Sorted by name.
    public var topics: [CatalogTopic] { topicsByName.keys.sorted().compactMap { topicsByName[$0] } }

    public func member(_ id: ByteSlice) -> ShareMember? { membersByID[id] }

    public func topic(_ name: ByteSlice) -> CatalogTopic? { topicsByName[name] }

    /// The topics whose partitions are assigned to a member.
    public func assignment(of member: ShareMember) -> [CatalogTopic] {
        member.subscription.compactMap { topicsByName[$0] }.filter { $0.partitionCount > 0 }
    }

    /// The group's state, by Kafka's name.
    public var phase: ConsumerGroupPhase { isEmpty ? .empty : .stable }
}

public struct ShareMember: Sendable, Equatable {
    public var id: ByteSlice
    public var rack: ByteSlice?
    public var clientID: ByteSlice
    public var clientHost: ByteSlice

    /// The names of its topics, sorted.
    public var subscription: [ByteSlice]

    var byteCount: Int {
        id.count + (rack?.count ?? 0) + clientID.count + clientHost.count + subscription.byteCount
    }
}
