import MartletController
import MartletEnvironment
import MartletEtcdWire
import MartletGroups
import MartletModel
import MartletNodeRuntime
import Testing

@testable import MartletEtcdFront

/// Identities, isolation and revocation in a cluster that requires authentication.
@Suite struct TenantAccessTests {
    /// Accepts tokens of the form `ey.TENANT.USER.EXPIRY`.
    private struct Verifier: TokenVerifier {
        func verify(
            _ token: String,
            completion: @escaping @Sendable (Result<VerifiedToken, TokenError>) -> Void
        ) {
            let parts = token.split(separator: ".").map(String.init)
            guard parts.count == 4, let expiry = Int64(parts[3]) else {
                return completion(
                    .failure(token == "ey.down" ? .unavailable : .invalid(reason: "no"))
                )
            }
            completion(.success(VerifiedToken(tenant: parts[1], user: parts[2], expiresAt: expiry)))
        }
    }

    private let orders = SecuredNode.orders

    /// Enables the keyspace's own authentication, with `root` and `bob`, who has no role.
    private func enableUsers(_ client: TestClient, _ fields: [(String, String)]) throws {
        let steps: [(EtcdMethod, any WireMessage)] = [
            (.userAdd, AuthUserAddRequest(name: "root", password: "r")),
            (.userGrantRole, AuthUserGrantRoleRequest(user: "root", role: "root")),
            (.userAdd, AuthUserAddRequest(name: "bob", password: "b")),
            (.authEnable, AuthEnableRequest()),
        ]
        for (method, request) in steps {
            try #require(client.call(method, request, fields: fields).status == .ok)
        }
    }

    @Test(arguments: [1, 3]) func aCertificateSelectsItsTenant(shardCount: Int) throws {
        let secured = try SecuredNode(shardCount: shardCount)
        let names = ["admin", "acme/admin", "globex/admin"]
        for name in names {
            #expect(try secured.client(name).put([], value: ByteSlice(name)) == .ok)
        }
        for name in names {
            let found: RangeResponse = try secured.client(name).call(.range, RangeRequest(key: "k"))
            #expect(found.kvs.map(\.value) == [ByteSlice(name)] && found.header?.revision == 2)
        }
        for name in names {
            let status = try secured.client(name).put([("martlet-keyspace", "acme/orders")])
            #expect(status?.code == .invalidArgument)
        }
    }

    @Test func aTenantsTokenIsNeverServedAsAnonymous() throws {
        let secured = try SecuredNode()
        for name in ["acme", "globex"] { secured.change(.tenantDeleted(name)) }
        secured.change(.authenticationSet(isRequired: false, admins: []))
        // A keyspace's user in tenant 1, and the cluster users `a/b` and `ab`.
        let codes = try ["t1.2.0.00", "u.612f62.0.00", "u.6162.0.00"].map {
            try secured.client(nil).put([("token", $0)])?.code
        }
        #expect(codes == [.unavailable, .unavailable, .ok])
    }

    @Test func strangersCannotTellWhichKeyspacesExist() throws {
        let secured = try SecuredNode()
        let tokens = ["2.0.00", "t\(secured.acme.number).2.0.00", "t99.2.0.00", "u.00.0.00", "eyJ"]
        let callers: [(String?, [(String, String)])] =
            [(nil, []), ("initech/admin", [])] + tokens.map { (nil, [("token", $0)]) }
        for (certificate, fields) in callers {
            for method in [EtcdMethod.range, .watch, .lock, .memberList] {
                let replies = try ["orders", "missing"].map {
                    try secured.client(certificate)
                        .call(method, StatusRequest(), fields: fields + [("martlet-keyspace", $0)])
                }
                #expect(replies[0].ending == replies[1].ending, "\(method) \(fields)")
                #expect(replies[0].messages == replies[1].messages)
            }
        }
    }

    @Test(arguments: [nil, "initech/admin"])
    func failedLoginsAreThrottledAlikeInEveryKeyspace(certificate: String?) throws {
        let secured = try SecuredNode()
        let client = try secured.client(certificate)
        let endings = try ["orders", "missing"].map { keyspace in
            let guess = AuthenticateRequest(name: "user-of-\(keyspace)", password: "guess")
            return try (0..<7).map { _ in
                try client.call(.authenticate, guess, fields: [("martlet-keyspace", keyspace)])
                    .ending
            }
        }
        #expect(endings[0] == endings[1])
        #expect(endings[0].first != endings[0].last)
    }

