import MartletEtcdWire
import MartletKeyspace
import MartletModel
import MartletNodeRuntime
import Testing

@testable import MartletEtcdFront

/// Users, roles and logins, from the client's side.
@Suite struct AuthTests {
    /// A node whose users are root and ann, who may read and write [a, c); and its client.
    private static func guarded() throws -> (Node, TestClient) {
        let node = Node()
        node.found()
        let client = try TestClient(node)
        try guardKeys(client)
        return (node, client)
    }

    private static func guardKeys(_ client: TestClient) throws {
        let steps: [(EtcdMethod, any WireMessage)] = [
            (.userAdd, AuthUserAddRequest(name: "root", password: "r")),
            (.userGrantRole, AuthUserGrantRoleRequest(user: "root", role: "root")),
            (.userAdd, AuthUserAddRequest(name: "ann", password: "a")),
            (.roleAdd, AuthRoleAddRequest(name: "ac")),
            (
                .roleGrantPermission,
                AuthRoleGrantPermissionRequest(
                    name: "ac",
                    perm: Permission(permType: .readWrite, key: "a", rangeEnd: "c")
                )
            ),
            (.userGrantRole, AuthUserGrantRoleRequest(user: "ann", role: "ac")),
            (.authEnable, AuthEnableRequest()),
        ]
        for (method, request) in steps {
            #expect(try client.call(method, request).status == .ok, "\(method)")
        }
    }

    private static func logIn(
        _ client: TestClient,
        _ name: String,
        _ password: String
    ) throws
        -> [(String, String)]
    {
        let response: AuthenticateResponse = try client.call(
            .authenticate,
            AuthenticateRequest(name: name, password: password)
        )
        return [("token", response.token)]
    }

    private static func said(_ reply: TestClient.Reply) -> String {
        "\(reply.status?.rawValue ?? -1) \(reply.message)"
    }

    private static let nobody = "3 etcdserver: user name is empty"
    private static let denied = "7 etcdserver: permission denied"
    private static let ended = "16 etcdserver: invalid auth token"

    @Test func whoeverHasNotLoggedInIsTurnedAway() throws {
        let (_, client) = try Self.guarded()
        let open: Set<EtcdMethod> = [
            .authenticate, .healthCheck, .healthWatch, .serverReflectionInfo,
            .serverReflectionInfoAlpha, .watch, .memberList,
        ]
        for method in EtcdMethod.allCases where !open.contains(method) {
            let nobody = try client.call(method, RangeRequest(key: "a"))
            let liar = try client.call(method, RangeRequest(key: "a"), fields: [("token", "1.2.3")])
            guard method.family == .concurrency else {
                #expect(Self.said(nobody) == Self.nobody, "\(method)")
                #expect(Self.said(liar) == Self.ended, "\(method)")
                continue
            }
            #expect(Self.said(nobody) == "2 etcdserver: user name is empty", "\(method)")
        }
    }

    @Test func operationsNeedRoot() throws {
        let (_, client) = try Self.guarded()
        let ann = try Self.logIn(client, "ann", "a")
        let methods = EtcdMethod.allCases.filter {
            $0.isOperation || $0.family == .keyspaces || $0.family == .diagnostics
        }
        for method in methods {
            let reply = try client.call(method, DescribeHealthRequest(), fields: ann)
            #expect((Self.said(reply) == Self.denied) == (method != .describeUpgrade), "\(method)")
        }
    }

