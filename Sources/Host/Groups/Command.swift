public import Bytes
public import Model
internal import RaftCore
internal import Streams

/// What a command asks of its group's state machine; the numbers are on disk.
public enum CommandKind: UInt8, Sendable, CaseIterable {
    case put = 1
    case deleteRange = 2
    case txn = 3
    case compact = 4
    case leaseGrant = 5
    case leaseRevoke = 6
    case leaseKeepAlive = 7

    /// Proposed by the leader: revoke the leases whose deadline has passed.
    case expireLeases = 8

    /// Proposed by the leader: nothing but the time, so that deadlines survive a change of leader.
    case advanceTime = 9

    /// An alarm is raised, disarmed or asked for.
    case alarm = 10

    /// Users, roles, and whether they count.
    case changeAccess = 11

    /// Proposed by the leader: forget the history that is older than the node is to keep.
    case expireHistory = 12

    /// A `txn` beyond `TxnLimits.standard`, which nodes below feature level 6 would not apply.
    case largeTxn = 13

    /// Control group only.
    case registerNode = 32

    /// Control group only.
    case createKeyspace = 33

    /// Control group only.
    case dropKeyspace = 34

    // Who belongs to the cluster: control group only.
    case foundMembers = 40
    case addMember = 41
    case promoteMember = 42
    case removeMember = 43
    case updateMember = 44
    case advanceRemoval = 45

    /// Control group only: another control command, with the members that are down.
    case withLiveness = 46

    /// Control group only: another control command, with the replica capacities that it must respect.
    case withCapacities = 47

    // Topics and their partitions: control group only.
    case createTopic = 48
    case dropTopic = 49
    case addPartitions = 50
    case configureTopic = 51
    case foundCoordinators = 52

    // Where partitions are, and who leads: control group only.
    case movePartition = 53
    case concludeMove = 54
    case wantLeaders = 55

    // Users of Kafka's port: control group only.
    case changeUser = 56
    case dropUser = 57

    // Topics and partitions that are to be on these nodes, and how fast copies go there: control group only.
    case createPlacedTopic = 58
    case addPlacedPartitions = 59
    case throttleCopies = 60

    /// Control group only: settings of a consumer group.
    case configureGroup = 61

    /// Control group only: cluster settings.
    case configureCluster = 62

    /// Partitions only: a batch of records, as its producer sent it.
    case append = 64

    /// Partitions only: anything but a batch of records.
    case changePartition = 65

    /// Coordinators only.
    case coordinate = 72
}

/// The head of a command's payload; the request follows as its protocol wrote it.
///
/// Origin and sequence let the node that a client talks to find the client again when it applies
/// the entry, so that the answer is computed there, whichever node leads.
///
///     kind: UInt8 (its highest bit: a login follows) · origin: UInt64 · sequence: UInt64 ·
///     time: Int64 · login: UInt64
public struct CommandHeader: Sendable, Equatable {
    public var kind: CommandKind
    public var origin: NodeID

    /// The origin's count of commands for this group; its upper bits count the origin's starts.
    public var sequence: UInt64

    /// The leader's group time when it proposed the command.
    public var time: GroupTime

    /// For whom it is carried out.
    public var login: Login

    /// Without a login.
    public static let byteCount = 25

    private static let loginSign: UInt8 = 0x80

    public init(
        kind: CommandKind,
        origin: NodeID,
        sequence: UInt64,
        time: GroupTime,
        login: Login = .none
    ) {
        self.kind = kind
        self.origin = origin
        self.sequence = sequence
        self.time = time
        self.login = login
    }

    private var byteCount: Int { login == .none ? Self.byteCount : Self.byteCount + 8 }

    /// The payload of an entry: this header, then the request.
    public func payload(_ body: UnsafeRawBufferPointer) -> ByteSlice {
        let byteCount = byteCount
        return ByteSlice(
            [UInt8](unsafeUninitializedCapacity: byteCount + body.count) { buffer, count in
                let bytes = UnsafeMutableRawBufferPointer(buffer)
                bytes[0] = kind.rawValue
                bytes.storeBytes(of: origin.number.littleEndian, toByteOffset: 1, as: UInt64.self)
                bytes.storeBytes(of: sequence.littleEndian, toByteOffset: 9, as: UInt64.self)
                bytes.storeBytes(of: time.number.littleEndian, toByteOffset: 17, as: Int64.self)
                if login != .none {
                    bytes[0] |= Self.loginSign
                    let number = login.number.littleEndian
                    bytes.storeBytes(of: number, toByteOffset: Self.byteCount, as: UInt64.self)
                }
                UnsafeMutableRawBufferPointer(rebasing: bytes[byteCount...]).copyMemory(from: body)
                count = byteCount + body.count
            }
        )
    }

    public init(decoding payload: ByteSlice) throws(DecodeError) {
        var reader = ByteReader(payload)
        let first = try reader.byte()
        guard let kind = Self.kind(first) else { throw .malformed("unknown command kind \(first)") }
        self.kind = kind
        origin = NodeID(try reader.integer())
        sequence = try reader.integer()
        time = GroupTime(try reader.integer())
        guard (0...Limits.groupTimeMax).contains(time.number) else {
            throw .malformed("group time \(time) is out of range")
        }
        guard Self.hasLogin(first) else {
            login = .none
            return
        }
        login = Login(try reader.integer())
        guard login != .none else { throw .malformed("invalid login ID") }
    }

    /// By the first byte of a payload.
    static func kind(_ first: UInt8) -> CommandKind? { CommandKind(rawValue: first & ~loginSign) }

    static func hasLogin(_ first: UInt8) -> Bool { first & loginSign != 0 }

    /// The request behind the header; shares the payload's storage.
    public static func body(of payload: ByteSlice) -> ByteSlice {
        let head = payload.isEmpty || !hasLogin(payload[0]) ? byteCount : byteCount + 8
        return payload[min(head, payload.count)..<payload.count]
    }

    /// The CRC-32C of a payload that brings a batch of records; nil of others.
    ///
    /// Whoever proposed it has checked the batch's own, which spares a look at all of its bytes.
    static func knownChecksum(of payload: ByteSlice) -> UInt32? {
        guard payload.count >= Limits.knownChecksumBytesMin, kind(payload[0]) == .append else {
            return nil
        }
        let body = body(of: payload)
        var checksum = CRC32C()
        checksum.add(payload[0..<payload.count - body.count])
        checksum.add(checkedBatch: body)
        return checksum.value
    }

    static func knownChecksum(of entry: Entry) -> UInt32? {
        entry.kind == .command ? knownChecksum(of: entry.payload) : nil
    }
}
