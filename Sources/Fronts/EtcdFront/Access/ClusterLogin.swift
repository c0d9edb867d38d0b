internal import MartletBytes
internal import MartletController
internal import MartletCredentials
internal import MartletEnvironment
internal import MartletEtcdWire
internal import MartletGroups
internal import MartletKeyspaceModel
internal import MartletModel
internal import MartletSessions

/// Checks the password of a cluster user, and replies with a `ClusterToken`.
struct ClusterLogin {
    private let calls: ActiveCalls
    private let context: ShardContext

    init(_ calls: ActiveCalls) {
        self.calls = calls
        context = calls.context
    }

    /// An unknown user's password is checked against a decoy, so timing does not reveal who exists.
    func authenticate(_ call: Call, _ request: AuthenticateRequest) {
        guard context.access.isRequired else {
            return calls.fail(call, ErrorMapping.securityChanged)
        }
        let (name, password) = (request.name, ByteSlice(request.password))
        guard calls.admitsLogin(call, as: name) else { return }
        let users = context.access.users
        let credential = users.credential(of: name)
        calls.offload(call) {
            .success(credential.accepts(password: password))
        } then: { (isAccepted: Bool) in
            // Other attempts may have failed in the meantime.
            guard calls.admitsLogin(call, as: name) else { return }
            guard isAccepted, let identity = context.shard.metadata?.identity(ofLogin: name) else {
                return reject(call, name)
            }
            guard context.access.tenancy[identity.tenant]?.isSuspended == false else {
                return calls.fail(call, ErrorMapping.tenantSuspended)
            }
            // The token is signed with the credentials that were checked, in case they have changed.
            let token = ClusterToken(.etcd, name: name, issuedAt: context.wallClock.milliseconds)
            // The call may be in a keyspace of another tenant, whose revision must not show.
            let header = calls.header(call, revision: 0)
            calls.reply(call, AuthenticateResponse(header: header, token: token.text(of: users)))
        }
    }

    /// An unknown name is not recorded, because it may be a password in the wrong field.
    private func reject(_ call: Call, _ name: String) {
        calls.countFailedLogin(call, as: name)
        let isKnown = context.access.users[name] != nil
        calls.audit(call, changing: isKnown ? "user \(name)" : "unknown user")
        calls.fail(call, ErrorMapping.authenticationFailed)
    }
}
