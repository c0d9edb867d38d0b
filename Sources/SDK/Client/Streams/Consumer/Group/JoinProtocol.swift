internal import MartletClientCore
internal import MartletKafkaWire
internal import MartletModel
internal import MartletResilience

/// One round of JoinGroup and SyncGroup, including the leader's assignment.
struct JoinProtocol: Sendable {
    /// Version 2 of the subscription has the owned partitions and their generation.
    private static let subscriptionVersion: Int16 = 2

    private let coordinator: GroupCoordinator
    private let context: ConsumerContext

    init(_ coordinator: GroupCoordinator, _ context: ConsumerContext) {
        self.coordinator = coordinator
        self.context = context
    }

    private var subject: String { "group '\(coordinator.groupID)'" }

    private var instanceID: ByteSlice? { context.configuration.instanceID.map { ByteSlice($0) } }

    /// Joins the group and returns the member's partitions; the caller has the coordinator's turn.
    func run() async throws -> Set<TopicPartition> {
        var joined = try await join()
        if joined.errorCode == .memberIDRequired { joined = try await join() }
        try joined.errorCode.check(about: subject)
        let now = context.clock.now
        context.state.update { state in
            state.membership.generation = joined.generationID
            state.membership.lastContact = now
            state.membership.partitionCounts = [:]
        }
        let request = SyncGroupRequest(
            groupID: ByteSlice(coordinator.groupID),
            generationID: joined.generationID,
            memberID: joined.memberID,
            groupInstanceID: instanceID,
            protocolType: "consumer",
            protocolName: joined.protocolName,
            assignments: joined.leader == joined.memberID ? try await lead(joined) : []
        )
        let synced: SyncGroupResponse = try await coordinator.call(
            request,
            heldFor: context.configuration.maxProcessingInterval
        )
        try synced.errorCode.check(about: subject)
        guard !synced.assignment.isEmpty else { return [] }
        guard let assignment = try? ConsumerAssignment(decoding: synced.assignment) else {
            throw KafkaClientError.invalidResponse("the assignment of \(subject) is malformed")
        }
        return Set(
            assignment.assignedPartitions.flatMap { Self.partitions($0.partitions, of: $0.name) }
        )
    }

    private func join() async throws -> JoinGroupResponse {
        let configuration = context.configuration
        let (membership, owned) = context.state.read { ($0.membership, $0.partitions.assigned) }
        let subscription = ConsumerSubscription(
            topics: configuration.topics.sorted().map { ByteSlice($0) },
            ownedPartitions: owned.sorted().topicEntries(\.topic) {
                .init(name: ByteSlice($0), partitions: $1.map(\.partition))
            },
            generationID: membership.generation ?? -1
        )
        let request = JoinGroupRequest(
            groupID: ByteSlice(coordinator.groupID),
            sessionTimeoutMs: Int32(clamping: configuration.sessionTimeout.wholeMilliseconds),
            rebalanceTimeoutMs: Int32(
                clamping: configuration.maxProcessingInterval.wholeMilliseconds
            ),
            memberID: ByteSlice(membership.memberID),
            groupInstanceID: instanceID,
            protocolType: "consumer",
            protocols: configuration.assignmentStrategies.map { strategy in
                JoinGroupRequest.GroupProtocol(
                    name: ByteSlice(strategy.rawValue),
                    metadata: Self.metadata(subscription, for: strategy)
                )
            }
        )
        let response: JoinGroupResponse = try await coordinator.call(
            request,
            heldFor: configuration.maxProcessingInterval
        )
        if response.errorCode == .none || response.errorCode == .memberIDRequired {
            context.state.update { $0.membership.memberID = response.memberID.text }
        }
        return response
    }

    private static func metadata(
        _ subscription: ConsumerSubscription,
        for strategy: AssignmentStrategy
    ) -> ByteSlice {
        var subscription = subscription
        if strategy == .cooperativeSticky {
            // Java leaders that predate version 2 read the generation from the user data.
            var writer = ByteWriter(capacity: 4)
            writer.integer(subscription.generationID.byteSwapped)
            subscription.userData = writer.slice
        } else {
            // A static member that returns with the same bytes causes no rebalance.
            subscription.generationID = -1
        }
        return subscription.encoded(version: subscriptionVersion)
    }

    /// Assigns partitions to all members, which may be other clients with other topics.
    private func lead(
        _ joined: JoinGroupResponse
    ) async throws -> [SyncGroupRequest.MemberAssignment] {
        guard let strategy = AssignmentStrategy(rawValue: joined.protocolName?.text ?? "") else {
            throw KafkaClientError.invalidResponse(
                "\(subject) chose a strategy that was not offered"
            )
        }
        let members = joined.members.map(Self.subscription)
        let names = Set(members.flatMap(\.topics)).sorted()
        var counts = Dictionary(uniqueKeysWithValues: names.map { ($0, 0) })
        for topic in try await context.core.metadata(of: names).topics {
            if let name = topic.name?.text { counts[name] = topic.partitions.count }
        }
        context.state.update { $0.membership.partitionCounts = counts }
        guard !joined.skipAssignment else { return [] }
        return strategy.assign(counts, to: members).map { member, partitions in
            let assignment = ConsumerAssignment(
                assignedPartitions: partitions.topicEntries(\.topic) {
                    .init(name: ByteSlice($0), partitions: $1.map(\.partition))
                }
            )
            return SyncGroupRequest.MemberAssignment(
                memberID: ByteSlice(member),
                assignment: assignment.encoded(version: 0)
            )
        }
    }

    /// A member whose subscription is malformed gets no partitions.
    private static func subscription(of member: JoinGroupResponse.Member) -> MemberSubscription {
        let decoded =
            (try? ConsumerSubscription(decoding: member.metadata)) ?? ConsumerSubscription()
        var generation = decoded.generationID
        if generation < 0, let data = decoded.userData, data.count >= 4 {
            // The sticky assignors of both Java and librdkafka end their user data with it.
            var reader = ByteReader(data[data.count - 4..<data.count])
            generation = (try? reader.integer(Int32.self).byteSwapped) ?? -1
        }
        return MemberSubscription(
            id: member.memberID.text,
            instanceID: member.groupInstanceID?.text,
            topics: Set(decoded.topics.map(\.text)),
            owned: Set(decoded.ownedPartitions.flatMap { partitions($0.partitions, of: $0.name) }),
            generation: generation
        )
    }

    private static func partitions(_ indices: [Int32], of topic: ByteSlice) -> [TopicPartition] {
        let name = topic.text
        return indices.map { TopicPartition(topic: name, partition: $0) }
    }
}
