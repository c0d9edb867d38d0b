internal import MartletModel

/// The leader's in-memory state of a classic group member.
struct ClassicMember: Sendable, Equatable {
    var id: ByteSlice
    let instance: ByteSlice?
    var clientID: ByteSlice
    var clientHost: ByteSlice
    var sessionTimeout: Int32
    var rebalanceTimeout: Int32
    var protocols: [JoinProtocol]
    var assignment: ByteSlice = .empty

    /// The member's position in join order, unique within the group.
    let number: UInt64

    var waiting = Waiting.nothing

    /// Whether the member has yet to send SyncGroup in this generation.
    var owesSync = false

    /// The time at which the member is removed, if `isWatched`.
    var sessionDeadline: GroupTime

    enum Waiting: Sendable, Equatable {
        case nothing

        /// A JoinGroup request is pending; a new member's wait is limited.
        case join(CoordinatorWaiter, isNew: Bool)

        /// A SyncGroup request is pending.
        case sync(CoordinatorWaiter)
    }

    var isJoining: Bool {
        switch waiting {
        case .join: true
        case .nothing, .sync: false
        }
    }

    /// Whether the session can expire; a pending request suspends expiry, except for new members.
    var isWatched: Bool {
        switch waiting {
        case .nothing, .join(_, isNew: true): true
        case .sync, .join(_, isNew: false): false
        }
    }

    func metadata(for name: ByteSlice?) -> ByteSlice {
        protocols.first { $0.name == name }?.metadata ?? .empty
    }

    /// The size of the largest protocol metadata, since only one protocol is stored.
    var byteCount: Int { protocols.byteCount }

    func supports(_ name: ByteSlice) -> Bool { protocols.contains { $0.name == name } }

    mutating func extendSession(from now: GroupTime) {
        sessionDeadline = now + Int64(sessionTimeout)
    }

    mutating func adopt(_ request: JoinRequest, _ protocols: [JoinProtocol]) {
        self.protocols = protocols
        clientID = request.clientID.compacted
        clientHost = request.clientHost.compacted
        sessionTimeout = request.sessionTimeout
        rebalanceTimeout = request.rebalanceTimeoutInUse
    }
}

extension ClassicMember {
    init(
        _ id: ByteSlice,
        _ request: JoinRequest,
        number: UInt64,
        waiter: CoordinatorWaiter,
        now: GroupTime
    ) {
        self.init(
            id: id.compacted,
            instance: request.instance?.compacted,
            clientID: request.clientID.compacted,
            clientHost: request.clientHost.compacted,
            sessionTimeout: request.sessionTimeout,
            rebalanceTimeout: request.rebalanceTimeoutInUse,
            protocols: request.protocolsToKeep,
            number: number,
            waiting: .join(waiter, isNew: true),
            sessionDeadline: now + CoordinatorLimits.newMemberJoinTimeout
        )
    }

    /// Restores a stored member with a full session timeout.
    init(_ record: GroupMemberRecord, of group: GroupRecord, number: UInt64, now: GroupTime) {
        self.init(
            id: record.id,
            instance: record.instance,
            clientID: record.clientID,
            clientHost: record.clientHost,
            sessionTimeout: record.sessionTimeout,
            rebalanceTimeout: record.rebalanceTimeout,
            protocols: group.protocolName.map {
                [JoinProtocol(name: $0, metadata: record.subscription)]
            } ?? [],
            assignment: record.assignment,
            number: number,
            sessionDeadline: now + Int64(record.sessionTimeout)
        )
    }

    func record(for protocolName: ByteSlice?) -> GroupMemberRecord {
        GroupMemberRecord(
            id: id,
            instance: instance,
            clientID: clientID,
            clientHost: clientHost,
            sessionTimeout: sessionTimeout,
            rebalanceTimeout: rebalanceTimeout,
            subscription: metadata(for: protocolName),
            assignment: assignment
        )
    }
}

extension JoinRequest {
    var rebalanceTimeoutInUse: Int32 {
        rebalanceTimeout < 0
            ? sessionTimeout : min(rebalanceTimeout, CoordinatorLimits.rebalanceTimeoutMax)
    }

    /// A copy of the protocols that does not retain the request's buffer.
    var protocolsToKeep: [JoinProtocol] {
        protocols.map { JoinProtocol(name: $0.name.compacted, metadata: $0.metadata.compacted) }
    }

    /// Whether every field fits in a group record.
    var isWithinLimits: Bool {
        let names = [group, member, newMember, instance ?? .empty, clientID, clientHost]
        return (names + protocols.map(\.name)).allSatisfy {
            $0.count <= CoordinatorLimits.nameBytesMax
        }
            && protocolType.count <= CoordinatorLimits.shortNameBytesMax
            && protocols.count <= CoordinatorLimits.protocolsMax
            && protocols.reduce(0) { $0 + $1.metadata.count } <= CoordinatorLimits.memberBytesMax
    }
}

extension [JoinProtocol] {
    /// The size of the largest protocol metadata, since only one protocol is stored.
    var byteCount: Int { lazy.map(\.metadata.count).max() ?? 0 }
}
