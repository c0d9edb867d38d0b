internal import MartletModel

/// The leader's in-memory state of a classic-protocol group.
///
/// ```
/// empty ──join──→ preparing ──all joined──→ completing ──leader's assignment stored──→ stable
///   ↑                 │ ↑                        │                                       │
///   └──nobody left────┘ └──── join, leave, death, a sync that does not come ─────────────┘
/// ```
///
/// Sessions and pending requests are not replicated. A new leader loads the last stored generation
/// and gives each member a full session timeout.
struct ClassicGroup: Sendable {
    let id: ByteSlice
    var phase = Phase.empty
    var generation = GroupGeneration.zero
    var protocolType: ByteSlice?
    var protocolName: ByteSlice?
    var leader: ByteSlice?
    var members: [ByteSlice: ClassicMember] = [:]

    /// The members' IDs by their instance IDs.
    var instances: [ByteSlice: ByteSlice] = [:]

    /// The expiry times of member IDs that were issued but have not joined yet (KIP-394).
    var expected: [ByteSlice: GroupTime] = [:]
    var lastNumber: UInt64 = 0
    var emptiness = Emptiness.known

    /// The time by which `passTime` must be called; an earlier call is harmless.
    var wakeAt: GroupTime?

    /// The time of this group's live entry in the deadline queue; other entries are stale.
    var queuedAt: GroupTime?

    enum Phase: Sendable, Equatable {
        case empty

        /// Members join, until all have or the deadline has passed.
        case preparing(Preparation)

        /// The group awaits its leader's assignment; members must sync by the deadline or be
        /// removed.
        case completing(syncDeadline: GroupTime, isStoring: Bool)

        /// The assignment is stored; the sync deadline carries over from `completing`.
        case stable(syncDeadline: GroupTime)

        /// A deletion is on its way to the log.
        case dead
    }

    struct Preparation: Sendable, Equatable {
        var deadline: GroupTime

        /// The extra wait for more members, set only if the group was empty (KIP-134).
        var initial: InitialDelay?
    }

    struct InitialDelay: Sendable, Equatable {
        /// The maximum further extension, in milliseconds; never negative.
        var remaining: Int64
        var hasNewMember: Bool
    }

    /// The progress of storing that the last member has left.
    enum Emptiness: Sendable, Equatable {
        case known
        case proposed

        /// The proposal failed and is retried at `retryAt`.
        case refused(retryAt: GroupTime)
    }

    init(id: ByteSlice) { self.id = id }

    /// Restores a group from its replicated record.
    init(id: ByteSlice, _ record: GroupRecord, now: GroupTime) {
        self.id = id
        generation = record.generation
        protocolType = record.protocolType
        guard !record.members.isEmpty else { return }
        protocolName = record.protocolName
        leader = record.leader
        phase = .stable(syncDeadline: now)
        for member in record.members {
            add(ClassicMember(member, of: record, number: lastNumber + 1, now: now))
        }
    }

    /// The members in join order.
    var ordered: [ClassicMember] { members.values.sorted { $0.number < $1.number } }

    /// Whether the group can be unloaded without losing state.
    var isForgettable: Bool {
        phase == .empty && members.isEmpty && expected.isEmpty && emptiness == .known
    }

    /// The longest of the members' rebalance timeouts, in milliseconds.
    var rebalanceTimeout: Int64 {
        let slowest = members.values.max {
            ($0.rebalanceTimeout, $0.number) < ($1.rebalanceTimeout, $1.number)
        }
        return Int64(slowest?.rebalanceTimeout ?? 0)
    }

    var description: GroupPhase {
        switch phase {
        case .empty: .empty
        case .preparing: .preparingRebalance
        case .completing: .completingRebalance
        case .stable: .stable
        case .dead: .dead
        }
    }

    mutating func wake(at time: GroupTime) { wakeAt = min(wakeAt ?? time, time) }

    mutating func add(_ member: ClassicMember) {
        precondition(member.number > lastNumber, "members must be added in join order")
        lastNumber = max(lastNumber, member.number)
        expected[member.id] = nil
        members[member.id] = member
        if let instance = member.instance { instances[instance] = member.id }
        if leader == nil { leader = member.id }
        if member.isWatched { wake(at: member.sessionDeadline) }
    }

    mutating func extendSession(of member: ByteSlice, now: GroupTime) {
        members[member]?.extendSession(from: now)
        if let deadline = members[member]?.sessionDeadline { wake(at: deadline) }
    }

    /// Validates a request's member ID, instance ID and generation.
    func fault(in identity: MemberIdentity) -> CoordinatorError? {
        if phase == .dead { return .coordinatorNotAvailable }
        if let fault = fault(in: identity.member, identity.instance) { return fault }
        return identity.generation == generation ? nil : .illegalGeneration
    }

    /// Checks that the member exists and owns the instance ID.
    func fault(in member: ByteSlice, _ instance: ByteSlice?) -> CoordinatorError? {
        if let instance {
            guard let holder = instances[instance] else { return .unknownMemberID }
            guard holder == member else { return .fencedInstanceID }
        }
        return members[member] == nil ? .unknownMemberID : nil
    }

    /// The replicated part of the group's state.
    var record: GroupRecord {
        GroupRecord(
            protocolType: protocolType ?? .empty,
            generation: generation,
            protocolName: protocolName,
            leader: leader,
            members: ordered.map { $0.record(for: protocolName) }
        )
    }
}
