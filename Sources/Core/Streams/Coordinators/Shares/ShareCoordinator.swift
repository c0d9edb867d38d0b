public import MartletModel

/// A heartbeat of a share group's member.
public struct ShareHeartbeat: Sendable, Equatable {
    public let group: ByteSlice
    public let member: ByteSlice

    /// The last group epoch that the member received, or `ConsumerEpoch.joining` or `.leaving`.
    public let epoch: Int32

    /// Nil means no change.
    public var subscription: [ByteSlice]?
    public var rack: ByteSlice?
    public var clientID = ByteSlice.empty
    public var clientHost = ByteSlice.empty

    /// Whether the group skips old records, so that a topic it subscribes to needs start offsets first.
    public var needsStartOffsets = false

    public init(group: ByteSlice, member: ByteSlice, epoch: Int32) {
        self.group = group
        self.member = member
        self.epoch = epoch
    }
}

/// The response to a `ShareHeartbeat`.
public struct ShareHeartbeatAnswer: Sendable, Equatable {
    public let epoch: Int32

    /// The topics whose partitions the member consumes; nil if it knows them already.
    public let assignment: [CatalogTopic]?
}

/// The rules for membership in a share group; times are in milliseconds.
public struct ShareGroupTiming: Sendable, Equatable {
    /// `share.session.timeout.ms`.
    public var sessionTimeout: Int32 = 45_000

    /// `share.heartbeat.interval.ms`.
    public var heartbeatInterval: Int32 = 5_000

    /// `group.share.max.size`; lowering it removes no member.
    public var membersMax = CoordinatorLimits.membersMax

    public init() {}
}

/// Tracks the sessions of share group members during one term of a coordinator's leadership.
///
/// It decides which command a heartbeat needs. Responses are computed from the applied state alone, so none
/// reveals what the log does not have.
public struct ShareCoordinator: Sendable {
    /// The session deadlines, by group and member.
    private var sessions: [ByteSlice: [ByteSlice: GroupTime]] = [:]

    public init() {}

    /// Extends the member's session, and returns the command to apply before the response, if there is one.
    public mutating func receive(
        _ heartbeat: ShareHeartbeat,
        state: CoordinatorState,
        catalog: TopicCatalog,
        timing: ShareGroupTiming,
        now: GroupTime
    ) throws(CoordinatorError) -> ShareGroupCommand? {
        guard heartbeat.isValid else { throw .invalidRequest }
        guard state.admitsShareGroup(heartbeat.group) else {
            throw state.group(heartbeat.group) == nil ? .policyViolation : .groupIDNotFound
        }
        let record = state.shareGroup(heartbeat.group) ?? ShareGroupRecord()
        let known = record.member(heartbeat.member)
        let isJoining = heartbeat.epoch == ConsumerEpoch.joining
        guard isJoining || known != nil else { throw .unknownMemberID }
        guard heartbeat.epoch <= record.epoch else { throw .fencedMemberEpoch }
        var command = ShareGroupCommand(isJoining ? .upsert : .update, group: heartbeat.group)
        guard heartbeat.epoch != ConsumerEpoch.leaving else {
            command.removedMembers = [heartbeat.member]
            return command
        }
        let member = heartbeat.applied(to: isJoining ? nil : known)
        if member != known {
            guard known != nil || record.members.count < timing.membersMax else {
                throw .groupMaxSizeReached
            }
            try Self.checkRoom(for: member, in: record)
            command.members = [member]
        }
        try Self.follow(catalog, for: member, in: record, heartbeat.needsStartOffsets, &command)
        sessions[heartbeat.group.compacted, default: [:]][heartbeat.member.compacted] =
            now + Int64(timing.sessionTimeout)
        let isUnchanged =
            command.members.isEmpty && command.topics.isEmpty && command.removedTopics.isEmpty
        return isUnchanged ? nil : command
    }

    /// The response to a heartbeat whose command, if it had one, has been applied.
    public static func answer(
        to heartbeat: ShareHeartbeat,
        state: CoordinatorState
    ) throws(CoordinatorError) -> ShareHeartbeatAnswer {
        guard heartbeat.epoch != ConsumerEpoch.leaving else {
            return ShareHeartbeatAnswer(epoch: heartbeat.epoch, assignment: nil)
        }
        guard let record = state.shareGroup(heartbeat.group),
            let member = record.member(heartbeat.member)
        else { throw .unknownMemberID }
        let isKnown = heartbeat.epoch == record.epoch && heartbeat.subscription == nil
        return ShareHeartbeatAnswer(
            epoch: record.epoch,
            assignment: isKnown ? nil : record.assignment(of: member)
        )
    }

