import MartletKeyspace
import MartletModel

extension AccessTable {
    /// Enabled, with its root.
    static var guarded: AccessTable {
        var table = AccessTable()
        table.add("root")
        table.grant("root", to: "root")
        _ = table.refusal(of: .enable(AuthEnableRequest()))
        return table
    }

    /// Carries a change out, or says why not.
    mutating func refusal(of change: AccessChange.Change) -> AccessRefusal? {
        let credential = UserCredential(mechanism: 1, iterations: 1)
        do throws(AccessRefusal) {
            try apply(AccessChange(change: change, credential: credential, tokenKey: "key"))
            return nil
        } catch {
            return error
        }
    }

    mutating func add(_ user: String) {
        _ = refusal(of: .addUser(AuthUserAddRequest(name: user)))
    }

    mutating func addRole(_ role: String) {
        _ = refusal(of: .addRole(AuthRoleAddRequest(name: role)))
    }

    mutating func grant(_ role: String, to user: String) {
        _ = refusal(of: .grantRole(AuthUserGrantRoleRequest(user: user, role: role)))
    }
}

extension AccessChange.Change {
    static func permit(
        _ role: String,
        _ kind: Permission.Kind,
        _ key: ByteSlice,
        to end: ByteSlice = ""
    ) -> AccessChange.Change {
        let permission = Permission(permType: kind, key: key, rangeEnd: end)
        return .grantPermission(AuthRoleGrantPermissionRequest(name: role, perm: permission))
    }
}
