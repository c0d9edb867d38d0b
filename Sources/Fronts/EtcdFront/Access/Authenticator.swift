internal import Access
internal import Bytes
internal import Controller
internal import EtcdWire
internal import Groups
internal import Keyspace
internal import KeyspaceModel
internal import Model
internal import Sessions

/// Identifies callers by token or certificate, on the shard that owns the keyspace with their users.
final class Authenticator {
    struct Caller {
        var login = Login.none
        var identity = Identity.anonymous
    }

    private let context: ShardContext
    private var tokens: TokenTable

    /// The last user that was identified, so that consecutive calls do not copy its name.
    private var lastUser: (group: GroupID, caller: Caller)?

    init(_ context: ShardContext) {
        self.context = context
        tokens = TokenTable(limit: context.budgets.tokens)
    }

    /// Returns the caller, who is anonymous in a keyspace without users.
    ///
    /// It throws if the caller lacks the method's right, before anything about the request is revealed.
    func authenticate(_ head: CallHead, _ metadata: some CallMetadata) throws(GRPCStatus) -> Caller
    {
        let right = head.method.right
        let group = right == .rootOfCluster ? .defaultKeyspace : head.group
        guard let machine = context.shard.keyspace(group) else {
            // Such a call needs no login, or its handler accepts only the default keyspace.
            if group != .defaultKeyspace, !head.method.needsReplica { return Caller() }
            throw ErrorMapping.keyspaceGone
        }
        // Callers are identified even while authentication is off, as it may be on when they are served.
        guard machine.hasUsers else { return Caller() }
        let access = machine.keyspace.access
        let login =
            metadata.token.map {
                self.login(by: $0, in: group, access, isInUse: metadata.isTokenInUse)
            }
            ?? Login(metadata.certificateName.flatMap { access.user(named: $0) }?.login ?? 0)
        do throws(KeyspaceError) {
            switch right {
            case .none: break
            // This node has not applied the user yet; the request is authorized when it executes.
            case .login where login.number > access.revision: break
            case .login: _ = try machine.keyspace.permit(for: login)
            case .root, .rootOfCluster: try machine.keyspace.authorizeAll(by: login)
            }
        } catch {
            throw head.method.failure(ErrorMapping.status(of: error))
        }
        return caller(login, in: group, access)
    }

    /// The login that a token stands for, or `.ended` if it is invalid or has expired.
    ///
    /// A token does not expire while it `isInUse` on the node that forwards the call.
    func login(
        by token: ByteSlice,
        in group: GroupID,
        _ access: AccessTable,
        isInUse: Bool = false
    ) -> Login {
        let (key, now) = (access.tokenKey, context.now)
        if let login = tokens.login(by: token, in: group, signedBy: key, at: now) { return login }
        let lifetimeMilliseconds = Int64(Limits.tokenNanoseconds / 1_000_000)
        guard let verified = LoginToken(token, signedBy: key),
            isInUse || renew(token, in: group)
                || context.shard.groupTime(group) <= verified.issuedAt + lifetimeMilliseconds
        else { return .ended }
        tokens.insert(verified.login, by: token, in: group, signedBy: key, at: now)
        return verified.login
    }

    /// Records a use of a token, and returns whether it was valid and in use on this node.
    func renew(_ token: ByteSlice, in group: GroupID) -> Bool {
        tokens.renew(token, in: group, at: context.now)
    }

    /// Starts to track a token that a holder has accepted; its signature is checked wherever it is used.
    func remember(_ token: ByteSlice, in group: GroupID) {
        tokens.insert(.ended, by: token, in: group, signedBy: .empty, at: context.now)
    }

    func tick() { tokens.sweep(at: context.now) }

    private func caller(_ login: Login, in group: GroupID, _ access: AccessTable) -> Caller {
        if let lastUser, lastUser.group == group, lastUser.caller.login == login {
            return lastUser.caller
        }
        guard let user = access.user(of: login) else { return Caller(login: login) }
        let caller = Caller(login: login, identity: Identity(user: user.name))
        lastUser = (group, caller)
        return caller
    }
}
