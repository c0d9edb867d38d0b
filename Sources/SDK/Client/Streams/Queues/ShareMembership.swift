internal import MartletClientCore
internal import MartletKafkaWire
internal import MartletModel
internal import MartletResilience

/// Keeps a share consumer in its group, and applies the partitions that the coordinator assigns.
struct ShareMembership: Sendable {
    /// A coordinator may assign partitions only some time after the join.
    private static let unassignedInterval = Duration.milliseconds(250)
    private static let intervalMin = Duration.milliseconds(50)

    /// Long enough for a coordinator's election.
    private static let leaveTimeout = Duration.seconds(3)

    private let context: ShareContext

    init(_ context: ShareContext) { self.context = context }

    static func makeMemberID() -> String {
        KafkaUUID(high: .random(in: 1...UInt64.max), low: .random(in: 1...UInt64.max)).description
    }

    func sendHeartbeats() async throws {
        let limit = context.configuration.unavailabilityTimeout
        var outage = RetrySchedule("share_heartbeat", limit: limit, context)
        var coordinator: Int32?
        var epoch: Int32 = 0
        var unassignedBeats = 0
        while true {
            let response: ShareGroupHeartbeatResponse
            do {
                let node = if let coordinator { coordinator } else { try await locateCoordinator() }
                coordinator = node
                response = try await heartbeat(epoch: epoch, at: node)
            } catch {
                let expulsions: [KafkaErrorCode?] = [
                    .unknownMemberID, .fencedMemberEpoch, .groupIDNotFound,
                ]
                // Locks belong to the sessions, and outlast a rejoin.
                if epoch > 0, expulsions.contains((error as? KafkaClientError)?.code) {
                    epoch = 0
                } else {
                    try context.requireTransient(error)
                    coordinator = nil
                    try await outage.pause(after: error)
                }
                continue
            }
            outage.reset()
            epoch = response.memberEpoch
            var interval = max(.milliseconds(response.heartbeatIntervalMs), Self.intervalMin)
            unassignedBeats = apply(response.assignment) ? 0 : unassignedBeats + 1
            if unassignedBeats > 0 {
                interval = min(interval, Self.unassignedInterval * unassignedBeats)
            }
            try await context.clock.sleep(for: interval)
        }
    }

    /// Retries briefly; a member that does not leave is removed after the session timeout.
    func leave() async {
        var outage = RetrySchedule("share_leave", limit: Self.leaveTimeout, context)
        while true {
            do {
                _ = try await heartbeat(epoch: -1, at: locateCoordinator())
                return
            } catch {
                guard (try? context.requireTransient(error)) != nil,
                    (try? await outage.pause(after: error)) != nil
                else { return }
            }
        }
    }

    /// Returns whether the member has any partition.
    private func apply(_ assignment: ShareGroupHeartbeatResponse.Assignment?) -> Bool {
        let partitions = assignment?.topicPartitions.flatMap { topic in
            topic.partitions.map { SharePartition(topicID: topic.topicID, index: $0) }
        }
        return context.state.update { state in
            if let partitions { state.assign(Set(partitions)) }
            return !state.assignment.isEmpty
        }
    }

    private func locateCoordinator() async throws -> Int32 {
        try await context.client.core.locateCoordinator(of: context.configuration.group)
    }

    /// Always names the topics, so that the response has the assignment even if an earlier one was lost.
    private func heartbeat(epoch: Int32, at node: Int32) async throws -> ShareGroupHeartbeatResponse
    {
        let configuration = context.configuration
        let request = ShareGroupHeartbeatRequest(
            groupID: ByteSlice(configuration.group),
            memberID: ByteSlice(context.memberID),
            memberEpoch: epoch,
            subscribedTopicNames: epoch < 0
                ? nil : configuration.topics.sorted().map { ByteSlice($0) }
        )
        let response: ShareGroupHeartbeatResponse = try await context.client.core.call(
            request,
            at: node
        )
        let subject = "share group '\(configuration.group)'"
        try response.errorCode.check(response.errorMessage, about: subject)
        return response
    }
}
