internal import MartletController
internal import MartletCryptography
internal import MartletEnvironment
internal import MartletEtcdWire
internal import MartletGroups
internal import MartletHost
internal import MartletKeyspace
internal import MartletModel
internal import MartletOperations

/// The Auth service: a keyspace's users and roles, and password logins.
final class AuthHandler: CallHandler {
    /// A request that is served once its linearizable read completes.
    private enum Query {
        case status
        case users
        case user(String)
        case roles
        case role(String)
        case authenticate(AuthenticateRequest)

        /// A change whose names must be compared with the current users and roles.
        case change(AccessChange)

        /// Whether the caller needs no root role: users may read themselves and their own roles.
        func isOpen(to caller: AccessUser?) -> Bool {
            switch self {
            case .status, .users, .roles, .change: false
            case .user(let name): caller.map { ExactName($0.name) } == ExactName(name)
            case .role(let name):
                caller?.roles.map(ExactName.init).contains(ExactName(name)) == true
            case .authenticate: true
            }
        }
    }

    private let calls: ActiveCalls
    private let context: ShardContext
    private let responses: ResponseWriter
    private var queries = SlotMap<Query>()

    /// Verified logins whose token waits for the keyspace's first signing key.
    private var pendingLogins = SlotMap<Login>()

    init(_ calls: ActiveCalls, _ responses: ResponseWriter) {
        self.calls = calls
        self.responses = responses
        context = calls.context
    }

    func receive(_ call: Call, _ message: ByteSlice) {
        switch call.method {
        case .authEnable:
            let change = AccessChange(change: .enable(AuthEnableRequest()), tokenKey: newTokenKey())
            propose(call, change, by: call.login)
        case .authDisable: propose(call, message, AccessChange.Change.disable)
        case .userAdd: addUser(call, message)
        case .userDelete: propose(call, message, AccessChange.Change.deleteUser)
        case .userChangePassword: changePassword(call, message)
        case .userGrantRole: propose(call, message, AccessChange.Change.grantRole)
        case .userRevokeRole: propose(call, message, AccessChange.Change.revokeRole)
        case .roleAdd: propose(call, message, AccessChange.Change.addRole)
        case .roleDelete: propose(call, message, AccessChange.Change.deleteRole)
        case .roleGrantPermission: propose(call, message, AccessChange.Change.grantPermission)
        case .roleRevokePermission: propose(call, message, AccessChange.Change.revokePermission)
        case .authStatus: read(call, .status)
        case .userList: read(call, .users)
        case .roleList: read(call, .roles)
        case .userGet:
            guard let request: AuthUserGetRequest = calls.decode(call, message) else { return }
            read(call, .user(request.name))
        case .roleGet:
            guard let request: AuthRoleGetRequest = calls.decode(call, message) else { return }
            read(call, .role(request.role))
        case .authenticate:
            guard let request: AuthenticateRequest = calls.decode(call, message) else { return }
            selectUsers(call, request)
        default: preconditionFailure("\(call.method) is not an Auth method")
        }
    }

    func complete(_ call: Call, _ result: CompletionResult) {
        switch result {
        case .readable:
            if let query = queries.remove(call.id) { answer(call, query) }
        case .applied(.success(.accessChanged(let header))):
            if let login = pendingLogins.remove(call.id) { return issueToken(call, for: login) }
            // The responses to all changes have the same encoding: a header and nothing else.
            let header = calls.header(call, revision: header.revision)
            calls.reply(call, AuthEnableResponse(header: header))
        default: calls.fail(call, ifFailed: result)
        }
    }

    func release(_ call: Call) {
        queries.remove(call.id)
        pendingLogins.remove(call.id)
    }

    private func newTokenKey() -> ByteSlice { context.random.bytes(Limits.tokenKeyBytes) }

    private func propose<Request: WireMessage>(
        _ call: Call,
        _ message: ByteSlice,
        _ change: (Request) -> AccessChange.Change
    ) {
        guard let request: Request = calls.decode(call, message) else { return }
        propose(call, AccessChange(change: change(request)), by: call.login)
    }

    private func propose(_ call: Call, _ change: AccessChange, by login: Login) {
        let typed = typedLogin(in: change, call)
        if let subject = typed.map({ "\($0.isRole ? "role" : "user") \(Redaction.user($0.name))" })
            ?? change.change?.subject
        {
            guard calls.beginChange(call, of: "\(subject) in \(calls.auditor.keyspace(call.group))")
            else { return }
        }
        let names = [change.change?.existingNames.user, change.change?.existingNames.role]
        if typed != nil || names.contains(where: { ExactName($0 ?? "").mayHaveLookalikes }) {
            return read(call, .change(change))
        }
        submit(call, change, by: login)
    }