    @Test(arguments: [1, 3]) func aTokenEndsWithItsPasswordUserOrTenant(shardCount: Int) throws {
        let secured = try SecuredNode(shardCount: shardCount)
        let client = try secured.client(nil)
        let changes: [() -> Void] = [
            { secured.setPassword(of: "acme/admin", "other") },
            { secured.propose(.userDropped("acme/admin")) },
            { secured.change(.tenantDeleted("acme")) },
        ]
        for change in changes {
            secured.setPassword(of: "acme/admin", "secret")
            let fields = try secured.logIn("acme/admin", "secret")
            #expect(try client.put(fields) == .ok)
            let watch = try client.watch(fields)
            change()
            #expect(try client.put(fields) == ErrorMapping.invalidToken)
            #expect(client.reply(watch).status != nil)
        }
    }

    @Test func passwordGuessesAreThrottled() throws {
        let secured = try SecuredNode()
        secured.setPassword(of: "acme/admin", "secret")
        secured.setPassword(of: "acme/bob", "secret")
        let client = try secured.client(nil)
        func attempt(_ name: String, _ password: String) throws -> GRPCStatus? {
            try client.call(.authenticate, AuthenticateRequest(name: name, password: password))
                .ending
        }
        for _ in 0..<5 {
            #expect(try attempt("acme/admin", "x") == ErrorMapping.authenticationFailed)
        }
        #expect(try attempt("acme/admin", "secret") == ErrorMapping.throttled)
        #expect(try attempt("acme/bob", "x") == ErrorMapping.authenticationFailed)
    }

    @Test func aTokenCannotBeAlteredAndExpiresWhenIdle() throws {
        let secured = try SecuredNode()
        secured.setPassword(of: "acme/admin", "secret")
        secured.setPassword(of: "acme/admio", "secret")
        let client = try secured.client(nil)
        let wrong = try client.call(
            .authenticate,
            AuthenticateRequest(name: "acme/admin", password: "x")
        )
        #expect(wrong.ending == ErrorMapping.authenticationFailed)
        let token = try secured.logIn("acme/admio", "secret", fields: [])[0].1
        #expect(try client.put([("token", token)]) == ErrorMapping.permissionDenied)
        let altered = token.replacing("61646d696f.", with: "61646d696e.")
        #expect(try client.put([("token", altered)]) == ErrorMapping.invalidToken)
        let fields = try secured.logIn("acme/admin", "secret")
        for _ in 0..<2 {
            secured.pass(seconds: 200)
            #expect(try client.put(fields) == .ok)
        }
        secured.pass(seconds: 301)
        #expect(try client.put(fields) == ErrorMapping.invalidToken)
    }

    @Test(arguments: [1, 3]) func aRunningWatchEndsWithItsAccess(shardCount: Int) throws {
        let secured = try SecuredNode(shardCount: shardCount)
        let (client, admin) = (try secured.client("acme/ann"), try secured.client("acme/admin"))
        for isSuspension in [false, true] {
            secured.allow("ann", .read)
            let watch = try client.watch(orders)
            #expect(try admin.put(orders) == .ok)
            #expect(try client.take(watch, as: WatchResponse.self).flatMap(\.events).count == 1)
            if isSuspension {
                secured.change(.tenantSuspended("acme", true))
            } else {
                secured.revoke("ann")
            }
            #expect(try admin.put(orders) == (isSuspension ? ErrorMapping.tenantSuspended : .ok))
            #expect(try client.take(watch, as: WatchResponse.self).isEmpty)
            #expect(client.reply(watch).ending == ErrorMapping.rightsChanged)
            #expect(client.reply(try client.watch(orders)).status == .permissionDenied)
        }
    }

