public import MartletModel

// Access: who may log in to a keyspace, and which of its keys they may read and write.
//
// Users have roles, roles have permissions on ranges of keys: etcd's authentication. The table is part
// of the keyspace's state, changed by commands of its log, so that every node refuses the same commands.
//
//   AccessTable            users, roles, and what is looked up
//   AccessTable+Changes    what etcd's Auth service changes
//   AccessTable+Records    out as a snapshot's records, and back
//   Permit                 what somebody who has logged in may do
//   KeySpan                ranges of keys, and their unions
//
// It knows no passwords: whoever proposes a change has made of them what is kept, and whoever lets a user
// in has compared them. Nor does it know tokens, but only the key that signs them.

/// The users and roles of a keyspace.
public struct AccessTable: Sendable, Equatable {
    /// Counts what was changed; etcd begins with one.
    public internal(set) var revision: UInt64 = 1

    /// Whether whoever does something must have logged in.
    public internal(set) var isEnabled = false

    /// Signs the tokens of those who have logged in; empty until somebody has while it is enabled.
    public internal(set) var tokenKey = ByteSlice.empty

    /// Sorted by their logins; a new one is always the highest.
    var users: [AccessUser] = []

    /// Sorted by name.
    var roles: [Role] = []

    /// The user, and the role, that authentication cannot do without.
    static let root = "root"

    public init() {}

    public var hasUsers: Bool { !users.isEmpty }

    /// The user whose name has exactly these bytes.
    public func user(named name: String) -> AccessUser? {
        users.first { $0.name.utf8.elementsEqual(name.utf8) }
    }

    /// Nil once the password was changed or the user deleted.
    public func user(of login: Login) -> AccessUser? {
        let place = users.place(of: login.number, by: \.login)
        return place < users.count && users[place].login == login.number ? users[place] : nil
    }

    /// The first of the users' credentials that `convert` accepts.
    public func firstCredential<Value>(_ convert: (UserCredential) -> Value?) -> Value? {
        for user in users {
            if let value = user.credential.flatMap(convert) { return value }
        }
        return nil
    }

    /// As etcd lists them: by name.
    public var userNames: [String] { users.map(\.name).sorted() }

    public var roleNames: [String] { roles.map(\.name) }

    /// A role's permissions in the order of their keys; nil if there is no such role.
    public func permissions(of role: String) -> [Permission]? {
        self.role(named: role).flatMap {
            $0.name.utf8.elementsEqual(role.utf8) ? $0.permissions : nil
        }
    }

    /// About how much memory all of it takes.
    public var byteCount: Int {
        users.reduce(0) { $0 + $1.byteCount } + roles.reduce(0) { $0 + $1.byteCount }
    }

    /// The role with this or a canonically equivalent name, as changes and grants refer to it
    /// (docs/design/access-control.md).
    func role(named name: String) -> Role? {
        let place = roles.place(of: name, by: \.name)
        return place < roles.count && roles[place].name == name ? roles[place] : nil
    }
}

extension AccessUser {
    /// Whether the user may do everything; the role `root` needs no record to be one.
    public var isRoot: Bool { roles.contains(AccessTable.root) }

    fileprivate var byteCount: Int {
        roles.reduce(AccessLimits.recordOverheadBytes + name.utf8.count) { $0 + $1.utf8.count }
    }
}

/// A role, with the keys that its permissions make together.
struct Role: Sendable, Equatable {
    let name: String

    /// Sorted by key; those of one key as they were granted.
    let permissions: [Permission]

    let readable: KeyCover
    let writable: KeyCover

    init(name: String, permissions: [Permission] = []) {
        self.name = name
        self.permissions = permissions
        readable = Self.cover(permissions) { $0 == .read || $0 == .readWrite }
        writable = Self.cover(permissions) { $0 == .write || $0 == .readWrite }
    }

    private static func cover(
        _ permissions: [Permission],
        where isMeant: (Permission.Kind) -> Bool
    ) -> KeyCover {
        KeyCover(
            permissions.filter { isMeant($0.permType) }
                .map { KeySpan(key: $0.key, rangeEnd: $0.rangeEnd) }
        )
    }

    fileprivate var byteCount: Int {
        permissions.reduce(AccessLimits.recordOverheadBytes + name.utf8.count) {
            $0 + AccessLimits.recordOverheadBytes + $1.key.count + $1.rangeEnd.count
        }
    }
}