    /// The change's user or role if it must be taken for `NAME:PASSWORD`, which none of the keyspace is.
    private func typedLogin(
        in change: AccessChange,
        _ call: Call
    ) -> (name: String, problem: String, isRole: Bool)? {
        let access = calls.machine(call)?.keyspace.access
        let image = context.shard.metadata ?? MetadataImage()
        let tenant = image.tenancy[call.caller.identity.tenant] ?? image.tenancy.defaultTenant
        if let name = change.change?.newUser ?? change.change?.existingNames.user,
            access?.user(named: name) == nil,
            let problem = image.passwordProblem(inUser: name, ofTenant: tenant.name)
        {
            return (name, problem, false)
        }
        guard let name = change.change?.existingNames.role, access?.permissions(of: name) == nil
        else { return nil }
        return image.passwordProblem(inUser: name, ofTenant: tenant.name).map { (name, $0, true) }
    }

    private func submit(_ call: Call, _ change: AccessChange, by login: Login) {
        let body = change.encoded
        context.shard.propose(
            .changeAccess,
            body: body,
            to: call.group,
            by: login,
            for: call.waiter
        )
        calls.tracer.didPropose(call, to: call.group)
        context.requestTurn()
    }

    private func addUser(_ call: Call, _ message: ByteSlice) {
        guard var request: AuthUserAddRequest = calls.decode(call, message) else { return }
        let password = ByteSlice(request.password)
        request.password = ""
        request.hashedPassword = ""
        if request.options?.noPassword == true {
            return propose(call, AccessChange(change: .addUser(request)), by: call.login)
        }
        propose(call, .addUser(request), hashing: password)
    }

    private func changePassword(_ call: Call, _ message: ByteSlice) {
        guard var request: AuthUserChangePasswordRequest = calls.decode(call, message) else {
            return
        }
        let password = ByteSlice(request.password)
        request.password = ""
        request.hashedPassword = ""
        propose(call, .changePassword(request), hashing: password)
    }

    /// Password hashing is deliberately slow, so it runs on a worker.
    private func propose(_ call: Call, _ change: AccessChange.Change, hashing password: ByteSlice) {
        let salt = context.random.bytes(SCRAMCredential.saltBytes)
        let iterations = context.settings.passwordIterations
        calls.hash(call) {
            let credential = SCRAMCredential(
                mechanism: .sha512,
                iterations: iterations,
                salt: salt,
                password: password
            )
            return .success(AccessChange(change: change, credential: UserCredential(credential)))
        } then: { [unowned self] in
            propose(call, $0, by: call.login)
        }
    }

    private func read(_ call: Call, _ query: Query) {
        queries.insert(query, for: call.id)
        calls.requestRead(call, of: call.group)
    }

    private func answer(_ call: Call, _ query: Query) {
        guard let access = calls.requireMachine(call)?.keyspace.access,
            query.isOpen(to: access.user(of: call.login)) || calls.requireRoot(call, in: call.group)
        else { return }
        let header = calls.header(call)
        switch query {
        case .status:
            let response = AuthStatusResponse(
                header: header,
                enabled: access.isEnabled,
                authRevision: access.revision
            )
            calls.reply(call, response)
        case .users:
            responses.reply(call, AuthUserListResponse(header: header, users: access.userNames))
        case .roles:
            responses.reply(call, AuthRoleListResponse(header: header, roles: access.roleNames))
        case .user(let name):
            guard let user = access.user(named: name) else {
                return calls.fail(call, KeyspaceError.access(.userNotFound))
            }
            responses.reply(call, AuthUserGetResponse(header: header, roles: user.roles))
        case .role(let name):
            guard let permissions = access.permissions(of: name) else {
                return calls.fail(call, KeyspaceError.access(.roleNotFound))
            }
            // The root role has every key, whatever was granted to it.
            let everything = Permission(permType: .readWrite, rangeEnd: ByteSlice([0]))
            let shown = name == "root" ? [everything] : permissions
            responses.reply(call, AuthRoleGetResponse(header: header, perm: shown))
        case .change(let change):
            if let typed = typedLogin(in: change, call) {
                guard change.change?.newUser != nil else {
                    return calls.fail(
                        call,
                        KeyspaceError.access(typed.isRole ? .roleNotFound : .userNotFound)
                    )
                }
                return calls.fail(call, GRPCStatus(.invalidArgument, "martlet: \(typed.problem)"))
            }
            if let refusal = change.change.flatMap(access.lookalikeRefusal) {
                return calls.fail(call, KeyspaceError.access(refusal))
            }
            submit(call, change, by: call.login)
        case .authenticate(let request):
            if call.caller.isChecked, !access.isEnabled || user(request, call, access) == nil {
                return ClusterLogin(calls).authenticate(call, request)
            }
            guard access.isEnabled else { return calls.fail(call, ErrorMapping.authenticationOff) }
            authenticate(call, request, access) { [calls] in
                calls.fail(call, ErrorMapping.authenticationFailed)
            }
        }
    }

    /// Where authentication is required, a name that none of the keyspace's users has is a cluster user's.
    private func selectUsers(_ call: Call, _ request: AuthenticateRequest) {
        guard case .login(let triesKeyspaceUsers) = call.caller.credential else {
            return logIn(call, request)
        }
        // This shard or node may be behind the one that routed the call.
        context.sync.refresh { [unowned self] in
            guard calls.isActive(call) else { return }
            let access = calls.machine(call)?.keyspace.access
            let isKnown = access.map { $0.isEnabled && user(request, call, $0) != nil } == true
            if triesKeyspaceUsers, isKnown || context.hasLeader(call.group) {
                logIn(call, request)
            } else {
                ClusterLogin(calls).authenticate(call, request)
            }
        }
    }

