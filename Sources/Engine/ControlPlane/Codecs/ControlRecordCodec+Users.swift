internal import MartletBytes
internal import MartletController
internal import MartletCryptography

// The bytes of users: name · credentials; of a credential: its mechanism (1), iterations, salt, and two
// keys. All users of an image stand at its end, behind the seed of those that do not exist.
extension ControlRecordCodec {
    static func encode(_ change: UserChange, into writer: inout ByteWriter) {
        writer.lengthPrefixed(ByteSlice(change.name))
        encode(change.credentials, into: &writer)
        writer.varint(UInt64(change.removed.count))
        for mechanism in change.removed { writer.byte(mechanism.rawValue) }
        writer.byte(change.condition.rawValue)
        writer.lengthPrefixed(change.seed)
    }

    static func userChange(from reader: inout ByteReader) throws(DecodeError) -> UserChange {
        let name = try reader.lengthPrefixed().text
        let credentials = try credentials(from: &reader)
        var removed: [SCRAMMechanism] = []
        for _ in 0..<(try count(from: &reader, limit: SCRAMMechanism.allCases.count)) {
            removed.append(try mechanism(from: &reader))
        }
        let number = try reader.byte()
        guard let condition = UserChange.Condition(rawValue: number) else {
            throw .malformed("condition \(number) of a user's change")
        }
        return UserChange(
            name: name,
            credentials: credentials,
            removed: removed,
            condition: condition,
            seed: try reader.lengthPrefixed().compacted
        )
    }

    static func encode(_ owner: LoginOwner, deletedAt time: Int64, into writer: inout ByteWriter) {
        let (tag, name): (UInt8, String) =
            switch owner {
            case .user(let name): (0, name)
            case .tenant(let name): (1, name)
            }
        writer.byte(tag)
        writer.lengthPrefixed(ByteSlice(name))
        writer.varint(UInt64(bitPattern: time))
    }

    static func ownerDeletion(from reader: inout ByteReader) throws(DecodeError) -> ClusterRecord {
        let (tag, name) = (try reader.byte(), try reader.lengthPrefixed().text)
        guard tag <= 1 else { throw .malformed("kind \(tag) of a deleted login owner") }
        let time = Int64(bitPattern: try reader.varint())
        return .ownerDeleted(tag == 0 ? .user(name) : .tenant(name), at: time)
    }

    static func encode(_ table: UserTable, into writer: inout ByteWriter) {
        writer.lengthPrefixed(table.seed)
        writer.varint(UInt64(table.users.count))
        for user in table.users {
            writer.lengthPrefixed(ByteSlice(user.name))
            encode(user.credentials, into: &writer)
        }
    }

    static func userTable(from reader: inout ByteReader) throws(DecodeError) -> UserTable {
        let seed = try reader.lengthPrefixed().compacted
        var users: [UserRecord] = []
        for _ in 0..<(try count(from: &reader, limit: Controller.usersMax)) {
            let name = try reader.lengthPrefixed().text
            users.append(UserRecord(name: name, credentials: try credentials(from: &reader)))
        }
        return UserTable(users: users, seed: seed)
    }

    private static func encode(_ credentials: [SCRAMCredential], into writer: inout ByteWriter) {
        writer.varint(UInt64(credentials.count))
        for credential in credentials {
            writer.byte(credential.mechanism.rawValue)
            writer.varint(UInt64(credential.iterations))
            writer.lengthPrefixed(credential.salt)
            writer.lengthPrefixed(credential.storedKey)
            writer.lengthPrefixed(credential.serverKey)
        }
    }

    private static func credentials(
        from reader: inout ByteReader
    ) throws(DecodeError) -> [SCRAMCredential] {
        var credentials: [SCRAMCredential] = []
        for _ in 0..<(try count(from: &reader, limit: SCRAMMechanism.allCases.count)) {
            credentials.append(
                SCRAMCredential(
                    mechanism: try mechanism(from: &reader),
                    iterations: try count(from: &reader, limit: Int(Int32.max)),
                    salt: try reader.lengthPrefixed().compacted,
                    storedKey: try reader.lengthPrefixed().compacted,
                    serverKey: try reader.lengthPrefixed().compacted
                )
            )
        }
        return credentials
    }

    private static func mechanism(
        from reader: inout ByteReader
    ) throws(DecodeError) -> SCRAMMechanism {
        let number = try reader.byte()
        guard let mechanism = SCRAMMechanism(rawValue: number) else {
            throw .malformed("mechanism \(number) of a login")
        }
        return mechanism
    }
}
