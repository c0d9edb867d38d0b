public import MartletCryptography
public import MartletModel

/// Who may log in to Kafka's port, and what is kept of their passwords.
public struct UserTable: Sendable, Equatable {
    /// Sorted by name.
    public private(set) var users: [UserRecord]

    /// Makes the salts of users that do not exist: a secret, and the same on every node.
    ///
    /// That of the first change; empty before, when nobody exists and there is nothing to hide.
    public private(set) var seed: ByteSlice

    public init(users: [UserRecord] = [], seed: ByteSlice = .empty) {
        self.users = users.sorted { $0.name < $1.name }
        self.seed = seed
    }

    /// The user whose name has exactly these bytes.
    public subscript(name: String) -> UserRecord? {
        self[slotOf: name].flatMap { ExactName($0.name) == ExactName(name) ? $0 : nil }
    }

    /// The user with this name or a lookalike, which is the one that the controller changes
    /// (docs/design/access-control.md).
    subscript(slotOf name: String) -> UserRecord? {
        let place = users.place(of: name, by: \.name)
        return place < users.count && users[place].name == name ? users[place] : nil
    }

    /// What a client is held against that wants to log in as that user.
    ///
    /// If there is no such user, or none with that mechanism, nobody can tell from this, and no
    /// password opens it.
    public func credential(of name: String, _ mechanism: SCRAMMechanism) -> SCRAMCredential {
        self[name]?.credential(mechanism) ?? decoy(for: name, mechanism)
    }

    /// For PLAIN, which tells the password itself: the strongest credential will do.
    public func credential(of name: String) -> SCRAMCredential {
        self[name]?.credentials.last ?? decoy(for: name, nil)
    }

    /// Like the credential of one of the users, and for each name of the same one.
    private func decoy(for name: String, _ mechanism: SCRAMMechanism?) -> SCRAMCredential {
        let choice = SCRAMCredential.decoyNumber(of: name, seed: seed)
        let user = users.isEmpty ? nil : users[Int(choice % UInt64(users.count))]
        let model = mechanism.flatMap { user?.credential($0) } ?? user?.credentials.last
        return SCRAMCredential.decoy(
            for: name,
            mechanism ?? model?.mechanism ?? .sha512,
            like: model,
            seed: seed
        )
    }

    mutating func put(_ user: UserRecord, seed: ByteSlice) {
        if self.seed.isEmpty { self.seed = seed }
        let place = users.place(of: user.name, by: \.name)
        if place < users.count, users[place].name == user.name {
            users[place] = user
        } else {
            users.insert(user, at: place)
        }
    }

    mutating func drop(_ name: String) { users.removeAll { $0.name == name } }
}

/// One user of Kafka's port.
public struct UserRecord: Sendable, Equatable {
    public var name: String

    /// At least one, one a mechanism, sorted by it.
    public var credentials: [SCRAMCredential]

    public var tagged = TaggedFields()

    public init(name: String, credentials: [SCRAMCredential]) {
        self.name = name
        self.credentials = credentials.sorted { $0.mechanism < $1.mechanism }
    }

    public func credential(_ mechanism: SCRAMMechanism) -> SCRAMCredential? {
        credentials.first { $0.mechanism == mechanism }
    }

    /// A user's name is any text without control characters.
    public static func isSound(_ name: String) -> Bool {
        (1...Limits.userNameBytesMax).contains(name.utf8.count)
            && name.utf8.allSatisfy { $0 >= 0x20 && $0 != 0x7f }
    }
}

/// What is to become of a user's credentials.
public struct UserChange: Sendable, Equatable {
    public var name: String

    /// In place of those of the same mechanisms.
    public var credentials: [SCRAMCredential]
    public var removed: [SCRAMMechanism]
    public var condition: Condition

    /// Made by chance by whoever asks; the first one stays.
    public var seed: ByteSlice

    /// What must be so, or nothing changes.
    public enum Condition: UInt8, Sendable {
        case none
        case userIsNew
        case userExists
    }

    public init(
        name: String,
        credentials: [SCRAMCredential],
        removed: [SCRAMMechanism] = [],
        condition: Condition = .none,
        seed: ByteSlice
    ) {
        self.name = name
        self.credentials = credentials
        self.removed = removed
        self.condition = condition
        self.seed = seed
    }
}