    /// The keyspace's user that a login names; in a tenant's keyspace, the name has the tenant's prefix.
    private func user(
        _ request: AuthenticateRequest,
        _ call: Call,
        _ access: AccessTable
    ) -> AccessUser? {
        let isQualified = call.caller.identity.tenant != .default
        return access.user(
            named: isQualified ? TenantName.localName(of: request.name) : request.name
        )
    }

    /// Without a leader, a password that matches this replica is accepted, so that its data can be read.
    ///
    /// If the password has changed since, the token is invalid on every replica that knows of the change.
    /// A mismatch proves nothing, and waits for a leader.
    private func logIn(_ call: Call, _ request: AuthenticateRequest) {
        guard !context.hasLeader(call.group), let access = calls.machine(call)?.keyspace.access,
            access.isEnabled
        else { return read(call, .authenticate(request)) }
        authenticate(call, request, access) { [unowned self] in read(call, .authenticate(request)) }
    }

    /// An unknown user's password is checked against a decoy, so timing does not reveal who exists.
    private func authenticate(
        _ call: Call,
        _ request: AuthenticateRequest,
        _ access: AccessTable,
        onMismatch: @escaping () -> Void
    ) {
        guard calls.admitsLogin(call, as: request.name) else { return }
        let user = user(request, call, access)
        let stored = user?.credential.flatMap(SCRAMCredential.init)
        let credential =
            if let stored, isUsable(stored) {
                stored
            } else {
                SCRAMCredential.decoy(for: request.name, .sha512, like: nil, seed: access.tokenKey)
            }
        let password = ByteSlice(request.password)
        let login = Login(user?.login ?? 0)
        // Where users were imported from etcd, an unknown user's decoy is one of their bcrypt hashes.
        func hash(of credential: UserCredential) -> BcryptHash? {
            BcryptHash(mechanism: credential.mechanism, storedKey: credential.storedKey)
        }
        let own = user?.credential.flatMap(hash)
        let decoy = user?.credential == nil ? access.firstCredential(hash) : nil
        calls.hash(call) {
            guard let hash = own ?? decoy else {
                return .success(credential.accepts(password: password))
            }
            guard let isMatch = hash.accepts(password: password) else {
                return .failure(ErrorMapping.bcryptUnavailable)
            }
            return .success(isMatch && own != nil)
        } then: { [unowned self] (isAccepted: Bool) in
            guard calls.admitsLogin(call, as: request.name) else { return }
            if isAccepted { return admit(call, as: login) }
            calls.countFailedLogin(call, as: request.name)
            onMismatch()
        }
    }

    /// Whether a credential is valid, allowing for a configured iteration count below SCRAM's minimum.
    private func isUsable(_ credential: SCRAMCredential) -> Bool {
        var adjusted = credential
        if adjusted.iterations == context.settings.passwordIterations {
            adjusted.iterations = SCRAMCredential.iterationsByDefault
        }
        return adjusted.isSound
    }

    /// A restored keyspace has no key for signing tokens yet, so its first login proposes one.
    private func admit(_ call: Call, as login: Login) {
        guard let access = calls.machine(call)?.keyspace.access, access.isEnabled,
            access.tokenKey.isEmpty
        else { return issueToken(call, for: login) }
        pendingLogins.insert(login, for: call.id)
        propose(call, AccessChange(tokenKey: newTokenKey()), by: .server)
    }

    /// Replies with a token, unless authentication was disabled while the password was checked.
    private func issueToken(_ call: Call, for login: Login) {
        guard let access = calls.machine(call)?.keyspace.access, access.isEnabled else {
            return calls.fail(call, ErrorMapping.authenticationOff)
        }
        let tenant = call.caller.identity.tenant
        guard context.access.tenancy[tenant]?.isSuspended == false else {
            return calls.fail(call, ErrorMapping.tenantSuspended)
        }
        let token = LoginToken(login: login, issuedAt: context.wallClock.milliseconds)
        let text = TokenKind.prefix(of: tenant) + token.text(signedBy: access.tokenKey)
        calls.reply(call, AuthenticateResponse(header: calls.header(call), token: text))
    }
}

extension AccessChange.Change {
    fileprivate var newUser: String? {
        if case .addUser(let request) = self { request.name } else { nil }
    }

    /// What the change is about, for the audit log; it names no keys.
    fileprivate var subject: String {
        switch self {
        case .enable, .disable: "authentication"
        case .addUser(let request): "user \(request.name)"
        case .deleteUser(let request): "user \(request.name)"
        case .changePassword(let request): "user \(request.name)"
        case .grantRole(let request): "role \(request.role) of user \(request.user)"
        case .revokeRole(let request): "role \(request.role) of user \(request.name)"
        case .addRole(let request): "role \(request.name)"
        case .deleteRole(let request): "role \(request.role)"
        case .grantPermission(let request): "role \(request.name)"
        case .revokePermission(let request): "role \(request.role)"
        }
    }
}
