internal import MartletClientCore
internal import MartletKafkaWire
internal import MartletModel
internal import Synchronization

/// The connection to a group's coordinator, which follows it from broker to broker.
///
/// Requests take turns, and each reads the member's generation during its turn. A rejected
/// generation therefore means that the member was expelled, never that a rebalance overtook it.
final class GroupCoordinator: Sendable {
    let groupID: String
    private let context: ConsumerContext
    private let connection: DedicatedConnection
    private let turns = AsyncLock()
    private let node = Mutex<Int32?>(nil)

    init(groupID: String, _ context: ConsumerContext) {
        self.groupID = groupID
        self.context = context
        connection = DedicatedConnection(context.core)
    }

    /// Runs `body`, which may `call`, while no other request is in flight.
    func withTurn<Value>(_ body: () async throws -> Value) async throws -> Value {
        try await turns.withLock {
            do {
                return try await body()
            } catch {
                if let failure = error as? KafkaClientError { note(failure) }
                throw error
            }
        }
    }

    func call<Request: KafkaMessage, Response: KafkaMessage>(
        _ request: Request,
        heldFor duration: Duration = .zero
    ) async throws -> Response {
        let target: Int32
        if let known = node.withLock({ $0 }) {
            target = known
        } else {
            target = try await context.core.locateCoordinator(of: groupID)
            node.withLock { $0 = target }
        }
        return try await connection.call(request, at: target, heldFor: duration)
    }

    private func note(_ failure: KafkaClientError) {
        if [.unknownMemberID, .illegalGeneration, .fencedInstanceID].contains(failure.code) {
            context.state.update { state in
                guard context.configuration.isGroupMember else { return }
                if failure.code == .unknownMemberID { state.membership.memberID = "" }
                state.losePartitions()
            }
        } else if failure.code == .rebalanceInProgress {
            context.state.update { $0.membership.needsJoin = true }
        } else if failure.isRetriable, failure.code != .unstableOffsetCommit {
            node.withLock { $0 = nil }
        }
    }

    /// Fails the request in flight if another broker has become the coordinator.
    ///
    /// A frozen broker would otherwise hold a JoinGroup request for the whole rebalance timeout.
    func disconnectIfMoved() async {
        guard let current = node.withLock({ $0 }),
            let found = try? await context.core.locateCoordinator(of: groupID),
            found != current, node.withLock({ $0 }) == current
        else { return }
        await connection.close()
    }

    func close() async { await connection.close() }
}

extension KafkaClientError {
    /// Whether the coordinator requires the member to join again.
    var requiresJoin: Bool {
        [.rebalanceInProgress, .unknownMemberID, .illegalGeneration].contains(code)
    }
}