    /// Returns the commands that remove members whose sessions have expired.
    ///
    /// A member that this leader has not heard from yet gets a full session. One whose removal is lost is
    /// returned again by the next call.
    public mutating func expireSessions(
        state: CoordinatorState,
        timing: (ByteSlice) -> ShareGroupTiming,
        now: GroupTime
    ) -> [ShareGroupCommand] {
        var commands: [ShareGroupCommand] = []
        var current: [ByteSlice: [ByteSlice: GroupTime]] = [:]
        for id in state.shareGroupIDs {
            var command = ShareGroupCommand(.update, group: id)
            for member in state.shareGroup(id)?.members ?? [] {
                let deadline = sessions[id]?[member.id] ?? now + Int64(timing(id).sessionTimeout)
                current[id, default: [:]][member.id] = deadline
                if deadline <= now { command.removedMembers.append(member.id) }
            }
            if !command.removedMembers.isEmpty { commands.append(command) }
        }
        sessions = current
        return commands
    }

    /// The whole group must fit a snapshot chunk.
    private static func checkRoom(
        for member: ShareMember,
        in record: ShareGroupRecord
    ) throws(CoordinatorError) {
        let others = record.members.filter { $0.id != member.id }
        guard others.count < CoordinatorLimits.membersMax,
            others.reduce(member.byteCount, { $0 + $1.byteCount })
                <= CoordinatorLimits.groupBytesMax
        else { throw .groupMaxSizeReached }
    }

    /// Adds the member's topics that were created, deleted or expanded since the record last saw them.
    ///
    /// Start offsets apply only to a topic that exists when the group subscribes. It is added without
    /// partitions, which the caller adds once it has set their offsets.
    private static func follow(
        _ catalog: TopicCatalog,
        for member: ShareMember,
        in record: ShareGroupRecord,
        _ needsStartOffsets: Bool,
        _ command: inout ShareGroupCommand
    ) throws(CoordinatorError) {
        var count = record.topicsByName.count
        for name in member.subscription {
            let (current, stored) = (catalog.topic(name), record.topic(name))
            let isStarting = stored?.partitionCount == 0 && stored?.id == current?.id
            guard current != stored, !isStarting else { continue }
            if var current {
                if needsStartOffsets, stored == nil,
                    !record.members.contains(where: { $0.subscription.contains(name) })
                {
                    current.partitionCount = 0
                }
                command.topics.append(current)
            } else {
                command.removedTopics.append(name)
            }
            if stored == nil { count += 1 }
        }
        guard count <= CoordinatorLimits.subscribedTopicsMax else { throw .groupMaxSizeReached }
    }
}

extension ShareHeartbeat {
    fileprivate var isValid: Bool {
        let topics = subscription ?? []
        let names = [group, member, clientID, clientHost, rack ?? .empty] + topics
        guard !group.isEmpty, !member.isEmpty, epoch >= ConsumerEpoch.leaving,
            names.allSatisfy({ $0.count <= CoordinatorLimits.nameBytesMax }),
            topics.count <= CoordinatorLimits.subscribedTopicsMax,
            topics.byteCount <= CoordinatorLimits.memberBytesMax
        else { return false }
        return epoch != ConsumerEpoch.joining || !topics.isEmpty
    }

    fileprivate func applied(to known: ShareMember?) -> ShareMember {
        var result =
            known
            ?? ShareMember(id: member, clientID: clientID, clientHost: clientHost, subscription: [])
        if let rack { result.rack = rack }
        if let subscription { result.subscription = Set(subscription).sorted() }
        return result
    }
}

extension GroupRequest {
    /// The response to a consumer group's request that names a share group; nil for any other request.
    func rejection(ifShareGroupIn state: CoordinatorState) -> GroupAnswer? {
        guard !state.shareGroups.isEmpty else { return nil }
        if case .join(let join) = self, state.shareGroups[join.group] != nil {
            return .join(JoinAnswer(member: join.member, error: .inconsistentGroupProtocol))
        }
        if case .consumerHeartbeat(let beat) = self, state.shareGroups[beat.group] != nil {
            return .consumerHeartbeat(
                ConsumerHeartbeatAnswer(error: .groupIDNotFound, member: beat.member)
            )
        }
        if case .commitOffsets(let commit) = self, state.shareGroups[commit.identity.group] != nil {
            return .commitOffsets(commit.commits.map(\.groupNotFound))
        }
        if case .commitInTransaction(let commit) = self,
            state.shareGroups[commit.identity.group] != nil
        {
            return .commitOffsets(commit.offsets.commits.map(\.groupNotFound))
        }
        return nil
    }
}

extension OffsetCommit {
    fileprivate var groupNotFound: PartitionResult {
        PartitionResult(place: place, error: .groupIDNotFound)
    }
}
