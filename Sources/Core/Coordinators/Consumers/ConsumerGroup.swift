internal import MartletBytes
internal import MartletModel

/// A group of the consumer protocol (KIP-848), as the leader's coordinator knows it.
///
/// Every heartbeat says what a member wants and holds, and hears what it may consume. When what
/// matters to an assignment changes, the group's epoch rises and each member gets a target. A member
/// then goes its own way there: it first lets go what it is not to have, says so, and only
/// then gets what is new to it and nobody holds any more. So no partition is ever with two members.
///
/// `record` is ahead of the log by what was proposed; who asks meanwhile is answered when the log has
/// caught up with what the answer tells.
struct ConsumerGroup: Sendable {
    let id: ByteSlice
    var record: ConsumerGroupRecord

    /// Who holds a partition, or has not said that it let it go.
    var holders: [TopicPartition: ByteSlice] = [:]
    var instances: [ByteSlice: ByteSlice] = [:]
    var sessions: [ByteSlice: GroupTime] = [:]

    /// Until when members must have let go what they are not to have.
    var revocations: [ByteSlice: GroupTime] = [:]

    /// The topics that the log has once it has what was proposed.
    ///
    /// Nil if the next change must say them, whatever they are: a group without members may be deleted.
    private(set) var loggedTopics: [CatalogTopic]?

    /// The catalog that `record.topics` was last compared with.
    var catalogVersion: UInt64?

    /// When this leader last computed the target assignment.
    var assignedAt: GroupTime?

    /// What the members' regular expressions stand for.
    var patterns = GroupPatterns()

    /// The change that is on its way to the log, by its number.
    ///
    /// Each builds on the one before, so there is never more than one: whatever is lost, the log has nothing
    /// that came after it.
    var underWay: UInt64?

    /// What has changed since; the next change.
    var gathered: GatheredSteps?

    /// What was proposed before this began is of unknown fate: the next change says everything, and
    /// nobody hears anything before the log has that.
    var isDoubtful = false

    /// Answers that tell of what the log does not have yet, and of the last such change.
    var held: [HeldAnswer] = []
    var wakeAt: GroupTime?
    var queuedAt: GroupTime?

    struct HeldAnswer: Sendable, Equatable {
        let change: UInt64
        let waiter: CoordinatorWaiter
        let answer: HeldBack
    }

    enum HeldBack: Sendable, Equatable {
        case heartbeat(ConsumerHeartbeatAnswer)

        /// To a member of the classic protocol.
        case classicHeartbeat(CoordinatorError?)
        case join(JoinAnswer)
        case sync(SyncAnswer)
        case leave([LeaveResult])

        var isRefusal: Bool {
            switch self {
            case .heartbeat(let answer): answer.error != nil
            case .classicHeartbeat(let error): error != nil
            case .join(let answer): answer.error != nil
            case .sync(let answer): answer.error != nil
            case .leave: false
            }
        }

        var answer: GroupAnswer {
            switch self {
            case .heartbeat(let answer): .consumerHeartbeat(answer)
            case .classicHeartbeat(let error): .heartbeat(error)
            case .join(let answer): .join(answer)
            case .sync(let answer): .sync(answer)
            case .leave(let results): .leave(nil, results)
            }
        }

        /// In its place, if what it tells will not come true.
        func refused(_ error: CoordinatorError) -> GroupAnswer {
            switch self {
            case .heartbeat(let answer):
                .consumerHeartbeat(ConsumerHeartbeatAnswer(error: error, member: answer.member))
            case .classicHeartbeat: .heartbeat(error)
            case .join(let answer): .join(JoinAnswer(member: answer.member, error: error))
            case .sync: .sync(SyncAnswer(error: error))
            case .leave: .leave(error, [])
            }
        }
    }

    init(id: ByteSlice, _ record: ConsumerGroupRecord, _ settings: GroupSettings, now: GroupTime) {
        self.id = id
        self.record = record
        noteLoggedTopics()
        for member in record.memberIDs.compactMap({ record.member($0) }) {
            for partition in member.assigned + member.revoked { holders[partition] = member.id }
            if let instance = member.instance { instances[instance] = member.id }
            extendSession(of: member.id, settings, now: now)
            if !member.revoked.isEmpty { limitRevocation(of: member, now: now) }
        }
    }

    mutating func noteLoggedTopics() {
        loggedTopics = record.members.isEmpty ? nil : record.topics
    }

    var isForgettable: Bool { record.members.isEmpty && underWay == nil && !isDoubtful }

    var phase: ConsumerGroupPhase {
        if record.members.isEmpty { return .empty }
        if record.epoch > record.assignmentEpoch { return .assigning }
        let isSettled = record.members.values.allSatisfy {
            $0.epoch == record.assignmentEpoch && $0.assigned == $0.target
        }
        return isSettled ? .stable : .reconciling
    }

    var ordered: [ConsumerMember] { record.memberIDs.compactMap { record.member($0) } }

    mutating func wake(at time: GroupTime) { wakeAt = min(wakeAt ?? time, time) }

    mutating func extendSession(of member: ByteSlice, _ settings: GroupSettings, now: GroupTime) {
        let timeout = record.member(member)?.classic?.sessionTimeout
        let deadline = now + Int64(timeout ?? settings.timing(of: id).sessionTimeout)
        sessions[member] = deadline
        wake(at: deadline)
    }

    mutating func limitRevocation(of member: ConsumerMember, now: GroupTime) {
        let deadline = now + Int64(max(member.rebalanceTimeout, 0))
        revocations[member.id] = deadline
        wake(at: deadline)
    }

    /// What is wrong with a commit or a fetch of offsets.
    func fault(in member: ByteSlice, _ epoch: Int32) -> CoordinatorError? {
        guard let known = record.member(member) else { return .unknownMemberID }
        guard known.epoch != epoch else { return nil }
        return known.classic == nil ? .staleMemberEpoch : .illegalGeneration
    }
}
