internal import MartletBytes
internal import MartletController
internal import MartletCredentials
internal import MartletEnvironment
internal import MartletEtcdWire
internal import MartletGroups
internal import MartletKeyspaceModel
internal import MartletModel

/// The Users service, which manages the cluster users of the caller's tenant.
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
            guard let request: DeleteUserRequest = calls.decode(call, message),
                let name = authorizeChange(of: request.name, call)
            else { return }
            propose(call, .userDropped(name))
        case .listUsers: calls.requestRead(call, of: .control)
        default: preconditionFailure("\(call.method) is not a Users method")
        }
    }

    func complete(_ call: Call, _ result: CompletionResult) {
        switch result {
        case .readable: list(call)
        // After the barrier, a Kafka connection on any shard sees the change.
        case .metadataChanged(.user):
            KeyspaceSurvey.run([], context) { [calls] _ in calls.reply(call, SetUserResponse()) }
        case .metadataChanged(.userDropped):
            KeyspaceSurvey.run([], context) { [calls] _ in calls.reply(call, DeleteUserResponse()) }
        default: calls.fail(call, ifFailed: result)
        }
    }

    private func list(_ call: Call) {
        let (authority, tenancy) = (calls.authority(of: call), context.access.tenancy)
        guard authority.allows(.describe, .cluster) else {
            return calls.fail(call, ErrorMapping.permissionDenied)
        }
        let users = context.access.users.users.compactMap { user in
            authority.visibleName(of: user.name, in: tenancy).map { UserSummary(user, named: $0) }
        }
        responses.reply(call, ListUsersResponse(users: users))
    }

    /// Returns the user's stored name, or fails the call and returns nil.
    private func authorizeChange(of name: String, _ call: Call) -> String? {
        let authority = calls.authority(of: call)
        calls.audit(call, changing: "user \(name)")
        guard authority.isTenantAdmin,
            let stored = authority.storedName(of: name, in: context.access.tenancy)
        else {
            calls.fail(call, ErrorMapping.permissionDenied)
            return nil
        }
        return stored
    }

    private func setUser(_ call: Call, _ request: SetUserRequest) {
        guard let name = authorizeChange(of: request.name, call) else { return }
        let credentials = request.credentials.compactMap(SCRAMCredential.init)
        guard !credentials.isEmpty, credentials.count == request.credentials.count else {
            return calls.fail(call, ErrorMapping.status(of: .credentialMalformed(request.name)))
        }
        let given = credentials.map(\.mechanism)
        let present = context.shard.metadata?.users[name]?.credentials.map(\.mechanism)
        let change = UserChange(
            name: name,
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
        calls.tracer.didPropose(call, to: .control)
        context.requestTurn()
    }
}

extension UserSummary {
    fileprivate init(_ user: UserRecord, named name: String) {
        self.init(
            name: name,
            credentials: user.credentials.map {
                UserCredential(
                    mechanism: UInt32($0.mechanism.rawValue),
                    iterations: UInt32($0.iterations)
                )
            }
        )
    }
}