    @Test func leaseCallsNeedPermissionOnTheLeasedKeys() throws {
        let (node, client) = try Self.guarded()
        let root = try Self.logIn(client, "root", "r")
        let ann = try Self.logIn(client, "ann", "a")
        _ = try client.call(.leaseGrant, LeaseGrantRequest(ttl: 60, id: 7), fields: root)
        _ = try client.call(.put, PutRequest(key: "a", lease: 7), fields: root)
        let stream = client.open(.leaseKeepAlive, fields: ann)
        try client.say(LeaseKeepAliveRequest(id: 7), on: stream)
        #expect(try client.take(stream, as: LeaseKeepAliveResponse.self).map(\.ttl) == [60])
        #expect(try client.call(.leaseLeases, LeaseLeasesRequest(), fields: ann).status == .ok)

        _ = try client.call(.put, PutRequest(key: "x", lease: 7), fields: root)
        let lastIndex = node.lastIndex
        try client.say(LeaseKeepAliveRequest(id: 7), on: stream)
        #expect(Self.said(client.reply(stream)) == Self.denied)
        #expect(node.lastIndex == lastIndex)
        #expect(
            Self.said(try client.call(.leaseLeases, LeaseLeasesRequest(), fields: ann))
                == Self.denied
        )
    }

    @Test func aRenewalDeniedByStaleStateIsCheckedAgain() throws {
        let (node, client) = try Self.guarded()
        let root = try Self.logIn(client, "root", "r")
        let stream = client.open(.leaseKeepAlive, fields: try Self.logIn(client, "ann", "a"))
        _ = try client.call(.leaseGrant, LeaseGrantRequest(ttl: 60, id: 7), fields: root)
        _ = try client.call(.put, PutRequest(key: "x", lease: 7), fields: root)
        node.appendsLeft = 0
        _ = try client.call(
            .userGrantRole,
            AuthUserGrantRoleRequest(user: "ann", role: "root"),
            fields: root
        )
        node.appendsLeft = .max
        node.finishAppend()
        client.http.sendMessage(stream, LeaseKeepAliveRequest(id: 7).encoded)
        try client.say(LeaseKeepAliveRequest(id: 8), on: stream)
        #expect(try client.take(stream, as: LeaseKeepAliveResponse.self).map(\.ttl) == [60, 0])
    }

    @Test func enablingAuthenticationEndsAnonymousRenewals() throws {
        let client = try TestClient(Node())
        client.node.found()
        let stream = client.open(.leaseKeepAlive)
        try Self.guardKeys(client)
        try client.say(LeaseKeepAliveRequest(id: 7), on: stream)
        #expect(Self.said(client.reply(stream)) == Self.nobody)
    }

    @Test func renewalsKeepTheTokenValid() throws {
        let (node, client) = try Self.guarded()
        let ann = try Self.logIn(client, "ann", "a")
        let stream = client.open(.leaseKeepAlive, fields: ann)
        for _ in 0..<2 {
            try client.say(LeaseKeepAliveRequest(id: 7), on: stream)
            node.pass(milliseconds: 160_000)
        }
        #expect(try client.call(.put, PutRequest(key: "a"), fields: ann).status == .ok)
    }

    /// Calls whose headers came before, and on a node that had not heard of it.
    @Test func whoBeganWhileItWasOffIsTurnedAwayAsWell() throws {
        let node = Node()
        node.found()
        let client = try TestClient(node)
        let methods: [EtcdMethod] = [
            .snapshot, .hash, .hashKV, .defragment, .moveLeader, .memberRemove, .createKeyspace,
            .listKeyspaces, .listUsers, .downgrade, .userList, .roleList, .authStatus,
        ]
        let streams = methods.map { client.open($0) }
        try client.exchange()
        try Self.guardKeys(try TestClient(node))
        for (method, stream) in zip(methods, streams) {
            client.http.finishRequest(stream, .empty)
            try client.exchange()
            #expect(Self.said(client.reply(stream)) == Self.nobody, "\(method)")
            #expect(client.reply(stream).messages.isEmpty, "\(method)")
        }
    }

    /// Told that he has no name, he would not know to log in again.
    @Test func aTokenThatCameWhileItWasOffIsStillOne() throws {
        let (node, client) = try Self.guarded()
        let root = try Self.logIn(client, "root", "r")
        #expect(try client.call(.authDisable, AuthDisableRequest(), fields: root).status == .ok)
        #expect(try client.call(.put, PutRequest(key: "a"), fields: root).status == .ok)
        let calls: [(StreamID, any WireMessage)] = [
            (client.open(.range, fields: root), RangeRequest(key: "a")),
            (client.open(.put, fields: root), PutRequest(key: "a")),
        ]
        try client.exchange()
        #expect(try TestClient(node).call(.authEnable, AuthEnableRequest()).status == .ok)
        for (stream, request) in calls {
            client.http.finishRequest(stream, request.encoded)
            try client.exchange()
            #expect(Self.said(client.reply(stream)) == Self.ended)
        }
    }

    @Test func aUserDoesWhatHisRolesAllow() throws {
        let (_, client) = try Self.guarded()
        let ann = try Self.logIn(client, "ann", "a")
        let root = try Self.logIn(client, "root", "r")
        #expect(try client.call(.put, PutRequest(key: "b"), fields: ann).status == .ok)
        #expect(Self.said(try client.call(.put, PutRequest(key: "c"), fields: ann)) == Self.denied)
        #expect(try client.call(.put, PutRequest(key: "c"), fields: root).status == .ok)
        let both = RangeRequest(key: "a", rangeEnd: "d")
        for serializable in [false, true] {
            var request = both
            request.serializable = serializable
            #expect(Self.said(try client.call(.range, request, fields: ann)) == Self.denied)
            #expect(Self.said(try client.call(.rangeStream, request, fields: ann)) == Self.denied)
            #expect(try client.call(.range, request, fields: root).status == .ok)
        }
        let nested = TxnRequest(success: [
            RequestOp(
                request: .requestTxn(TxnRequest(failure: [RequestOp(request: .requestRange(both))]))
            )
        ])
        #expect(Self.said(try client.call(.txn, nested, fields: ann)) == Self.denied)
        #expect(
            Self.said(try client.call(.snapshot, SnapshotRequest(), fields: ann)) == Self.denied
        )
        let bearer = [("authorization", "Bearer " + ann[0].1)]
        #expect(try client.call(.range, RangeRequest(key: "a"), fields: bearer).status == .ok)
    }

    @Test func locksAreTakenWhereKeysMayBeWritten() throws {
        let (_, client) = try Self.guarded()
        let ann = try Self.logIn(client, "ann", "a")
        #expect(try client.call(.lock, LockRequest(name: "a"), fields: ann).status == .ok)
        let refused = try client.call(.lock, LockRequest(name: "z"), fields: ann)
        #expect(Self.said(refused) == "2 etcdserver: permission denied")
    }

    /// Another lease's end would delete keys that the user may not write.
    @Test func aLeaseIsItsKeys() throws {
        let (_, client) = try Self.guarded()
        let ann = try Self.logIn(client, "ann", "a")
        let root = try Self.logIn(client, "root", "r")
        let grant = LeaseGrantRequest(ttl: 60, id: 7)
        #expect(try client.call(.leaseGrant, grant, fields: ann).status == .ok)
        #expect(try client.call(.put, PutRequest(key: "a", lease: 7), fields: ann).status == .ok)
        #expect(try client.call(.put, PutRequest(key: "z", lease: 7), fields: root).status == .ok)
        let again = try client.call(.put, PutRequest(key: "a", lease: 7), fields: ann)
        #expect(Self.said(again) == Self.denied)
        let revoked = try client.call(.leaseRevoke, LeaseRevokeRequest(id: 7), fields: ann)
        #expect(Self.said(revoked) == Self.denied)
        let told = LeaseTimeToLiveRequest(id: 7, keys: true)
        #expect(Self.said(try client.call(.leaseTimeToLive, told, fields: ann)) == Self.denied)
    }

    @Test func aWatchThatMayNotBeSaysWhy() throws {
        let (_, client) = try Self.guarded()
        let ann = try Self.logIn(client, "ann", "a")
        let stream = client.open(.watch, fields: ann)
        for end: ByteSlice in ["b", "\0"] {
            let create = WatchCreateRequest(key: "a", rangeEnd: end)
            try client.say(WatchRequest(requestUnion: .createRequest(create)), on: stream)
        }
        let answers = try client.take(stream, as: WatchResponse.self)
        #expect(answers.map(\.canceled) == [false, true])
        #expect(answers.last?.watchID == -1)
        let reason = "rpc error: code = PermissionDenied desc = etcdserver: permission denied"
        #expect(answers.last?.cancelReason == reason)
    }

    /// Clients then watch again, and hear what they may.
    @Test func aWatchTellsNothingThatItsUserMayReadNoLonger() throws {
        let node = Node()
        node.found()
        let client = try TestClient(node)
        let create = WatchCreateRequest(key: "a", rangeEnd: "c")
        let nobody = client.open(.watch)
        try client.say(WatchRequest(requestUnion: .createRequest(create)), on: nobody)
        try Self.guardKeys(client)
        let root = try Self.logIn(client, "root", "r")
        let streams = [try Self.logIn(client, "ann", "a"), root].map {
            client.open(.watch, fields: $0)
        }
        for stream in streams {
            try client.say(WatchRequest(requestUnion: .createRequest(create)), on: stream)
        }
        #expect(try client.call(.put, PutRequest(key: "a"), fields: root).status == .ok)
        #expect(client.reply(nobody).status == .unavailable)
        #expect(client.reply(nobody).messages.count == 1)
        #expect(streams.map { client.reply($0).messages.count } == [2, 2])
        let revoke = AuthUserRevokeRoleRequest(name: "ann", role: "ac")
        #expect(try client.call(.userRevokeRole, revoke, fields: root).status == .ok)
        #expect(try client.call(.put, PutRequest(key: "a"), fields: root).status == .ok)
        #expect(streams.map { client.reply($0).status } == [.unavailable, nil])
        #expect(streams.map { client.reply($0).messages.count } == [2, 3])
    }

    @Test func tokensEndWithThePasswordAndWithTime() throws {
        let (node, client) = try Self.guarded()
        let ann = try Self.logIn(client, "ann", "a")
        node.memory.clock.milliseconds += 50
        let unused = try Self.logIn(client, "ann", "a")
        let read = RangeRequest(key: "a")
        // Used every four minutes, it is good for ever; the other one for five.
        for _ in 0..<3 {
            node.memory.clock.milliseconds += 240_000
            node.pass(milliseconds: 240_000)
            #expect(try client.call(.range, read, fields: ann).status == .ok)
        }
        #expect(Self.said(try client.call(.range, read, fields: unused)) == Self.ended)
        let root = try Self.logIn(client, "root", "r")
        let change = AuthUserChangePasswordRequest(name: "ann", password: "new")
        #expect(try client.call(.userChangePassword, change, fields: root).status == .ok)
        #expect(Self.said(try client.call(.range, read, fields: ann)) == Self.ended)
        let wrong = try client.call(.authenticate, AuthenticateRequest(name: "ann", password: "a"))
        #expect(wrong.message.contains("authentication failed"))
        _ = try Self.logIn(client, "ann", "new")
    }

    /// The keyspace's own time has not advanced, as after a restart of an idle cluster.
    @Test func tokensExpireWhileTheKeyspacesTimeStandsStill() throws {
        let (node, client) = try Self.guarded()
        let (ann, read) = (try Self.logIn(client, "ann", "a"), RangeRequest(key: "a"))
        node.memory.clock.milliseconds += 301_000
        #expect(Self.said(try client.call(.range, read, fields: ann)) == Self.ended)
    }

    /// Also those of an earlier time in which it was on.
    @Test func offAndOnAgainEndsAllTokens() throws {
        let (_, client) = try Self.guarded()
        let root = try Self.logIn(client, "root", "r")
        #expect(try client.call(.authDisable, AuthDisableRequest(), fields: root).status == .ok)
        #expect(try client.call(.put, PutRequest(key: "z"), fields: root).status == .ok)
        #expect(try client.call(.authEnable, AuthEnableRequest()).status == .ok)
        // The test's randomness is none, so the keys are alike: the revision is not.
        let status = try client.call(.authStatus, AuthStatusRequest())
        #expect(Self.said(status) == Self.nobody)
    }

    /// Else any user could undo it, by a login at the right moment.
    @Test func aLoginUnderWayDoesNotEnableWhatRootDisables() throws {
        let (node, client) = try Self.guarded()
        let root = try Self.logIn(client, "root", "r")
        node.areWorkersPaused = true
        let other = try TestClient(node)
        let stream = other.open(.authenticate)
        other.http.finishRequest(stream, AuthenticateRequest(name: "ann", password: "a").encoded)
        try other.exchange()
        #expect(node.workers.waitingCount == 1)
        #expect(try client.call(.authDisable, AuthDisableRequest(), fields: root).status == .ok)
        node.areWorkersPaused = false
        try other.exchange()
        #expect(other.replies[stream]?.message == "etcdserver: authentication is not enabled")
        #expect(try client.call(.put, PutRequest(key: "z")).status == .ok)
    }

    /// Who logs in on one node and goes on at the next may be there before his user is.
    @Test func aUserWhomThisNodeDoesNotKnowYetIsNotSentAway() throws {
        let (node, client) = try Self.guarded()
        let access = try #require(node.keyspace?.access)
        for (later, status) in [(0 as UInt64, GRPCStatusCode.unauthenticated), (1, .ok)] {
            let now = node.memory.clock.milliseconds
            let token = LoginToken(login: Login(access.revision + later), issuedAt: now)
                .text(signedBy: access.tokenKey)
            let fields = [("token", token)]
            #expect(try client.call(.status, StatusRequest(), fields: fields).status == status)
            let read = RangeRequest(key: "a", serializable: true)
            #expect(Self.said(try client.call(.range, read, fields: fields)) == Self.ended)
            let snapshot = try client.call(.snapshot, SnapshotRequest(), fields: fields)
            #expect(Self.said(snapshot) == Self.ended)
        }
    }

    @Test func usersSeeThemselvesAlone() throws {
        let (_, client) = try Self.guarded()
        let ann = try Self.logIn(client, "ann", "a")
        let own: AuthUserGetResponse = try client.call(
            .userGet,
            AuthUserGetRequest(name: "ann"),
            fields: ann
        )
        #expect(own.roles == ["ac"])
        #expect(
            try client.call(.roleGet, AuthRoleGetRequest(role: "ac"), fields: ann).status == .ok
        )
        for (method, request) in [
            (EtcdMethod.userGet, AuthUserGetRequest(name: "root") as any WireMessage),
            (.roleGet, AuthRoleGetRequest(role: "root")), (.userList, AuthUserListRequest()),
            (.roleAdd, AuthRoleAddRequest(name: "x")),
        ] {
            #expect(Self.said(try client.call(method, request, fields: ann)) == Self.denied)
        }
    }

    /// In JSON by a header that browsers and scripts know.
    @Test func theGatewayTakesAnAuthorization() throws {
        let (node, client) = try Self.guarded()
        let ann = try Self.logIn(client, "ann", "a")
        let plain = try RawClient(node)
        for (header, status) in [
            ("", "400 Bad Request"), ("Authorization: x\r\n", "401 Unauthorized"),
            ("Authorization: \(ann[0].1)\r\n", "200 OK"),
        ] {
            let request =
                "POST /v3/kv/range HTTP/1.1\r\nHost: a\r\n\(header)Content-Length: 14\r\n\r\n"
                + #"{"key":"YQ=="}"#
            try plain.send(Array(request.utf8))
            for _ in 0..<4 { node.turn() }
            #expect(try plain.takeText().hasPrefix("HTTP/1.1 \(status)"), "\(header)")
        }
    }
}

@Suite struct LoginTokenTests {
    private static let token = LoginToken(login: Login(12), issuedAt: 1 << 40)

    @Test func itIsKnownByItsSignature() {
        let text = ByteSlice(Self.token.text(signedBy: "key"))
        #expect(LoginToken(text, signedBy: "key") == Self.token)
        #expect(LoginToken(text, signedBy: "other") == nil)
        #expect(LoginToken(text, signedBy: "") == nil)
    }

    @Test func itsFormIsPinned() {
        #expect(Self.token.text(signedBy: "key").hasPrefix("c.w10000000000."))
    }

    @Test func whateverIsChangedItIsNone() {
        let text = ByteSlice(Self.token.text(signedBy: "key")).array
        for place in text.indices {
            for byte in [UInt8(ascii: "0"), UInt8(ascii: "."), 0xff, text[place] ^ 0x20]
            where byte != text[place] {
                var changed = text
                changed[place] = byte
                #expect(LoginToken(ByteSlice(changed), signedBy: "key") == nil)
            }
            #expect(LoginToken(ByteSlice(Array(text[..<place])), signedBy: "key") == nil)
        }
    }
}
