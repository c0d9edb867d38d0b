import MartletKeyspace
import MartletModel
import Testing

/// Users and roles, in etcd's own checks and order.
@Suite struct AccessTableTests {
    @Test func itBeginsAtRevisionOneAndOff() {
        let table = AccessTable()
        #expect(table.revision == 1)
        #expect(!table.isEnabled)
        #expect(table.records(withTokenKey: true).isEmpty)
    }

    @Test func nobodyCanShutHimselfOut() {
        var table = AccessTable()
        #expect(table.refusal(of: .enable(AuthEnableRequest())) == .rootUserMissing)
        table.add("root")
        #expect(table.refusal(of: .enable(AuthEnableRequest())) == .rootRoleMissing)
        table.grant("root", to: "root")
        #expect(table.refusal(of: .enable(AuthEnableRequest())) == nil)
        #expect(table.isEnabled)
        for change: AccessChange.Change in [
            .deleteUser(AuthUserDeleteRequest(name: "root")),
            .revokeRole(AuthUserRevokeRoleRequest(name: "root", role: "root")),
            .deleteRole(AuthRoleDeleteRequest(role: "root")),
        ] {
            #expect(table.refusal(of: change) == .invalidManagement)
        }
    }

    @Test func mistakesAreToldAndChangeNothing() {
        var table = AccessTable()
        table.add("ann")
        table.addRole("reader")
        let before = table
        let cases: [(AccessChange.Change, AccessRefusal)] = [
            (.addUser(AuthUserAddRequest()), .userNameEmpty),
            (.addUser(AuthUserAddRequest(name: "ann")), .userExists),
            (.deleteUser(AuthUserDeleteRequest(name: "bob")), .userNotFound),
            (.changePassword(AuthUserChangePasswordRequest(name: "bob")), .userNotFound),
            (.grantRole(AuthUserGrantRoleRequest(user: "bob", role: "x")), .userNotFound),
            (.grantRole(AuthUserGrantRoleRequest(user: "ann", role: "x")), .roleNotFound),
            (.revokeRole(AuthUserRevokeRoleRequest(name: "ann", role: "reader")), .roleNotGranted),
            (.addRole(AuthRoleAddRequest()), .roleNameEmpty),
            (.addRole(AuthRoleAddRequest(name: "reader")), .roleExists),
            (.deleteRole(AuthRoleDeleteRequest(role: "x")), .roleNotFound),
            (.grantPermission(AuthRoleGrantPermissionRequest(name: "x")), .permissionNotGiven),
            (.permit("x", .read, "b", to: "a"), .invalidManagement),
            (.permit("reader", .read, ""), .invalidManagement),
            (.permit("x", .read, "a"), .roleNotFound),
            (
                .revokePermission(AuthRoleRevokePermissionRequest(role: "reader", key: "a")),
                .permissionNotGranted
            ),
        ]
        for (change, refusal) in cases { #expect(table.refusal(of: change) == refusal) }
        #expect(table == before)
    }

    @Test func aRoleThatIsDeletedIsTakenFromItsUsers() {
        var table = AccessTable()
        table.add("ann")
        table.addRole("b")
        table.addRole("a")
        table.grant("b", to: "ann")
        table.grant("a", to: "ann")
        let revision = table.revision
        table.grant("a", to: "ann")
        #expect(table.revision == revision)
        #expect(table.user(named: "ann")?.roles == ["a", "b"])
        #expect(table.refusal(of: .deleteRole(AuthRoleDeleteRequest(role: "b"))) == nil)
        #expect(table.user(named: "ann")?.roles == ["a"])
        #expect(table.roleNames == ["a"])
    }

    @Test func aPermissionOnTheSameRangeIsReplaced() {
        var table = AccessTable()
        table.addRole("r")
        #expect(table.refusal(of: .permit("r", .read, "b", to: "c")) == nil)
        #expect(table.refusal(of: .permit("r", .write, "a")) == nil)
        #expect(table.refusal(of: .permit("r", .readWrite, "b", to: "c")) == nil)
        #expect(
            table.permissions(of: "r") == [
                Permission(permType: .write, key: "a"),
                Permission(permType: .readWrite, key: "b", rangeEnd: "c"),
            ]
        )
    }

