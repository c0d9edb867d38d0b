internal import Bytes
internal import Checkers
internal import Coordinators
internal import Model
internal import Streams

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
            case 0...2: request = ask(.heartbeat(identity(generation)), &world)
            case 3...5: fetch(&world)
            case 6 where !world.isCalm && world.random.happens(permille: 150):
                _ = ask(.leave(group: Self.group, [LeavingMember(member: member)]), &world)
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

    private func ask(_ request: GroupRequest, _ world: inout StreamsWorld) -> UInt64 {
        world.ask(.coordinate(Self.group, request))
    }

    private func identity(_ generation: Int32) -> MemberIdentity {
        MemberIdentity(
            group: Self.group,
            member: member,
            instance: instance,
            generation: GroupGeneration(generation)
        )
    }

    private mutating func join(_ world: inout StreamsWorld) {
        let range = JoinProtocol(name: "range", metadata: .empty)
        let join = JoinRequest(
            group: Self.group,
            member: member,
            newMember: ByteSlice("member \(number), \(world.newNumber())"),
            instance: instance,
            clientID: "simulated",
            clientHost: "simulated",
            sessionTimeout: 1_500,
            rebalanceTimeout: 1_500,
            protocolType: "consumer",
            protocols: [range],
            catalog: TopicCatalog(version: 0, [])
        )
        request = ask(.join(join), &world)
    }

    private mutating func sync(
        _ generation: Int32,
        _ members: [ByteSlice],
        _ world: inout StreamsWorld
    ) {
        let assignments = members.enumerated().map { place, member in
            let own = (0..<Self.seats).filter { Int($0) % members.count == place }
            return MemberAssignment(member: member, assignment: ByteSlice(own.map { UInt8($0) }))
        }
        let sync = SyncRequest(identity: identity(generation), assignments: assignments)
        request = ask(.sync(sync), &world)
    }

    private mutating func commit(_ generation: Int32, _ world: inout StreamsWorld) {
        guard !partitions.isEmpty else { return }
        // Some were held up on their way, and come from the generation before.
        let generation = generation - (world.random.happens(permille: 100) ? 1 : 0)
        let partition = world.random.pick(partitions)
        let number = world.newNumber()
        world.offsets.begin(number, of: partition, at: world.now)
        commit = (number, generation, world.group.lastGeneration)
        let commit = OffsetCommit(
            place: SimulatedTopic.place(Int(partition)),
            offset: Offset(Int64(number)),
            metadata: ByteSlice("\(number)")
        )
        let demand = CommitOffsetsRequest(identity: identity(generation), commits: [commit])
        request = ask(.commitOffsets(demand), &world)
    }

    private mutating func fetch(_ world: inout StreamsWorld) {
        let places = (0..<Self.seats).map { SimulatedTopic.place(Int($0)) }
        let fetch = FetchOffsetsRequest(group: Self.group, places: places)
        request = ask(.fetchOffsets(fetch), &world)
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
        guard case .group(let answer) = answer else { return }
        switch answer {
        case .join(let answer): hear(answer, &world)
        case .sync(let answer): try hear(answer, &world)
        case .heartbeat(let error?):
            world.marks.append(.memberSentAway)
            follow(error)
        case .commitOffsets(let results): try hearCommit(results.first?.error, &world)
        case .fetchOffsets(nil, let offsets):
            for found in offsets where found.error == nil {
                try world.offsets.found(
                    UInt64(found.metadata.text),
                    in: found.place.partition,
                    from: requestedAt,
                    to: world.now
                )
            }
        default: return
        }
    }

    private mutating func hear(_ answer: JoinAnswer, _ world: inout StreamsWorld) {
        if let error = answer.error {
            if error == .memberIDRequired { return member = answer.member }
            return follow(error)
        }
        member = answer.member
        state = .joined(
            answer.generation.number,
            members: answer.skipsAssignment ? [] : answer.members.map(\.member)
        )
    }

    private mutating func hear(
        _ answer: SyncAnswer,
        _ world: inout StreamsWorld
    ) throws(Violation) {
        if let error = answer.error { return follow(error) }
        guard case .joined(let generation, _) = state else { return }
        partitions = answer.assignment.array.map { Int32($0) }
        state = .member(generation)
        world.marks.append(.generationAssigned)
        try world.group.assigned(partitions, to: UInt64(number), in: generation)
    }

    private mutating func hearCommit(
        _ error: CoordinatorError?,
        _ world: inout StreamsWorld
    ) throws(Violation) {
        guard let commit else { return }
        self.commit = nil
        if let error {
            if commit.generation < commit.latest { world.marks.append(.lateCommitRefused) }
            if error.isPassing {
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
    private mutating func follow(_ error: CoordinatorError) {
        guard !error.isPassing else { return }
        state = .outside
        if error == .unknownMemberID || error == .fencedInstanceID { member = .empty }
    }
}
