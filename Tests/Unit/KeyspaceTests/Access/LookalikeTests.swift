import MartletKeyspace
import MartletModel
import Testing

struct LookalikeTests {
    @Test func aLookalikeIsNotFoundButOldLogEntriesStillApply() {
        var table = AccessTable.guarded
        table.add("Kim")
        table.addRole("Keys")
        let (user, role) = ("\u{212a}im", "\u{212a}eys")
        #expect(table.user(named: user) == nil && table.permissions(of: role) == nil)
        let changes: [AccessChange.Change] = [
            .addUser(AuthUserAddRequest(name: user)),
            .grantRole(AuthUserGrantRoleRequest(user: "Kim", role: "Keys")),
            .grantRole(AuthUserGrantRoleRequest(user: "Kim", role: role)),
            .deleteUser(AuthUserDeleteRequest(name: user)),
        ]
        #expect(changes.map(table.lookalikeRefusal) == [nil, nil, .roleNotFound, .userNotFound])
        let applied = changes.map { table.refusal(of: $0) }
        #expect(applied == [.userExists, nil, nil, nil])
    }
}