    @Test func loginsEndWithThePasswordAndTheUser() throws {
        var table = AccessTable.guarded
        table.add("ann")
        let first = try #require(table.user(named: "ann"))
        #expect(table.user(of: Login(first.login)) == first)
        let change = AuthUserChangePasswordRequest(name: "ann")
        #expect(table.refusal(of: .changePassword(change)) == nil)
        #expect(table.user(of: Login(first.login)) == nil)
        let second = try #require(table.user(named: "ann"))
        #expect(table.refusal(of: .deleteUser(AuthUserDeleteRequest(name: "ann"))) == nil)
        table.add("ann")
        #expect(table.user(of: Login(second.login)) == nil)
        #expect(throws: AccessRefusal.loginEnded) { try table.permit(for: Login(second.login)) }
    }

    @Test func itComesBackFromItsRecords() throws {
        var table = AccessTable.guarded
        table.add("ann")
        table.addRole("r")
        table.grant("r", to: "ann")
        _ = table.refusal(of: .permit("r", .readWrite, "a", to: "\0"))
        var copy = AccessTable()
        for record in table.records(withTokenKey: true) { try copy.restore(record) }
        #expect(copy == table)
        var restored = AccessTable()
        for record in table.records(withTokenKey: false) { try restored.restore(record) }
        #expect(restored.tokenKey.isEmpty)
        #expect(restored.isEnabled)
        // The first who logs in brings a key.
        try restored.apply(AccessChange(tokenKey: "new"))
        #expect(restored.tokenKey == "new")
        #expect(restored.revision == table.revision)
        try restored.apply(AccessChange(tokenKey: "other"))
        #expect(restored.tokenKey == "new")
    }

    /// Anybody who logs in may bring a key, also when `root` has just switched authentication off.
    @Test func aKeyForTokensEnablesNothing() throws {
        var table = AccessTable.guarded
        #expect(table.refusal(of: .disable(AuthDisableRequest())) == nil)
        try table.apply(AccessChange(tokenKey: "new"))
        #expect(!table.isEnabled)
        #expect(table.tokenKey.isEmpty)
        #expect(throws: AccessRefusal.malformed) { try table.apply(AccessChange()) }
    }

    /// Numbers that mean nobody, or the server, are no user's.
    @Test func loginsOfNobodyAreNotRestored() throws {
        for login in [Login.none, .ended, .server] {
            var table = AccessTable()
            #expect(throws: AccessRefusal.malformed) {
                let settings = AccessSettings(revision: max(login.number, 5))
                try table.restore(AccessRecord(record: .settings(settings)))
                let user = AccessUser(login: login.number, name: "ann")
                try table.restore(AccessRecord(record: .user(user)))
            }
        }
    }

    @Test func recordsThatNoTableWroteAreRefused() throws {
        let table = AccessTable.guarded
        let records = table.records(withTokenKey: true)
        for wrong in [records + records, Array(records.reversed())] {
            var copy = AccessTable()
            #expect(throws: AccessRefusal.malformed) {
                for record in wrong { try copy.restore(record) }
            }
        }
    }

    @Test func theRolesHaveALimit() throws {
        var table = AccessTable()
        let name = String(repeating: "n", count: 1 << 20)
        for number in 0..<15 { table.addRole("\(number)" + name) }
        #expect(table.refusal(of: .addRole(AuthRoleAddRequest(name: "x" + name))) == .tooMany)
        #expect(table.roleNames.count == 15)
        #expect(table.refusal(of: .deleteRole(AuthRoleDeleteRequest(role: "1" + name))) == nil)
    }
}
