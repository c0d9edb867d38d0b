internal import MartletController
internal import MartletEnvironment
internal import MartletEtcdWire
internal import MartletGroups
internal import MartletModel
internal import MartletNodeRuntime

/// Checks the password of a cluster user, and replies with a `ClusterToken`.
struct ClusterLogin {
    private let calls: ActiveCalls
    private let context: ShardContext

    init(_ calls: ActiveCalls) {
        self.calls = calls
        context = calls.context
    }

    func authenticate(_ call: Call, _ request: AuthenticateRequest) {
        guard context.access.isRequired else {
            return calls.fail(call, ErrorMapping.securityChanged)
        }
        calls.checkPassword(call, of: request.name, ByteSlice(request.password)) { _ in
            let token = ClusterToken(
                .etcd,
                name: request.name,
                issuedAt: context.wallClock.milliseconds
            )
            // The call may be in a keyspace of another tenant, whose revision must not show.
            let header = calls.header(call, revision: 0)
            calls.reply(
                call,
                AuthenticateResponse(header: header, token: token.text(of: context.access.users))
            )
        }
    }
}
