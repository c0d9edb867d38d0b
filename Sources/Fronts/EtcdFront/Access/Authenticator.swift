internal import MartletController
internal import MartletEnvironment
internal import MartletEtcdWire
internal import MartletGroups
internal import MartletKeyspace
internal import MartletModel
internal import MartletNodeRuntime

/// Identifies a keyspace's own users by token or certificate, on the shard that owns the keyspace.
final class Authenticator {
    /// The login with which a call executes, and the identity that its quotas are charged to.
    struct Principal {
        var login = Login.none
        var identity = Identity.anonymous
    }

    private let context: ShardContext
    private var tokens: TokenTable

    /// The last user that was identified, so that consecutive calls do not look it up.
    private var lastUser: (group: GroupID, principal: Principal)?

    init(_ context: ShardContext) {
        self.context = context
        tokens = TokenTable(limit: context.budgets.tokens, lifetime: context.settings.tokenLifetime)
    }

    /// Returns one of the keyspace's users, a cluster identity, or an anonymous caller where that is allowed.
    ///
    /// It throws if a user lacks the method's right, before anything about the request is revealed.
    func authenticate(
        _ head: CallHead,
        _ metadata: some CallMetadata
    ) throws(GRPCStatus) -> Principal {
        let identity = head.caller.identity
        switch head.caller.credential {
        case .unchecked:
            return try authenticateUser(head, metadata, certificateName: metadata.certificateName)
        case .login: return Principal(identity: identity)
        case .password, .bearer: return Principal(login: .server, identity: identity)
        case .keyspaceToken:
            guard context.shard.keyspace(head.group)?.isGuarded == true else {
                throw ErrorMapping.invalidToken
            }
            return try authenticateUser(head, metadata, certificateName: nil)
        case .certificate:
            let name = identity.user ?? metadata.certificateName
            if isUser(name, head) {
                return try authenticateUser(head, StoredCallMetadata(), certificateName: name)
            }
            guard head.caller.isClusterIdentity else { throw ErrorMapping.permissionDenied }
            return Principal(login: .server, identity: identity)
        }
    }

    /// Whether a certificate acts as the keyspace's user of that name, and not as a cluster identity.
    private func isUser(_ name: String?, _ head: CallHead) -> Bool {
        guard let name, let machine = context.shard.keyspace(head.group), machine.isGuarded,
            let user = machine.keyspace.access.user(named: name)
        else { return false }
        // A management call is in the cluster's default keyspace, whichever tenant makes it.
        return head.method.policy.selectsKeyspace
            || head.caller.identity.tenant == .default && user.isRoot
    }

    private func authenticateUser(
        _ head: CallHead,
        _ metadata: some CallMetadata,
        certificateName: @autoclosure () -> String?
    ) throws(GRPCStatus) -> Principal {
        let right = head.method.right
        let group = right == .rootOfCluster ? .defaultKeyspace : head.group
        guard let machine = context.shard.keyspace(group) else {
            // Such a call needs no login, or its handler accepts only the default keyspace.
            if group != .defaultKeyspace, !head.method.needsReplica { return Principal() }
            throw ErrorMapping.keyspaceGone
        }
        // Callers are identified even while authentication is off, as it may be on when they are served.
        guard machine.hasUsers else { return Principal() }
        let access = machine.keyspace.access
        let login =
            metadata.token.map {
                self.login(by: $0, in: group, access, isInUse: metadata.isTokenInUse)
            }
            ?? Login(certificateName().flatMap { access.user(named: $0) }?.login ?? 0)
        do throws(KeyspaceError) {
            switch right {
            case .none: break
            // This node has not applied the user yet; the request is authorized when it executes.
            case .login where login.number > access.revision: break
            case .login: _ = try machine.keyspace.permit(for: login)
            case .root, .rootOfCluster: try machine.keyspace.authorizeAll(by: login)
            }
        } catch {
            throw ErrorMapping.status(of: error)
        }
        var principal = principal(login, in: group, access)
        principal.identity.tenant = head.caller.identity.tenant
        return principal
    }

    /// The login that a token stands for, or `.ended` if it is invalid or has expired.
    ///
    /// A renewable token does not expire while it `isInUse` on the node that forwards the call.
    func login(
        by token: ByteSlice,
        in group: GroupID,
        _ access: AccessTable,
        isInUse: Bool = false
    ) -> Login {
        let (key, now) = (access.tokenKey, context.now)
        if let login = tokens.login(by: token, in: group, signedBy: key, at: now) { return login }
        guard case .keyspace(_, let offset) = TokenKind(token),
            let verified = LoginToken(token[offset..<token.count], signedBy: key),
            verified.login != .server
        else { return .ended }
        let lifetime = context.settings.tokenLifetime
        let age = context.wallClock.milliseconds - verified.issuedAt
        guard
            lifetime.isRenewedByUse && (isInUse || renew(token, in: group))
                || age <= lifetime.milliseconds
        else { return .ended }
        tokens.insert(
            verified.login,
            by: token,
            in: group,
            signedBy: key,
            until: lifetime.expiry(at: now, ageMilliseconds: age),
            for: context.holder(of: group)
        )
        return verified.login
    }

    /// Records a use of a token, and returns whether it was valid and in use on this node.
    func renew(_ token: ByteSlice, in group: GroupID) -> Bool {
        tokens.renew(token, in: group, at: context.now)
    }

    /// Starts to track a token that a holder has accepted; its signature is checked wherever it is used.
    func remember(_ token: ByteSlice, in group: GroupID) {
        tokens.insert(
            .ended,
            by: token,
            in: group,
            signedBy: .empty,
            until: context.now + context.settings.tokenLifetime.nanoseconds,
            for: context.holder(of: group)
        )
    }

    func tick() { tokens.sweep(at: context.now) }

    private func principal(_ login: Login, in group: GroupID, _ access: AccessTable) -> Principal {
        if let lastUser, lastUser.group == group, lastUser.principal.login == login {
            return lastUser.principal
        }
        guard let user = access.user(of: login) else { return Principal(login: login) }
        let principal = Principal(login: login, identity: Identity(user: user.name))
        lastUser = (group, principal)
        return principal
    }
}
