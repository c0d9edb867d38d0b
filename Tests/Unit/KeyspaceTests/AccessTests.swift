import MartletModel
import Testing

@testable import MartletKeyspace

/// Commands are allowed or refused when they are applied, by the users as of then.
@Suite struct AccessTests {
    /// Enabled, with ann, who may read [a, c) and write [b, d).
    private static func guarded() throws -> (Keyspace, ann: Login, root: Login) {
        var keyspace = Keyspace()
        let credential = UserCredential(mechanism: 1, iterations: 1)
        let read = Permission(permType: .read, key: "a", rangeEnd: "c")
        let write = Permission(permType: .write, key: "b", rangeEnd: "d")
        let changes: [AccessChange.Change] = [
            .addUser(AuthUserAddRequest(name: "root")),
            .grantRole(AuthUserGrantRoleRequest(user: "root", role: "root")),
            .addUser(AuthUserAddRequest(name: "ann")),
            .addRole(AuthRoleAddRequest(name: "r")),
            .grantPermission(AuthRoleGrantPermissionRequest(name: "r", perm: read)),
            .grantPermission(AuthRoleGrantPermissionRequest(name: "r", perm: write)),
            .grantRole(AuthUserGrantRoleRequest(user: "ann", role: "r")),
            .enable(AuthEnableRequest()),
        ]
        for change in changes {
            let change = AccessChange(change: change, credential: credential, tokenKey: "key")
            #expect(keyspace.apply(.changeAccess(change), at: .zero).error == nil)
        }
        let ann = try #require(keyspace.access.user(named: "ann"))
        let root = try #require(keyspace.access.user(named: "root"))
        return (keyspace, Login(ann.login), Login(root.login))
    }

    @Test func eachOperationTakesItsRights() throws {
        let (keyspace, ann, root) = try Self.guarded()
        let cases: [(KeyspaceCommand, isAllowed: Bool)] = [
            (.put(PutRequest(key: "c")), true),
            (.put(PutRequest(key: "a")), false),
            // To see what was there takes the right to read.
            (.put(PutRequest(key: "c", prevKv: true)), false),
            (.put(PutRequest(key: "b", prevKv: true)), true),
            (.deleteRange(DeleteRangeRequest(key: "b", rangeEnd: "d")), true),
            (.deleteRange(DeleteRangeRequest(key: "b", rangeEnd: "d", prevKv: true)), false),
            (.txn(TxnRequest(success: [.put("c")], failure: [.range("c")])), false),
            (.txn(TxnRequest(success: [.txn(then: [.txn(else: [.range("c")])])])), false),
            (.txn(TxnRequest(compare: [Compare(key: "c")], success: [.put("c")])), false),
            (.txn(TxnRequest(compare: [Compare(key: "a")], success: [.put("c")])), true),
            (.compact(CompactionRequest(revision: 1)), false),
            (.leaseGrant(LeaseGrantRequest(ttl: 5, id: 2)), true),
            (.changeAccess(AccessChange(change: .disable(AuthDisableRequest()))), false),
        ]
        for (command, isAllowed) in cases {
            var copy = keyspace
            let refusal = copy.apply(command, at: .zero, by: ann).error
            #expect((refusal == .access(.permissionDenied)) == !isAllowed, "\(command)")
            #expect(copy.apply(command, at: .zero).error == .access(.notLoggedIn))
            #expect(copy.apply(command, at: .zero, by: .ended).error == .access(.loginEnded))
            copy = keyspace
            #expect(copy.apply(command, at: .zero, by: root).error == nil, "\(command)")
        }
    }

    /// Whoever ends a lease deletes its keys, and whoever joins it can tell when they end.
    @Test func aLeaseTakesTheRightToAllItsKeys() throws {
        var (keyspace, ann, root) = try Self.guarded()
        let grant = LeaseGrantRequest(ttl: 60, id: 7)
        #expect(keyspace.apply(.leaseGrant(grant), at: .zero, by: ann).error == nil)
        let join = PutRequest(key: "c", lease: 7)
        let many = TxnRequest(success: [RequestOp(request: .requestPut(join)), .put("b")])
        for (key, isAllowed) in [("b" as ByteSlice, true), ("bb", true), ("d", false)] {
            let put = PutRequest(key: key, lease: 7)
            #expect(keyspace.apply(.put(put), at: .zero, by: root).error == nil)
            for command: KeyspaceCommand in [
                .put(join), .txn(many), .leaseRevoke(LeaseRevokeRequest(id: 7)),
            ] {
                var copy = keyspace
                let refusal = copy.apply(command, at: .zero, by: ann).error
                #expect((refusal == nil) == isAllowed, "\(key) \(command)")
            }
        }
        #expect(throws: KeyspaceError.access(.permissionDenied)) {
            try keyspace.authorizeKeys(of: LeaseID(7), by: ann)
        }
    }

    @Test func theServersOwnCommandsNeedNoUser() throws {
        var (keyspace, _, _) = try Self.guarded()
        #expect(keyspace.apply(.advanceTime, at: GroupTime(1)).error == nil)
        #expect(keyspace.apply(.expireLeases([LeaseID(1)]), at: GroupTime(2)).error == nil)
        #expect(keyspace.apply(.put(PutRequest(key: "z")), at: .zero, by: .server).error == nil)
    }

    /// In etcd before 3.5.36, whoever came while an alarm was raised was let in.
    @Test func alarmsLetNobodyIn() throws {
        var (keyspace, ann, _) = try Self.guarded()
        let alarm = AlarmRequest(action: .activate, memberID: 1, alarm: .noSpace)
        #expect(keyspace.apply(.alarm(alarm), at: .zero).error == nil)
        let delete = KeyspaceCommand.deleteRange(DeleteRangeRequest(key: "a"))
        #expect(keyspace.apply(delete, at: .zero, by: ann).error == .access(.permissionDenied))
        #expect(keyspace.apply(.put(PutRequest(key: "c")), at: .zero, by: ann).error == .noSpace)
    }

    @Test func usersAreInTheHash() throws {
        let (keyspace, _, _) = try Self.guarded()
        #expect(keyspace.contentHash != Keyspace().contentHash)
    }
}
