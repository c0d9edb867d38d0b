internal import MartletController
internal import MartletEtcdWire
internal import MartletGroups
internal import MartletModel

/// The Users service, which manages the cluster users of the caller's tenant.
///
/// It runs on the home shard.
final class KafkaUsersHandler: CallHandler {
    private let calls: ActiveCalls
    private let responses: ResponseWriter

    init(_ calls: ActiveCalls, _ responses: ResponseWriter) {
        self.calls = calls
        self.responses = responses
    }

    func receive(_ call: Call, _ message: ByteSlice) {
        switch call.method {
        case .setUser:
            guard let request: SetUserRequest = calls.decode(call, message) else { return }
            calls.perform(request, call) { [unowned self] _ in calls.reply(call, SetUserResponse())
            }
        case .deleteUser:
            guard let request: DeleteUserRequest = calls.decode(call, message) else { return }
            calls.perform(request, call) { [unowned self] _ in
                calls.reply(call, DeleteUserResponse())
            }
        case .listUsers: complete(call, .readable)
        default: preconditionFailure("\(call.method) is not a Users method")
        }
    }

    /// Lists the users; the dispatcher calls this directly on a node without a quorum.
    func complete(_ call: Call, _ result: CompletionResult) {
        calls.perform(ListUsersRequest(), call) { [unowned self] in
            responses.reply(call, ListUsersResponse(users: $0))
        }
    }
}
