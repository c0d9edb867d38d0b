internal import MartletModel

/// The leader's in-memory state of a consumer-protocol group (KIP-848).
///
/// A change to the assignment's inputs bumps the group epoch and gives each member a target. A
/// member must acknowledge its revocations before it receives new partitions, and receives only
/// unowned ones, so no partition has two owners.
///
/// `record` includes uncommitted changes. Responses that reveal them are held until they are
/// applied.
struct ConsumerGroup: Sendable {
    let id: ByteSlice
    var record: ConsumerGroupRecord

    /// The owner of each partition, including partitions whose revocation is unacknowledged.
    var holders: [TopicPartition: ByteSlice] = [:]
    var instances: [ByteSlice: ByteSlice] = [:]
    var sessions: [ByteSlice: GroupTime] = [:]

    /// The deadline for acknowledging revocations, by member ID.
    var revocations: [ByteSlice: GroupTime] = [:]

    /// The topics in the replicated record once all proposals are applied.
    ///
    /// Nil forces the next change to include them, because an empty group may have been deleted.
    private(set) var loggedTopics: [CatalogTopic]?

    /// The catalog that `record.topics` was last compared with.
    var catalogVersion: UInt64?

    /// When this leader last computed the target assignment.
    var assignedAt: GroupTime?

    var patterns = GroupPatterns()

    /// The sequence number of the change in flight.
    ///
    /// Changes are deltas, so at most one is in flight: a lost change never has a successor in the
    /// log.
    var underWay: UInt64?

    /// The changes that have not been proposed yet.
    var gathered: GatheredSteps?

    /// Whether the log may differ from `record`, so that the next change must be a full record.
    var isDoubtful = false

    /// The responses that wait for a change to be applied, in sequence order.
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

        /// Returns the error response to send if the awaited change fails.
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
        let isSettled = record.members.byID.values.allSatisfy {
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

    /// Validates the member ID and epoch of an offset commit or fetch.
    func fault(in member: ByteSlice, _ epoch: Int32) -> CoordinatorError? {
        guard let known = record.member(member) else { return .unknownMemberID }
        guard known.epoch != epoch else { return nil }
        return known.classic == nil ? .staleMemberEpoch : .illegalGeneration
    }
}