    @Test func aRequestThatArrivesAfterARevocationIsDenied() throws {
        let secured = try SecuredNode()
        secured.allow("ann", .write, host: "10.0.0.1")
        let elsewhere = try TestClient(secured.node, certificate: "acme/ann", host: "10.0.0.2")
        #expect(try elsewhere.put(orders) == ErrorMapping.permissionDenied)
        let client = try secured.client("acme/ann")
        #expect(try client.put(orders) == .ok)
        let stream = client.open(.put, fields: orders)
        try client.exchange()
        secured.revoke("ann")
        client.http.finishRequest(stream, PutRequest(key: "k").encoded)
        try client.exchange()
        #expect(client.reply(stream).ending == ErrorMapping.permissionDenied)
    }

    @Test func anOIDCTokenWorksUntilItExpires() throws {
        let secured = try SecuredNode(tokens: Verifier())
        let client = try secured.client(nil)
        let token = "ey.acme.admin.\(secured.node.memory.clock.milliseconds + 5_000)"
        #expect(try client.put(orders + [("authorization", "Bearer " + token)]) == .ok)
        let watch = try client.watch(orders + [("token", token)])
        #expect(try client.take(watch, as: WatchResponse.self).map(\.created) == [true])
        secured.pass(seconds: 6)
        #expect(try client.put([("token", token)]) == ErrorMapping.invalidToken)
        #expect(client.reply(watch).ending == ErrorMapping.rightsChanged)
        #expect(
            try client.put([("token", "ey.initech.admin.\(Int64.max)")])
                == ErrorMapping.invalidToken
        )
        #expect(try client.put([("token", "ey.down")]) == ErrorMapping.issuerUnavailable)
    }

    @Test(arguments: [1, 3]) func aKeyspacesOwnUsersTakePrecedence(shardCount: Int) throws {
        let secured = try SecuredNode(shardCount: shardCount)
        let (admin, client) = (try secured.client("acme/admin"), try secured.client(nil))
        secured.setPassword(of: "acme/bob", "cluster")
        secured.allow("bob", .all)
        try enableUsers(admin, orders)
        #expect(try admin.put(orders) == .ok)
        #expect(try secured.client("acme/nobody").put(orders) == ErrorMapping.permissionDenied)
        #expect(try secured.client("acme/bob").put(orders) == ErrorMapping.permissionDenied)
        #expect(throws: TestClient.Failure.self) { try secured.logIn("acme/bob", "cluster") }
        #expect(try client.put(secured.logIn("acme/bob", "b")) == ErrorMapping.permissionDenied)
        let root = try secured.logIn("acme/root", "r")
        #expect(try client.put(root) == .ok)
        #expect(try client.put([root[1]]) == ErrorMapping.invalidToken)
        #expect(
            try client.call(.listKeyspaces, StatusRequest(), fields: root).status
                == .permissionDenied
        )

        let watch = try client.watch(root)
        #expect(try admin.call(.authDisable, StatusRequest(), fields: orders).status == .ok)
        #expect(try admin.put(orders) == .ok)
        #expect(try client.take(watch, as: WatchResponse.self).flatMap(\.events).isEmpty)
        #expect(try client.put(root) == ErrorMapping.invalidToken)
    }

    @Test func onlyTheDefaultKeyspacesRootAdministersTheCluster() throws {
        let secured = try SecuredNode()
        let acl = ACLBinding(.keyspace, "*", principal: "User:ann", operation: .all)
        secured.change(.aclsCreated(.default, [acl]))
        let add = try secured.client("ann").call(
            .userAdd,
            AuthUserAddRequest(name: "root", password: "r")
        )
        #expect(add.status == .permissionDenied)
        for fields in [[], orders] { try enableUsers(secured.client("admin"), fields) }
        func status(
            _ certificate: String?,
            _ fields: [(String, String)] = []
        ) throws -> GRPCStatusCode? {
            try secured.client(certificate).call(.describeUpgrade, StatusRequest(), fields: fields)
                .status
        }
        #expect(try status("root") == .ok)
        #expect(try status(nil, secured.logIn("root", "r", fields: [])) == .ok)
        #expect(try status(nil, secured.logIn("bob", "b", fields: [])) == .permissionDenied)
        #expect(try status("acme/root") == .permissionDenied)
    }

    @Test func clusterUsersHaveNoAccessUntilAuthenticationIsRequired() throws {
        let node = Node()
        node.found()
        let acl = ACLBinding(.keyspace, "*", principal: "User:ann", operation: .all)
        node.shard.propose(.userChanged(UserChange(name: "ann", password: "a")))
        node.shard.propose(.tenancyChanged(.aclsCreated(.default, [acl])))
        let client = try TestClient(node, certificate: "ann")
        let login = AuthenticateRequest(name: "ann", password: "a")
        #expect(try client.call(.authenticate, login).ending == ErrorMapping.authenticationOff)
        try enableUsers(client, [])
        #expect(try client.put([]) == ErrorMapping.notLoggedIn)
        #expect(try client.call(.authenticate, login).ending == ErrorMapping.authenticationFailed)
    }

    @Test func requiringAuthenticationEndsAnonymousWatches() throws {
        let node = Node()
        node.found()
        let client = try TestClient(node)
        let watch = try client.watch([])
        node.shard.propose(.tenancyChanged(.authenticationSet(isRequired: true, admins: ["admin"])))
        try client.exchange()
        #expect(client.reply(watch).ending == ErrorMapping.rightsChanged)
        #expect(try client.put([]) == ErrorMapping.notLoggedIn)
    }

    @Test(arguments: [1, 3]) func aStartingNodeWaitsForALeaderAndThenServesOnlyReads(
        shardCount: Int
    ) throws {
        let node = Node(isAlone: false, isStarting: true, shardCount: shardCount)
        node.assumeComplete()
        let client = try TestClient(node)
        let (read, write) = (client.open(.range), client.open(.put))
        client.http.finishRequest(read, RangeRequest(key: "k", serializable: true).encoded)
        client.http.finishRequest(write, PutRequest(key: "k").encoded)
        #expect(try client.call(.memberList, MemberListRequest()).status == .ok)
        // Three election timeouts are 1.5 s.
        node.pass(milliseconds: 1_200)
        try client.exchange()
        #expect(client.reply(read).status == nil && client.reply(write).status == nil)
        node.pass(milliseconds: 2_300)
        try client.exchange()
        #expect(client.reply(read).status == .ok)
        #expect(client.reply(write).ending == ErrorMapping.noLeader)
    }

    @Test func aNodeThatCatchesUpDoesNotBlamePermissions() throws {
        let node = Node(isAlone: false, isStarting: true)
        node.assumeComplete()
        node.pass(milliseconds: 3_500)
        let client = try TestClient(node)
        let watch = try client.watch([])
        node.hear(leader: NodeID(0x5eee), of: .control)
        node.pass(milliseconds: 150)
        let create = WatchCreateRequest(key: "other")
        try client.say(WatchRequest(requestUnion: .createRequest(create)), on: watch)
        #expect(client.reply(watch).ending == ErrorMapping.catchingUp)
    }

    @Test func listsHaveOnlyTheCallersNames() throws {
        let secured = try SecuredNode()
        secured.allow("ann", .read)
        for name in ["eve", "acme/ann", "globex/gus"] { secured.setPassword(of: name, "secret") }
        let created: CreateKeyspaceResponse = try secured.client("globex/admin")
            .call(.createKeyspace, CreateKeyspaceRequest(name: "plans"))
        #expect(created.keyspace?.name == "plans")
        func keyspaces(_ name: String) throws -> [String] {
            let list: ListKeyspacesResponse = try secured.client(name).call(
                .listKeyspaces,
                StatusRequest()
            )
            return list.keyspaces.map(\.name).filter { $0 != "default" }
        }
        func users(_ name: String) throws -> [String] {
            try secured.client(name).call(.listUsers, StatusRequest(), as: ListUsersResponse.self)
                .users.map(\.name)
        }
        #expect(try keyspaces("acme/ann") == ["orders"] && keyspaces("globex/admin") == ["plans"])
        #expect(try keyspaces("acme/nobody") == [] && keyspaces("nobody") == [])
        #expect(
            try keyspaces("admin") == [
                "acme/default", "acme/orders", "globex/default", "globex/plans", "orders",
            ]
        )
        #expect(
            try users("acme/admin") == ["ann"]
                && users("admin") == ["acme/ann", "eve", "globex/gus"]
        )
        let replies = try ["globex/plans", "globex/missing", "initech/plans"].map {
            try secured.client("acme/admin").call(.dropKeyspace, DropKeyspaceRequest(name: $0))
                .status
        }
        #expect(replies == [.permissionDenied, .permissionDenied, .permissionDenied])
    }

    @Test func changesAndDenialsAreAudited() throws {
        let secured = try SecuredNode()
        let admin = try secured.client("acme/admin")
        _ = try admin.put(orders)
        for _ in 0..<2 { _ = try admin.call(.createKeyspace, CreateKeyspaceRequest(name: "plans")) }
        _ = try admin.call(
            .userAdd,
            AuthUserAddRequest(name: "bob", password: "secret"),
            fields: orders
        )
        _ = try secured.client("acme/ann").put(orders)
        _ = try secured.client(nil).put([])
        _ = try? secured.logIn("secret", "secret")
        #expect(
            secured.takeAudit() == [
                "admin CreateKeyspace keyspace plans: succeeded",
                "admin CreateKeyspace keyspace plans: failed",
                "admin UserAdd user bob in keyspace orders: succeeded",
                "ann Put keyspace orders: denied", "- Put keyspace default: denied",
                "- Authenticate unknown user: denied",
            ]
        )
    }

    @Test func aHolderAuthorizesForwardedCalls() throws {
        let cluster = try ForwardingCluster()
        let acl = ACLBinding(
            .keyspace,
            "orders",
            principal: "User:ann",
            host: "10.0.0.1",
            operation: .write
        )
        let leader = cluster.nodes[0].shard
        leader.propose(.userChanged(UserChange(name: "ann", password: "a")))
        leader.propose(.tenancyChanged(.authenticationSet(isRequired: true, admins: ["admin"])))
        leader.propose(.tenancyChanged(.aclsCreated(.default, [acl])))
        try cluster.wait {
            cluster.nodes.allSatisfy { $0.shard.metadata?.tenancy.defaultTenant.acls == [acl] }
        }
        let client = try TestClient(cluster.origin)
        let login: AuthenticateResponse = try cluster.call(
            .authenticate,
            AuthenticateRequest(name: "ann", password: "a"),
            by: client
        )
        func status(
            _ method: EtcdMethod,
            _ client: TestClient,
            _ token: String?
        ) throws -> GRPCStatus? {
            let stream = try cluster.start(method, RangeRequest(key: "k"), by: client, token: token)
            return try cluster.finish(stream, of: client).ending
        }
        #expect(try status(.put, client, login.token) == .ok)
        #expect(try status(.range, client, login.token) == ErrorMapping.permissionDenied)
        #expect(try status(.put, client, nil) == ErrorMapping.notLoggedIn)
        let elsewhere = try TestClient(cluster.origin, certificate: "ann", host: "10.0.0.2")
        #expect(try status(.put, elsewhere, nil) == ErrorMapping.permissionDenied)
        cluster.expectClean()
    }

    @Test(arguments: [1, 3]) func aLaggingNodeCatchesUpBeforeItDenies(shardCount: Int) throws {
        let cluster = try ForwardingCluster(shardCount: shardCount)
        let change = TenancyChange.authenticationSet(isRequired: true, admins: ["admin"])
        cluster.nodes[0].shard.propose(.tenancyChanged(change))
        try cluster.wait {
            cluster.nodes.allSatisfy { $0.shard.metadata?.tenancy.requiresAuthentication == true }
        }
        let leader = try #require(
            cluster.nodes.first { $0.shard.status(.control)?.isLeader == true }
        )
        let late = try #require(cluster.nodes.first { $0 !== leader })
        cluster.stopped = [late.shard.node]
        let acl = ACLBinding(.keyspace, "default", principal: "User:ann", operation: .read)
        leader.shard.propose(.tenancyChanged(.aclsCreated(.default, [acl])))
        try cluster.wait { leader.shard.metadata?.tenancy.defaultTenant.acls == [acl] }
        let client = try TestClient(late, certificate: "ann")
        let stream = client.open(.range)
        client.http.finishRequest(stream, RangeRequest(key: "k", serializable: true).encoded)
        try client.exchange()
        cluster.stopped = []
        #expect(try cluster.finish(stream, of: client).ending == .ok)
    }
}
