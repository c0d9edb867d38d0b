internal import MartletCheckers
internal import MartletKafkaWire
internal import MartletModel

/// A member of the classic protocol in the group of `ConsumerMember`, whose arrival migrates it (KIP-848).
///
/// It gives up its partitions before each join, and stops when the faults end.
struct ClassicConsumer: StreamsClient {
    private enum State {
        case outside

        /// The leader of a generation has everybody's IDs, the others none.
        case joined(Int32, members: [ByteSlice])
        case member(Int32)
    }

    private static let group = ConsumerMember.group
    private static let topic = ByteSlice(SimulatedTopic.name)

    private let instance: ByteSlice?
    private var state = State.outside
    private var member = ByteSlice.empty
    private var held: [Int32] = []

    /// The request in progress, and the join by which the checker knows this member.
    private var request: UInt64?
    private var join: (request: UInt64, time: UInt64) = (0, 0)

    init(number: Int) {
        instance = number == 1 ? ByteSlice("classic \(number)") : nil
    }

    mutating func wake(_ world: inout StreamsWorld) {
        guard request == nil, !world.isCalm else { return }
        switch state {
        case .outside: sendJoin(&world)
        case .joined(let generation, let members): sync(generation, members, &world)
        case .member where world.random.happens(permille: 30):
            world.holders.letGo(held, join.request)
            let leaving = LeaveGroupRequest.Member(memberID: member, groupInstanceID: instance)
            let leave = LeaveGroupRequest(groupID: Self.group, members: [leaving])
            request = world.ask(leave, group: Self.group)
            (state, member) = (.outside, .empty)
        case .member(let generation):
            let beat = HeartbeatRequest(
                groupID: Self.group,
                generationID: generation,
                memberID: member,
                groupInstanceID: instance
            )
            request = world.ask(beat, group: Self.group)
        }
    }

    private mutating func sendJoin(_ world: inout StreamsWorld) {
        world.holders.letGo(held, join.request)
        let subscription = ConsumerSubscription(topics: [Self.topic]).encoded(version: 1)
        let demand = JoinGroupRequest(
            groupID: Self.group,
            sessionTimeoutMs: SimulatedFronts.consumerSessionMilliseconds,
            rebalanceTimeoutMs: SimulatedFronts.consumerSessionMilliseconds,
            memberID: member,
            groupInstanceID: instance,
            protocolType: "consumer",
            protocols: [.init(name: "range", metadata: subscription)]
        )
        join = (world.ask(demand, group: Self.group), world.now)
        request = join.request
    }

    private mutating func sync(
        _ generation: Int32,
        _ members: [ByteSlice],
        _ world: inout StreamsWorld
    ) {
        let assignments = members.enumerated().map { place, member in
            let own = world.partitions.indices.filter { $0 % members.count == place }.map {
                Int32($0)
            }
            let assignment = ConsumerAssignment(assignedPartitions: [
                .init(name: Self.topic, partitions: own)
            ])
            return SyncGroupRequest.MemberAssignment(
                memberID: member,
                assignment: assignment.encoded(version: 0)
            )
        }
        let demand = SyncGroupRequest(
            groupID: Self.group,
            generationID: generation,
            memberID: member,
            groupInstanceID: instance,
            assignments: assignments
        )
        request = world.ask(demand, group: Self.group)
    }

    mutating func hear(
        _ answer: StreamsAnswer,
        to number: UInt64,
        _ world: inout StreamsWorld
    ) throws(Violation) {
        request = nil
        guard case .coordinator(let response, let error) = answer, !error.isRetriable else {
            return
        }
        switch (response, state) {
        case (let response as JoinGroupResponse, _) where error == .memberIDRequired:
            member = response.memberID
        case _ where error != .none:
            state = .outside
            if error == .unknownMemberID || error == .fencedInstanceID { member = .empty }
        case (let response as JoinGroupResponse, _):
            member = response.memberID
            let members = response.skipAssignment ? [] : response.members.map(\.memberID)
            state = .joined(response.generationID, members: members)
        case (let response as SyncGroupResponse, .joined(let generation, _)):
            state = .member(generation)
            let assignment = try? ConsumerAssignment(decoding: response.assignment)
            held = assignment?.assignedPartitions.flatMap(\.partitions) ?? []
            let end = join.time + ConsumerMember.session
            try world.holders.holds(held, join.request, at: world.now, until: end)
        default: return
        }
    }

    func unfinished(in world: StreamsWorld) -> String? { nil }
}
