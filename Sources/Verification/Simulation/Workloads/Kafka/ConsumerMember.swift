internal import Bytes
internal import Checkers
internal import Coordinators
internal import Model

/// A member of a group of the consumer protocol (KIP-848): one request after the other says what it
/// holds and hears what it may, and it commits how far it has come.
struct ConsumerMember: StreamsClient {
    static let group: ByteSlice = "consumers"

    /// Offsets of this group are judged apart from all others.
    private static let offsets: Int32 = 2_000

    /// Of a session, how much passes for certain on clocks that run half as fast again; in nanoseconds.
    private static let session = UInt64(StreamsBroker.consumerSession) * 1_000_000 * 6 / 10

    private let number: Int

    /// A new one for each life.
    private var member: UInt64 = 0
    private var epoch = ConsumerEpoch.joining
    private var held: [TopicPartition] = []

    /// What it holds has changed since it last said so.
    private var hasNews = true
    private var beat: (request: UInt64, time: UInt64)?

    /// The commit or fetch under way.
    private var question: (request: UInt64, time: UInt64, commit: UInt64?)?
    private var committedInCalm = false

    /// Until then no answer reaches it, and it is heard all the while.
    private var deafUntil: UInt64 = 0

    init(number: Int) { self.number = number }

    mutating func wake(_ world: inout StreamsWorld) throws(Violation) {
        if !world.isCalm, world.random.happens(permille: 8) { die(&world) }
        if !world.isCalm, world.random.happens(permille: 8) {
            deafUntil = world.now + world.random.heavyTailed(200_000_000)
        }
        if world.isCalm { deafUntil = 0 }
        if member == 0 { member = world.newNumber() }
        if beat == nil { sendBeat(&world) }
        guard question == nil, let partition = held.randomElement(using: &world.random) else {
            return
        }
        if world.random.happens(permille: 500) {
            fetch(partition.partition, &world)
        } else {
            commit(partition.partition, &world)
        }
    }

    /// Nobody hears of it, or the group does.
    private mutating func die(_ world: inout StreamsWorld) {
        guard member != 0 else { return }
        letGo(held, &world)
        if epoch > 0, world.random.happens(permille: 500) {
            epoch = ConsumerEpoch.leaving
            _ = ask(request(isJoining: false), &world)
        }
        self = ConsumerMember(number: number)
    }

    private mutating func letGo(_ partitions: [TopicPartition], _ world: inout StreamsWorld) {
        world.holders.letGo(partitions.map(\.partition), member)
        held.removeAll(where: partitions.contains)
    }

    private func ask(_ request: GroupRequest, _ world: inout StreamsWorld) -> UInt64 {
        world.ask(.coordinate(Self.group, request))
    }

    private mutating func sendBeat(_ world: inout StreamsWorld) {
        let request = ask(request(isJoining: epoch == ConsumerEpoch.joining), &world)
        beat = (request, world.now)
        hasNews = false
    }

    /// Whoever serves it says which topics there are.
    private func request(isJoining: Bool) -> GroupRequest {
        .consumerHeartbeat(
            ConsumerHeartbeatRequest(
                group: Self.group,
                member: ByteSlice("consumer \(member)"),
                epoch: epoch,
                rebalanceTimeout: isJoining ? 1_000_000 : -1,
                subscription: isJoining ? [ByteSlice(SimulatedTopic.name)] : nil,
                owned: isJoining ? [] : hasNews ? held : nil,
                catalog: TopicCatalog(version: 0, [])
            )
        )
    }

    private func identity() -> MemberIdentity {
        MemberIdentity(
            group: Self.group,
            member: ByteSlice("consumer \(member)"),
            generation: GroupGeneration(epoch)
        )
    }

    private mutating func commit(_ partition: Int32, _ world: inout StreamsWorld) {
        let number = world.newNumber()
        world.offsets.begin(number, of: Self.offsets + partition, at: world.now)
        let commit = OffsetCommit(
            place: SimulatedTopic.place(Int(partition)),
            offset: Offset(Int64(number)),
            metadata: ByteSlice("\(number)")
        )
        let demand = CommitOffsetsRequest(identity: identity(), commits: [commit])
        question = (ask(.commitOffsets(demand), &world), world.now, number)
    }

    private mutating func fetch(_ partition: Int32, _ world: inout StreamsWorld) {
        let places = [SimulatedTopic.place(Int(partition))]
        let demand = FetchOffsetsRequest(group: Self.group, places: places)
        question = (ask(.fetchOffsets(demand), &world), world.now, nil)
    }

    func unfinished(in world: StreamsWorld) -> String? {
        guard !committedInCalm else { return nil }
        // With more members than partitions some have nothing to do.
        let isIdle =
            held.isEmpty && epoch > 0
            && world.partitions.indices.allSatisfy {
                world.holders.isHeld(Int32($0), at: world.now)
            }
        return isIdle ? nil : "consumer \(number) has not committed an offset"
    }
}

// What it hears.
extension ConsumerMember {
    mutating func hear(
        _ answer: StreamsAnswer,
        to number: UInt64,
        _ world: inout StreamsWorld
    ) throws(Violation) {
        if let beat, beat.request == number {
            self.beat = nil
            // What was said may not have been heard.
            guard case .group(.consumerHeartbeat(let answer)) = answer, world.now >= deafUntil
            else { return hasNews = true }
            return try hear(answer, sentAt: beat.time, &world)
        }
        guard let question, question.request == number else { return }
        self.question = nil
        guard world.now >= deafUntil else { return }
        switch answer {
        case .group(.commitOffsets(let results)):
            guard let commit = question.commit else { return }
            hearCommit(commit, results.first?.error, &world)
        case .group(.fetchOffsets(nil, let offsets)):
            for found in offsets where found.error == nil {
                try world.offsets.found(
                    UInt64(found.metadata.text),
                    in: Self.offsets + found.place.partition,
                    from: question.time,
                    to: world.now
                )
            }
        default: return
        }
    }

    private mutating func hear(
        _ answer: ConsumerHeartbeatAnswer,
        sentAt time: UInt64,
        _ world: inout StreamsWorld
    ) throws(Violation) {
        if let error = answer.error {
            hasNews = true
            guard !error.isPassing else { return }
            letGo(held, &world)
            return epoch = ConsumerEpoch.joining
        }
        // The answer whose loss matters most: it goes on with what it is to let go.
        if let assignment = answer.assignment, !held.allSatisfy(assignment.contains), !world.isCalm,
            world.random.happens(permille: 250)
        {
            deafUntil = world.now + Self.session / 2
            return hasNews = true
        }
        epoch = answer.epoch
        if let assignment = answer.assignment {
            let revoked = held.filter { !assignment.contains($0) }
            if !revoked.isEmpty { world.marks.append(.partitionRevoked) }
            letGo(revoked, &world)
            held = assignment
            hasNews = true
        }
        try world.holders.holds(
            held.map(\.partition),
            member,
            at: world.now,
            until: time + Self.session
        )
    }

    private mutating func hearCommit(
        _ commit: UInt64,
        _ error: CoordinatorError?,
        _ world: inout StreamsWorld
    ) {
        guard let error else {
            world.offsets.end(commit, isTaken: true, at: world.now)
            if world.isCalm { committedInCalm = true }
            return
        }
        if error.isPassing {
            world.offsets.leftOpen(commit, at: world.now)
        } else {
            world.offsets.end(commit, isTaken: false, at: world.now)
        }
    }
}
