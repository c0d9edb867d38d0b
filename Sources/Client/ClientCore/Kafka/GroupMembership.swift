internal import MartletBytes
internal import MartletKafkaWire
internal import NIOCore

/// A place in a consumer group, by the classic protocol: the group's leader says who reads what.
///
/// It lives by heartbeats, which are sent as its owner calls; so a consumer that does not come back
/// loses its place, and its partitions go to others.
final class GroupMembership {
    /// How long the group waits for a heartbeat before a member is taken for dead.
    private static let sessionMilliseconds: Int32 = 45_000

    /// How long members may take to come back when the group is shared out anew.
    private static let rebalanceMilliseconds: Int32 = 60_000

    private static let heartbeat = TimeAmount.seconds(3)

    private let client: KafkaClient
    private let group: ByteSlice
    private let topic: String
    private var memberID = ByteSlice.empty
    private var generation: Int32 = -1
    private var connection: BrokerConnection?
    private var nextHeartbeat = NIODeadline.now()

    init(_ client: KafkaClient, group: String, topic: String) {
        self.client = client
        self.group = ByteSlice(group)
        self.topic = topic
    }

    var name: String { group.text }

    /// Enters the group, or comes back as it is shared out anew; the partitions that are to be read.
    func join() async throws(KafkaClientError) -> [Int32] {
        let end = NIODeadline.now() + .milliseconds(Int64(Self.rebalanceMilliseconds))
        while true {
            do throws(KafkaClientError) {
                return try await joinOnce()
            } catch {
                guard mayJoinAgain(after: error), NIODeadline.now() < end,
                    await Pause.beforeNextTry()
                else { throw error }
            }
        }
    }

    private func mayJoinAgain(after error: KafkaClientError) -> Bool {
        switch error {
        case .refused(.memberIDRequired, _), .refused(.rebalanceInProgress, _): return true
        case .refused(.unknownMemberID, _), .refused(.illegalGeneration, _):
            memberID = .empty
            return true
        default:
            // A lost connection is kept, so that its replacement is tested.
            if error != .connectionLost { connection = nil }
            return error.isRetriable
        }
    }

    private func joinOnce() async throws(KafkaClientError) -> [Int32] {
        let subscription = ConsumerSubscription(topics: [ByteSlice(topic)])
        let request = JoinGroupRequest(
            groupID: group,
            sessionTimeoutMs: Self.sessionMilliseconds,
            rebalanceTimeoutMs: Self.rebalanceMilliseconds,
            memberID: memberID,
            protocolType: "consumer",
            protocols: [
                JoinGroupRequest.GroupProtocol(
                    name: "range",
                    metadata: subscription.encoded(version: 0)
                )
            ]
        )
        let joined: JoinGroupResponse = try await coordinator().call(
            request,
            heldFor: Self.rebalanceMilliseconds
        )
        if !joined.memberID.isEmpty { memberID = joined.memberID }
        try joined.errorCode.check(about: "group '\(group)'")
        generation = joined.generationID
        let shares = joined.leader == memberID ? try await shareOut(joined.members) : []
        let synced: SyncGroupResponse = try await coordinator().call(
            SyncGroupRequest(
                groupID: group,
                generationID: generation,
                memberID: memberID,
                assignments: shares
            ),
            heldFor: Self.rebalanceMilliseconds
        )
        try synced.errorCode.check(about: "group '\(group)'")
        nextHeartbeat = .now() + Self.heartbeat
        return try partitions(in: synced.assignment)
    }

    private func partitions(in assignment: ByteSlice) throws(KafkaClientError) -> [Int32] {
        guard !assignment.isEmpty else { return [] }
        do throws(DecodeError) {
            return try ConsumerAssignment(decoding: assignment).assignedPartitions
                .filter { $0.name == ByteSlice(topic) }.flatMap(\.partitions).sorted()
        } catch {
            throw .invalidResponse("the assignment of group '\(group)': \(error)")
        }
    }

    /// The leader's task: other members may be of any client, and want other topics besides.
    private func shareOut(
        _ members: [JoinGroupResponse.Member]
    ) async throws(KafkaClientError) -> [SyncGroupRequest.MemberAssignment] {
        let wanting = members.map { member in
            RangeAssignment.Member(
                id: member.memberID,
                topics: (try? ConsumerSubscription(decoding: member.metadata))?.topics ?? []
            )
        }
        let names = Set(wanting.flatMap(\.topics)).sorted()
        var counts: [ByteSlice: Int] = [:]
        for topic in try await client.metadata(of: names.map(\.text)).topics {
            if let name = topic.name { counts[name] = topic.partitions.count }
        }
        return zip(wanting, RangeAssignment.of(wanting, counts)).map { member, share in
            let assignment = ConsumerAssignment(
                assignedPartitions: share.map {
                    ConsumerAssignment.TopicPartitions(name: $0.topic, partitions: $0.partitions)
                }
            )
            return SyncGroupRequest.MemberAssignment(
                memberID: member.id,
                assignment: assignment.encoded(version: 0)
            )
        }
    }

    private func coordinator() async throws(KafkaClientError) -> BrokerConnection {
        if let connection, connection.isOpen { return connection }
        let opened = try await client.reopen(connection, toNode: client.coordinator(of: group.text))
        connection = opened
        return opened
    }

    /// Sends a heartbeat if one is due; false if the member must join again.
    func isCurrent() async throws(KafkaClientError) -> Bool {
        guard NIODeadline.now() >= nextHeartbeat else { return true }
        do throws(KafkaClientError) {
            let request = HeartbeatRequest(
                groupID: group,
                generationID: generation,
                memberID: memberID
            )
            let response: HeartbeatResponse = try await coordinator().call(request)
            try response.errorCode.check(about: "group '\(group)'")
            nextHeartbeat = .now() + Self.heartbeat
            return true
        } catch {
            guard mayJoinAgain(after: error) else { throw error }
            return false
        }
    }

    /// Stores how far it has come; where the group was shared out anew meanwhile, others go on from
    /// what was stored before, and read some records again.
    func commit(_ positions: [Int32: Int64]) async throws(KafkaClientError) {
        let offsets = positions.sorted { $0.key < $1.key }.map {
            CommittedOffset(topic: topic, partition: $0.key, offset: $0.value)
        }
        do throws(KafkaClientError) {
            let request = OffsetCommitRequest(
                groupID: group,
                generationIDOrMemberEpoch: generation,
                memberID: memberID,
                topics: offsets.byTopic
            )
            let response: OffsetCommitResponse = try await coordinator().call(request)
            try response.check(group.text)
        } catch {
            guard mayJoinAgain(after: error) else { throw error }
            nextHeartbeat = .now()
        }
    }

    /// So that others need not wait until it is taken for dead.
    func leave() async {
        let request = LeaveGroupRequest(groupID: group, memberID: memberID)
        // Who cannot say so is taken for dead after a while, which comes to the same.
        let _: LeaveGroupResponse? = try? await connection?.call(request)
        await connection?.close()
        connection = nil
    }
}
