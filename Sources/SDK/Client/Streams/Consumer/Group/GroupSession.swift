internal import Logging
internal import MartletClientCore
internal import MartletKafkaWire
internal import MartletModel
internal import MartletResilience

/// Keeps a member's session alive while its application makes progress (KIP-62).
struct GroupSession: Sendable {
    private let coordinator: GroupCoordinator
    private let context: ConsumerContext

    init(_ coordinator: GroupCoordinator, _ context: ConsumerContext) {
        self.coordinator = coordinator
        self.context = context
    }

    /// Sends heartbeats until the task is cancelled or the member is fenced.
    func sendHeartbeats() async throws {
        var retries = RetrySchedule("heartbeat", context)
        while true {
            do {
                try await coordinator.withTurn { try await heartbeat() }
            } catch {
                if (error as? KafkaClientError)?.requiresJoin != true {
                    try context.requireTransient(error)
                    try await retries.pause(after: error)
                    continue
                }
            }
            retries.reset()
            try await context.clock.sleep(for: context.configuration.heartbeatInterval)
        }
    }

    private func heartbeat() async throws {
        let membership = context.state.read { $0.membership }
        guard let generation = membership.generation else { return }
        let request = HeartbeatRequest(
            groupID: ByteSlice(coordinator.groupID),
            generationID: generation,
            memberID: ByteSlice(membership.memberID),
            groupInstanceID: context.configuration.instanceID.map { ByteSlice($0) }
        )
        let start = context.clock.now
        let response: HeartbeatResponse = try await coordinator.call(request)
        if response.errorCode == .none || response.errorCode == .rebalanceInProgress {
            context.state.update { $0.membership.lastContact = start }
        }
        try response.errorCode.check(about: "group '\(coordinator.groupID)'")
    }

    /// Gives up the partitions when the session expires or the application stalls.
    ///
    /// It samples the application's progress, so that returning a record reads no clock.
    func watch() async throws {
        let configuration = context.configuration
        var activity: [Int] = []
        var lastProgress = context.clock.now
        while true {
            try await context.clock.sleep(for: configuration.heartbeatInterval)
            let now = context.clock.now
            let (current, isWaiting, membership) = context.state.update { state in
                state.expireSession(at: now, timeout: configuration.sessionTimeout)
                return (state.activity, state.isWaiting, state.membership)
            }
            if isWaiting || current != activity { (activity, lastProgress) = (current, now) }
            if membership.isJoining {
                await coordinator.disconnectIfMoved()
            } else if membership.generation != nil,
                now - lastProgress >= configuration.maxProcessingInterval
            {
                await resign(unlessActiveSince: activity)
            }
        }
    }

    private func resign(unlessActiveSince activity: [Int]) async {
        if context.configuration.commitInterval != nil {
            // If this fails, the next owner repeats more records.
            try? await coordinator.withTurn {
                try await GroupOffsets(coordinator, context).commitOnce { $0.processedOffsets() }
            }
        }
        try? await coordinator.withTurn {
            let isStalled = context.state.update { state in
                guard state.activity == activity, !state.isWaiting else { return false }
                state.losePartitions()
                state.membership.isStalled = true
                return true
            }
            guard isStalled else { return }
            context.logger.warning(
                "consumer leaves its group: no record was requested within maxProcessingInterval"
            )
            try await sendLeave()
        }
    }

    /// Leaves the group, so that the others need not wait for the session timeout.
    func leave() async {
        // The first attempt may only reveal that the coordinator has moved.
        for _ in 0..<2 {
            guard (try? await coordinator.withTurn { try await sendLeave() }) == nil else { return }
        }
    }

    private func sendLeave() async throws {
        let memberID = context.state.read { $0.membership.memberID }
        guard !memberID.isEmpty, context.configuration.instanceID == nil else { return }
        let response: LeaveGroupResponse = try await coordinator.call(
            LeaveGroupRequest(
                groupID: ByteSlice(coordinator.groupID),
                memberID: ByteSlice(memberID)
            )
        )
        try response.errorCode.check(about: "group '\(coordinator.groupID)'")
        context.state.update { $0.membership.memberID = "" }
    }
}

extension ConsumerState {
    /// Gives up the partitions if the coordinator may have expelled the member by now.
    ///
    /// A session does not expire while the coordinator holds a JoinGroup or SyncGroup request.
    mutating func expireSession(at now: Duration, timeout: Duration) {
        guard membership.generation != nil, !membership.isJoining,
            now - membership.lastContact >= timeout
        else { return }
        losePartitions()
    }
}
