internal import Bytes
internal import Controller
internal import Credentials
internal import Environment
internal import EtcdWire
internal import Groups
internal import KeyspaceModel
internal import Model

/// The Users service, which manages the logins of the Kafka port.
///
/// It runs on the home shard.
final class KafkaUsersHandler: CallHandler {
    private let calls: ActiveCalls
    private let context: ShardContext
    private let responses: ResponseWriter

    init(_ calls: ActiveCalls, _ responses: ResponseWriter) {
        self.calls = calls
        self.responses = responses
        context = calls.context
    }

    func receive(_ call: Call, _ message: ByteSlice) {
        switch call.method {
        case .setUser:
            if let request: SetUserRequest = calls.decode(call, message) { setUser(call, request) }
        case .deleteUser:
            guard let request: DeleteUserRequest = calls.decode(call, message) else { return }
            propose(call, .userDropped(request.name))
        case .listUsers: calls.requestRead(call, of: .control)
        default: preconditionFailure("\(call.method) is not a Users method")
        }
    }

    func complete(_ call: Call, _ result: CompletionResult) {
        switch result {
        case .readable:
            let users = context.shard.metadata?.users.users ?? []
            responses.reply(call, ListUsersResponse(users: users.map(UserSummary.init)))
        // After the barrier, a Kafka connection on any shard sees the change.
        case .metadataChanged(.user):
            KeyspaceSurvey.run([], context) { [calls] _ in calls.reply(call, SetUserResponse()) }
        case .metadataChanged(.userDropped):
            KeyspaceSurvey.run([], context) { [calls] _ in calls.reply(call, DeleteUserResponse()) }
        default: calls.fail(call, ifFailed: result)
        }
    }

    private func setUser(_ call: Call, _ request: SetUserRequest) {
        let credentials = request.credentials.compactMap(SCRAMCredential.init)
        guard !credentials.isEmpty, credentials.count == request.credentials.count else {
            return calls.fail(call, ErrorMapping.status(of: .credentialMalformed(request.name)))
        }
        let given = credentials.map(\.mechanism)
        let present = context.shard.metadata?.users[request.name]?.credentials.map(\.mechanism)
        let change = UserChange(
            name: request.name,
            credentials: credentials,
            // The old password must not stay valid under another mechanism.
            removed: (present ?? []).filter { !given.contains($0) },
            condition: request.isNew ? .userIsNew : .userExists,
            seed: context.random.bytes(32)
        )
        propose(call, .userChanged(change))
    }

    private func propose(_ call: Call, _ record: ClusterRecord) {
        context.shard.propose(record, for: call.waiter)
        context.requestTurn()
    }
}

extension UserSummary {
    fileprivate init(_ user: UserRecord) {
        self.init(
            name: user.name,
            credentials: user.credentials.map {
                UserCredential(
                    mechanism: UInt32($0.mechanism.rawValue),
                    iterations: UInt32($0.iterations)
                )
            }
        )
    }
}
