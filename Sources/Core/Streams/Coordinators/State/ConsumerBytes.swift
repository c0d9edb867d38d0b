internal import MartletModel

/// The first byte of a change; the numbers are on disk.
private enum ConsumerChangeKind: UInt8 {
    case step = 0

    /// A full record, which replaces all members.
    case whole = 1

    /// A delta that omits the unchanged topics.
    case stepWithoutTopics = 2

    init(_ change: ConsumerGroupChange) {
        self = change.isWhole ? .whole : change.topics == nil ? .stepWithoutTopics : .step
    }
}

// Encodes the persistent format used in commands and snapshots.
extension ByteWriter {
    mutating func consumers(_ change: ConsumerGroupChange) {
        let kind = ConsumerChangeKind(change)
        byte(kind.rawValue)
        integer(change.epoch)
        integer(change.assignmentEpoch)
        if kind != .stepWithoutTopics { list(change.topics ?? []) { $0.topic($1) } }
        list(change.removed) { $0.lengthPrefixed($1) }
        list(change.changed) { $0.consumer($1) }
    }

    private mutating func topic(_ topic: CatalogTopic) {
        lengthPrefixed(topic.name)
        lengthPrefixed(topic.id)
        integer(topic.partitionCount)
    }

    private mutating func consumer(_ member: ConsumerMember) {
        lengthPrefixed(member.id)
        optional(member.instance)
        optional(member.rack)
        lengthPrefixed(member.clientID)
        lengthPrefixed(member.clientHost)
        integer(member.rebalanceTimeout)
        list(member.subscription) { $0.lengthPrefixed($1) }
        optional(member.pattern)
        optional(member.assignor)
        integer(member.epoch)
        integer(member.formerEpoch)
        list(member.assigned) { $0.place($1) }
        list(member.revoked) { $0.place($1) }
        list(member.target) { $0.place($1) }
        byte(member.classic == nil ? 0 : 1)
        guard let classic = member.classic else { return }
        integer(classic.sessionTimeout)
        list(classic.protocols) { $0.lengthPrefixed($1) }
    }
}

extension ByteReader {
    mutating func consumers() throws(DecodeError) -> ConsumerGroupChange {
        let number = try byte()
        guard let kind = ConsumerChangeKind(rawValue: number) else {
            throw .malformed("unknown member change \(number)")
        }
        let change = ConsumerGroupChange(
            isWhole: kind == .whole,
            epoch: try integer(),
            assignmentEpoch: try integer(),
            topics: kind == .stepWithoutTopics
                ? nil : try list { (reader) throws(DecodeError) in try reader.topic() },
            changed: [],
            removed: try list { (reader) throws(DecodeError) in try reader.name() }
        )
        var whole = change
        whole.changed = try list { (reader) throws(DecodeError) in try reader.consumer() }
        guard change.epoch >= 0, change.assignmentEpoch >= 0 else {
            throw .malformed("negative epoch")
        }
        return whole
    }

    private mutating func topic() throws(DecodeError) -> CatalogTopic {
        CatalogTopic(name: try name(), id: try name(), partitionCount: try integer())
    }

    private mutating func consumer() throws(DecodeError) -> ConsumerMember {
        var member = ConsumerMember(id: try name())
        member.instance = try optionalName()
        member.rack = try optionalName()
        member.clientID = try name()
        member.clientHost = try name()
        member.rebalanceTimeout = try integer()
        member.subscription = try list { (reader) throws(DecodeError) in try reader.name() }
        member.pattern = try optionalName()
        member.assignor = try optionalName()
        member.epoch = try integer()
        member.formerEpoch = try integer()
        member.assigned = try places()
        member.revoked = try places()
        member.target = try places()
        guard try flag() else { return member }
        member.classic = ClassicTerms(
            sessionTimeout: try integer(),
            protocols: try list { (reader) throws(DecodeError) in try reader.name() }
        )
        return member
    }
}
