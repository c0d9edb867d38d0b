internal import MartletCheckers
internal import MartletKafkaWire
internal import MartletModel
internal import MartletStreams

/// A member of a group of the consumer protocol (KIP-848): one request after the other says what it
/// holds and hears what it may, and it commits how far it has come.
struct ConsumerMember: StreamsClient {
    static let group: ByteSlice = "consumers"

    /// Offsets of this group are judged apart from all others.
    private static let offsets: Int32 = 2_000

    /// Of a session, how much passes for certain on clocks that run half as fast again; in nanoseconds.
    static let session =
        UInt64(SimulatedFronts.consumerSessionMilliseconds) * 1_000_000 * 6 / 10

    /// When members that migrate a classic group arrive, in nanoseconds.
    private static let migrationTime: UInt64 = 3_000_000_000

    /// A subscription that matches only the main topic.
    private static let pattern = #"(?i)rec(ord|ipe)s{1,2}|[x-z]+\d*"#

    private let number: Int

    /// Whether it joins a group of `ClassicConsumer`s; it then also uses a pattern or another assignor.
    private let isMigrating: Bool

    /// A new one for each life.
    private var member: UInt64 = 0
    private var epoch = ConsumerEpoch.joining
    private var held: [Int32] = []
    private var topicID = KafkaUUID.zero

    /// What it holds has changed since it last said so.
    private var hasNews = true
    private var beat: (request: UInt64, time: UInt64)?

    /// The commit or fetch under way.
    private var question: (request: UInt64, time: UInt64, commit: UInt64?)?
    private var committedInCalm = false

    /// Until then no answer reaches it, and it is heard all the while.
    private var deafUntil: UInt64 = 0

    init(number: Int, isMigrating: Bool) {
        self.number = number
        self.isMigrating = isMigrating
    }

    mutating func wake(_ world: inout StreamsWorld) throws(Violation) {
        guard !isMigrating || world.now >= Self.migrationTime else { return }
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
            fetch(partition, &world)
        } else {
            commit(partition, &world)
        }
    }

    /// Nobody hears of it, or the group does.
    private mutating func die(_ world: inout StreamsWorld) {
        guard member != 0 else { return }
        letGo(held, &world)
        if epoch > 0, world.random.happens(permille: 500) {
            epoch = ConsumerEpoch.leaving
            _ = world.ask(request(isJoining: false), group: Self.group)
        }
        self = ConsumerMember(number: number, isMigrating: isMigrating)
    }

    private mutating func letGo(_ partitions: [Int32], _ world: inout StreamsWorld) {
        world.holders.letGo(partitions, member)
        held.removeAll(where: partitions.contains)
    }

    private mutating func sendBeat(_ world: inout StreamsWorld) {
        let request = world.ask(
            request(isJoining: epoch == ConsumerEpoch.joining),
            group: Self.group
        )
        beat = (request, world.now)
        hasNews = false
    }

    private var memberID: ByteSlice { ByteSlice("consumer \(member)") }

    private func request(isJoining: Bool) -> ConsumerGroupHeartbeatRequest {
        let owned = ConsumerGroupHeartbeatRequest.TopicPartitions(
            topicID: topicID,
            partitions: held
        )
        let usesPattern = isMigrating && number == 1
        return ConsumerGroupHeartbeatRequest(
            groupID: Self.group,
            memberID: memberID,
            memberEpoch: epoch,
            rebalanceTimeoutMs: isJoining ? 1_000_000 : -1,
            subscribedTopicNames: isJoining && !usesPattern
                ? [ByteSlice(SimulatedTopic.name)] : nil,
            subscribedTopicRegex: isJoining && usesPattern ? Self.pattern : nil,
            serverAssignor: isJoining && isMigrating && number == 2 ? "range" : nil,
            topicPartitions: isJoining || hasNews && held.isEmpty ? [] : hasNews ? [owned] : nil
        )
    }

    private mutating func commit(_ partition: Int32, _ world: inout StreamsWorld) {
        let number = world.newNumber()
        world.offsets.begin(number, of: Self.offsets + partition, at: world.now)
        let demand = OffsetCommitRequest(
            number,
            partition: partition,
            group: Self.group,
            member: memberID,
            generation: epoch
        )
        question = (world.ask(demand, group: Self.group), world.now, number)
    }

    private mutating func fetch(_ partition: Int32, _ world: inout StreamsWorld) {
        let demand = OffsetFetchRequest(group: Self.group, partitions: [partition])
        question = (world.ask(demand, group: Self.group), world.now, nil)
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
            guard case .coordinator(let answer as ConsumerGroupHeartbeatResponse, _) = answer,
                world.now >= deafUntil
            else { return hasNews = true }
            return try hear(answer, sentAt: beat.time, &world)
        }
        guard let question, question.request == number else { return }
        self.question = nil
        guard world.now >= deafUntil else { return }
        guard case .coordinator(let response, let error) = answer else { return }
        if let commit = question.commit {
            hearCommit(commit, error, &world)
        } else if let response = response as? OffsetFetchResponse {
            try world.found(response, base: Self.offsets, since: question.time)
        }
    }

    private mutating func hear(
        _ answer: ConsumerGroupHeartbeatResponse,
        sentAt time: UInt64,
        _ world: inout StreamsWorld
    ) throws(Violation) {
        if answer.errorCode != .none {
            hasNews = true
            guard !answer.errorCode.isRetriable else { return }
            letGo(held, &world)
            return epoch = ConsumerEpoch.joining
        }
        let assignment = answer.assignment?.topicPartitions.flatMap(\.partitions)
        topicID = answer.assignment?.topicPartitions.first?.topicID ?? topicID
        // The answer whose loss matters most: it goes on with what it is to let go.
        if let assignment, !held.allSatisfy(assignment.contains), !world.isCalm,
            world.random.happens(permille: 250)
        {
            deafUntil = world.now + Self.session / 2
            return hasNews = true
        }
        epoch = answer.memberEpoch
        if let assignment {
            let revoked = held.filter { !assignment.contains($0) }
            if !revoked.isEmpty { world.marks.append(.partitionRevoked) }
            letGo(revoked, &world)
            held = assignment
            hasNews = true
        }
        try world.holders.holds(
            held,
            member,
            at: world.now,
            until: time + Self.session
        )
    }

    private mutating func hearCommit(
        _ commit: UInt64,
        _ error: KafkaErrorCode,
        _ world: inout StreamsWorld
    ) {
        guard error != .none else {
            world.offsets.end(commit, isTaken: true, at: world.now)
            if world.isCalm { committedInCalm = true }
            return
        }
        if error.isRetriable {
            world.offsets.leftOpen(commit, at: world.now)
        } else {
            world.offsets.end(commit, isTaken: false, at: world.now)
        }
    }
}
