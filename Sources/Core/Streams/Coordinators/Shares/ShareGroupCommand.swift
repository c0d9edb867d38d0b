public import MartletModel

/// A change of a share group's record.
///
/// It is checked against the state in which it is applied, so any number may be in flight.
public struct ShareGroupCommand: Sendable, Equatable {
    /// The command's first byte; the raw values are persisted and must not change.
    public enum Kind: UInt8, Sendable {
        /// Applies the changes, and creates the group if necessary.
        case upsert = 1

        /// Applies the changes if the group exists; it adds no member.
        case update = 2

        /// Like `upsert`, unless the group has members.
        case upsertIfEmpty = 3

        /// Deletes the group if it has no members, and its stamp is still `stamp`.
        case delete = 4
    }

    public let kind: Kind
    public let group: ByteSlice
    var stamp: UInt64 = 0
    var members: [ShareMember] = []
    var removedMembers: [ByteSlice] = []
    public var topics: [CatalogTopic] = []

    /// The names of topics that are deleted, or in which the group has no progress any more.
    public var removedTopics: [ByteSlice] = []

    public init(_ kind: Kind, group: ByteSlice) {
        self.kind = kind
        self.group = group
    }

    public static func delete(_ group: ByteSlice, stamp: UInt64) -> ShareGroupCommand {
        var command = ShareGroupCommand(.delete, group: group)
        command.stamp = stamp
        return command
    }

    public var bytes: ByteSlice {
        var writer = ByteWriter(capacity: 64)
        writer.byte(kind.rawValue)
        writer.lengthPrefixed(group)
        writer.integer(stamp)
        writer.list(members) { $0.shareMember($1) }
        writer.list(removedMembers) { $0.lengthPrefixed($1) }
        writer.list(topics) { $0.shareTopic($1) }
        writer.list(removedTopics) { $0.lengthPrefixed($1) }
        return writer.slice
    }

    public init(decoding bytes: ByteSlice) throws(DecodeError) {
        var reader = ByteReader(bytes)
        let number = try reader.byte()
        guard let kind = Kind(rawValue: number) else {
            throw .malformed("unknown share group command \(number)")
        }
        self.kind = kind
        group = try reader.name()
        stamp = try reader.integer()
        members = try reader.list { (reader) throws(DecodeError) in try reader.shareMember() }
        removedMembers = try reader.shareNames()
        topics = try reader.list { (reader) throws(DecodeError) in try reader.shareTopic() }
        removedTopics = try reader.shareNames()
        guard reader.isAtEnd else { throw .malformed("trailing bytes after a share group command") }
    }
}

extension CoordinatorState {
    /// The IDs in ascending order, sorted on each access.
    public var shareGroupIDs: [ByteSlice] { shareGroups.keys.sorted() }

    public func shareGroup(_ id: ByteSlice) -> ShareGroupRecord? { shareGroups[id] }

    /// Whether a share group exists under the ID, or can be created there.
    public func admitsShareGroup(_ id: ByteSlice) -> Bool {
        shareGroups[id] != nil
            || groups[id] == nil && shareGroups.count < CoordinatorLimits.groupsMax
    }

    public mutating func apply(sharing command: ShareGroupCommand, at time: GroupTime) {
        self.time = max(self.time, time)
        applied += 1
        let existing = shareGroups[command.group]
        switch command.kind {
        case .upsert: guard admitsShareGroup(command.group) else { return }
        case .update: guard existing != nil else { return }
        case .upsertIfEmpty:
            guard admitsShareGroup(command.group), existing?.isEmpty ?? true else { return }
        case .delete:
            if let existing, existing.isEmpty, existing.stamp == command.stamp {
                shareGroups[command.group] = nil
            }
            return
        }
        var record = existing ?? ShareGroupRecord()
        record.apply(command)
        record.stamp = applied
        shareGroups[command.group.compacted] = record
    }
}

extension ShareGroupRecord {
    fileprivate mutating func apply(_ command: ShareGroupCommand) {
        epoch += epoch == .max ? 0 : 1
        for id in command.removedMembers { membersByID[id] = nil }
        for name in command.removedTopics { topicsByName[name] = nil }
        let mayGrow = command.kind == .upsert && membersByID.count < CoordinatorLimits.membersMax
        for member in command.members where mayGrow || membersByID[member.id] != nil {
            membersByID[member.id] = member
        }
        for topic in command.topics
        where topicsByName.count < CoordinatorLimits.subscribedTopicsMax
            || topicsByName[topic.name] != nil
        {
            topicsByName[topic.name] = topic
        }
    }
}

extension ByteWriter {
    /// Writes a group as the body of a snapshot chunk.
    mutating func shareGroup(_ id: ByteSlice, _ record: ShareGroupRecord) {
        lengthPrefixed(id)
        integer(record.epoch)
        integer(record.stamp)
        list(record.members) { $0.shareMember($1) }
        list(record.topics) { $0.shareTopic($1) }
    }

    fileprivate mutating func shareMember(_ member: ShareMember) {
        lengthPrefixed(member.id)
        optional(member.rack)
        lengthPrefixed(member.clientID)
        lengthPrefixed(member.clientHost)
        list(member.subscription) { $0.lengthPrefixed($1) }
    }

    fileprivate mutating func shareTopic(_ topic: CatalogTopic) {
        lengthPrefixed(topic.name)
        lengthPrefixed(topic.id)
        integer(topic.partitionCount)
    }
}

// Names are copied, because a record would otherwise keep whole log entries in memory.
extension ByteReader {
    mutating func shareGroup() throws(DecodeError) -> (id: ByteSlice, record: ShareGroupRecord) {
        let id = try name().compacted
        var record = ShareGroupRecord()
        record.epoch = try integer()
        record.stamp = try integer()
        let listed = try list { (reader) throws(DecodeError) in try reader.shareMember() }
        let topics = try list { (reader) throws(DecodeError) in try reader.shareTopic() }
        for member in listed { record.membersByID[member.id] = member }
        for topic in topics { record.topicsByName[topic.name] = topic }
        guard isAtEnd, record.epoch >= 0 else { throw .malformed("invalid share group") }
        return (id, record)
    }

    fileprivate mutating func shareNames() throws(DecodeError) -> [ByteSlice] {
        try list { (reader) throws(DecodeError) in try reader.name().compacted }
    }

    fileprivate mutating func shareMember() throws(DecodeError) -> ShareMember {
        ShareMember(
            id: try name().compacted,
            rack: try optionalName()?.compacted,
            clientID: try name().compacted,
            clientHost: try name().compacted,
            subscription: try shareNames()
        )
    }

    fileprivate mutating func shareTopic() throws(DecodeError) -> CatalogTopic {
        let topic = CatalogTopic(
            name: try name().compacted,
            id: try name().compacted,
            partitionCount: try integer()
        )
        guard topic.partitionCount >= 0 else { throw .malformed("negative partition count") }
        return topic
    }
}
