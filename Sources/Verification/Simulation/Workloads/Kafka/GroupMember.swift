internal import MartletCheckers
internal import MartletKafkaWire
internal import MartletModel

/// A member of the run's one group: joins, is given partitions, and commits how far it has come.
struct GroupMember: StreamsClient {
    private enum State {
        case outside

        /// The leader of a generation has everybody's IDs, the others none.
        case joined(Int32, members: [ByteSlice])
        case member(Int32)
    }

    static let group: ByteSlice = "group"

    /// More than the topic has, for everybody to have some.
    static let seats: Int32 = 6

    private let number: Int
    private let instance: ByteSlice?
    private var state = State.outside
    private var member = ByteSlice.empty

    private var partitions: [Int32] = []
    private var request: UInt64?
    private var requestedAt: UInt64 = 0

    /// The offset that is being committed.
    private var commit: (number: UInt64, generation: Int32, latest: Int32)?
    private var committedInCalm = false

    init(number: Int, isStatic: Bool) {
        self.number = number
        instance = isStatic ? ByteSlice("instance \(number)") : nil
    }

    mutating func wake(_ world: inout StreamsWorld) throws(Violation) {
        if !world.isCalm, world.random.happens(permille: 8) { die() }
        guard request == nil else { return }
        requestedAt = world.now
        switch state {
        case .outside: join(&world)
        case .joined(let generation, let members): sync(generation, members, &world)
        case .member(let generation):
            switch world.random.below(10) {
            case 0...2:
                let beat = HeartbeatRequest(
                    groupID: Self.group,
                    generationID: generation,
                    memberID: member,
                    groupInstanceID: instance
                )
                request = world.ask(beat, group: Self.group)
            case 3...5: fetch(&world)
            case 6 where !world.isCalm && world.random.happens(permille: 150):
                let leave = LeaveGroupRequest(
                    groupID: Self.group,
                    members: [.init(memberID: member)]
                )
                _ = world.ask(leave, group: Self.group)
                die()
            default: commit(generation, &world)
            }
        }
    }

    private mutating func die() {
        state = .outside
        member = .empty
        request = nil
    }

    private mutating func join(_ world: inout StreamsWorld) {
        let join = JoinGroupRequest(
            groupID: Self.group,
            sessionTimeoutMs: 1_500,
            rebalanceTimeoutMs: 1_500,
            memberID: member,
            groupInstanceID: instance,
            protocolType: "consumer",
            protocols: [.init(name: "range", metadata: .empty)]
        )
        request = world.ask(join, group: Self.group)
    }

    private mutating func sync(
        _ generation: Int32,
        _ members: [ByteSlice],
        _ world: inout StreamsWorld
    ) {
        let assignments = members.enumerated().map { place, member in
            let own = (0..<Self.seats).filter { Int($0) % members.count == place }
            return SyncGroupRequest.MemberAssignment(
                memberID: member,
                assignment: ByteSlice(own.map { UInt8($0) })
            )
        }
        let sync = SyncGroupRequest(
            groupID: Self.group,
            generationID: generation,
            memberID: member,
            groupInstanceID: instance,
            assignments: assignments
        )
        request = world.ask(sync, group: Self.group)
    }

    private mutating func commit(_ generation: Int32, _ world: inout StreamsWorld) {
        guard !partitions.isEmpty else { return }
        // Some were held up on their way, and come from the generation before.
        let generation = generation - (world.random.happens(permille: 100) ? 1 : 0)
        let partition = world.random.pick(partitions) % Int32(world.partitions.count)
        let number = world.newNumber()
        world.offsets.begin(number, of: partition, at: world.now)
        commit = (number, generation, world.group.lastGeneration)
        var demand = OffsetCommitRequest(
            number,
            partition: partition,
            group: Self.group,
            member: member,
            generation: generation
        )
        demand.groupInstanceID = instance
        request = world.ask(demand, group: Self.group)
    }

    private mutating func fetch(_ world: inout StreamsWorld) {
        let fetch = OffsetFetchRequest(group: Self.group, partitions: Array(0..<Self.seats))
        request = world.ask(fetch, group: Self.group)
    }

    func unfinished(in world: StreamsWorld) -> String? {
        committedInCalm ? nil : "member \(number) of the group has not committed an offset"
    }
}

// What it hears.
extension GroupMember {
    mutating func hear(
        _ answer: StreamsAnswer,
        to number: UInt64,
        _ world: inout StreamsWorld
    ) throws(Violation) {
        guard number == request else { return }
        request = nil
        guard case .coordinator(let response, let error) = answer else { return }
        switch response {
        case let response as JoinGroupResponse: hear(response)
        case let response as SyncGroupResponse: try hear(response, &world)
        case is HeartbeatResponse where error != .none:
            world.marks.append(.memberSentAway)
            follow(error)
        case is OffsetCommitResponse: try hearCommit(error, &world)
        case let response as OffsetFetchResponse:
            try world.found(response, base: 0, since: requestedAt)
        default: return
        }
    }

    private mutating func hear(_ answer: JoinGroupResponse) {
        if answer.errorCode == .memberIDRequired { return member = answer.memberID }
        guard answer.errorCode == .none else { return follow(answer.errorCode) }
        member = answer.memberID
        let members = answer.skipAssignment ? [] : answer.members.map(\.memberID)
        state = .joined(answer.generationID, members: members)
    }

    private mutating func hear(
        _ answer: SyncGroupResponse,
        _ world: inout StreamsWorld
    ) throws(Violation) {
        guard answer.errorCode == .none else { return follow(answer.errorCode) }
        guard case .joined(let generation, _) = state else { return }
        partitions = answer.assignment.array.map { Int32($0) }
        state = .member(generation)
        world.marks.append(.generationAssigned)
        try world.group.assigned(partitions, to: UInt64(number), in: generation)
    }

    private mutating func hearCommit(
        _ error: KafkaErrorCode,
        _ world: inout StreamsWorld
    ) throws(Violation) {
        guard let commit else { return }
        self.commit = nil
        if error != .none {
            if commit.generation < commit.latest { world.marks.append(.lateCommitRefused) }
            if error.isRetriable {
                world.offsets.leftOpen(commit.number, at: world.now)
            } else {
                world.offsets.end(commit.number, isTaken: false, at: world.now)
            }
            return follow(error)
        }
        world.marks.append(.offsetCommitted)
        world.offsets.end(commit.number, isTaken: true, at: world.now)
        if world.isCalm { committedInCalm = true }
        try world.group.checkCommit(of: commit.generation, after: commit.latest)
    }

    /// What clients do about errors.
    private mutating func follow(_ error: KafkaErrorCode) {
        guard !error.isRetriable else { return }
        state = .outside
        if error == .unknownMemberID || error == .fencedInstanceID { member = .empty }
    }
}
