internal import MartletCryptography
internal import MartletEtcdWire
public import MartletModel

/// The users and roles in etcd's database, and whether authentication is enabled.
public struct EtcdAccess: Sendable {
    public private(set) var isEnabled = false
    public private(set) var users: [AccessUser] = []
    public private(set) var roles: [AccessRole] = []
    private var revision: UInt64 = 1
    private var byteCount = 0

    /// The users whose password hashes Martlet does not check, so that they need new passwords.
    public var usersWithUnusablePasswords: [String] {
        users.filter { $0.credential.map { BcryptHash(text: $0.storedKey) == nil } == true }.map(
            \.name
        )
    }

    /// Empty if etcd has no users and no roles.
    var records: [AccessRecord] {
        guard isEnabled || !users.isEmpty || !roles.isEmpty else { return [] }
        let settings = AccessSettings(
            revision: max(revision, users.last?.login ?? 1),
            isEnabled: isEnabled
        )
        return [AccessRecord(record: .settings(settings))]
            + users.map { AccessRecord(record: .user($0)) }
            + roles.map { AccessRecord(record: .role($0)) }
    }

    init(settings: BoltCursor, users: BoltCursor, roles: BoltCursor) throws(EtcdSnapshotError) {
        var (settings, users, roles) = (settings, users, roles)
        while let entry = try settings.next() {
            if entry.key == "authEnabled" { isEnabled = entry.value == "\u{1}" }
            var reader = ByteReader(entry.value)
            if entry.key == "authRevision", let stored = try? reader.integer(UInt64.self) {
                revision = stored.byteSwapped
            }
        }
        while let entry = try users.next() { add(try decode(entry, as: StoredEtcdUser.self)) }
        while let entry = try roles.next() {
            let role = try decode(entry, as: AccessRole.self)
            self.roles.append(role)
        }
        // Swift orders and compares names by their Unicode normal form, and etcd by their bytes.
        self.roles.sort { $0.name < $1.name }
        guard Set(self.users.map(\.name)).count == self.users.count else {
            throw .malformed("two users have the same name in Unicode's normal form")
        }
    }

    private mutating func decode<Message: WireMessage>(
        _ entry: BoltCursor.Entry,
        as type: Message.Type
    ) throws(EtcdSnapshotError) -> Message {
        byteCount += entry.key.count + entry.value.count
        guard byteCount <= EtcdSnapshotLimits.accessBytesMax else {
            throw .malformed("too many users or roles")
        }
        do throws(DecodeError) {
            return try Message(decoding: entry.value.compacted)
        } catch {
            throw .malformed("invalid user or role: \(error)")
        }
    }

    private mutating func add(_ stored: StoredEtcdUser) {
        // Logins count from 2, as if the users had been added in this order.
        var user = AccessUser(
            login: UInt64(users.count) + 2,
            name: stored.name,
            roles: stored.roles
        )
        if stored.options?.noPassword != true {
            // An unusable hash is dropped, but leaves a credential that a new password can replace.
            let hash = BcryptHash(text: stored.password) == nil ? .empty : stored.password
            user.credential = UserCredential(mechanism: BcryptHash.mechanism, storedKey: hash)
        }
        users.append(user)
    }
}
