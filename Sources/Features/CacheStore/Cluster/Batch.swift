public import MartletBytes
public import MartletController
internal import MartletModel
public import MartletRESPWire

/// Operations of one connection for one node, which are all volatile, or all of one backed prefix or partition.
public struct Batch: Sendable, Equatable {
    /// After this many bytes of replies, the remaining units are left to another batch.
    public static let softReplyBytes = 1 << 20

    /// The replies of one command or transaction.
    public static let replyBytesMax = 64 << 20

    /// Replies of up to this size are returned even beyond `replyBytesMax`.
    static let shortReplyBytes = 64

    /// The `Store.workBytes` after which a batch starts no further unit.
    static let softWorkBytes = 32 << 20

    /// The `Store.workBytes` after which the remaining reads of a unit fail, and the most it may pad.
    ///
    /// A unit holds the store's lock and its shard, and a short command can cost megabytes.
    static let workBytesMax = 512 << 20

    /// Set in the byte of the RESP version if a lock follows, so that a node without locks rejects it.
    private static let lockFlag: UInt8 = 0x80
    private static let unrestrictedFlag: UInt8 = 0x40
    private static let durableFlag: UInt8 = 0x20
    private static let atOnceFlag: UInt8 = 0x10
    private static let flags = lockFlag | unrestrictedFlag | durableFlag | atOnceFlag

    /// What a coordinator asks of an owner.
    public enum LockAction: UInt8, Sendable {
        /// Lock the operations' keys, without executing them.
        case acquire

        /// Lock the keys and execute the reads, unless the lock would have to wait.
        case tryRead

        /// Confirm that the lock is still held, and record that it writes the operations' keys.
        case announce
        case execute

        /// Execute in one commit, although some keys belong to other nodes or prefixes.
        case executeJointly

        /// Execute, and release.
        case finish
        case release

        /// Let the lock expire, because the transaction may have been applied in part.
        case abandon

        /// Flush the operations' keys, and check their keyspace's room.
        case prepare

        public var executes: Bool {
            switch self {
            case .tryRead, .execute, .executeJointly, .finish, .prepare: true
            case .acquire, .announce, .release, .abandon: false
            }
        }
    }

    public struct Lock: Sendable, Equatable {
        public let id: LockID
        public let action: LockAction

        /// For `prepare`, what the keyspace must have room for.
        public var growthBytes = 0
    }

    /// Present if the batch is a step of a `Coordinator`.
    public var lock: Lock?

    /// Present if the batch is for the leader of a durable prefix's partition.
    public var durable: DurableStep?

    /// Whether no ACL restricts the caller, so that its scripts may use undeclared keys at the owner.
    public var isUnrestricted = false

    /// Whether a unit writes several keys, so that no write may be delayed, and a commit may be large.
    public var commitsAtOnce = false
    public var tenant: TenantID
    public var version: RESPVersion

    /// The epoch of the sender's metadata; a later tenure rejects the batch, which may be very late.
    public var epoch: UInt64

    /// The fingerprint of the prefix rules by which the sender authorized and grouped the operations.
    public var rules: UInt64

    /// The number of operations in each unit, which is executed atomically.
    public var units: [Int]

    /// The operations, as `BatchBody` encodes them.
    public var body: ByteSlice

    public init(
        tenant: TenantID,
        version: RESPVersion,
        epoch: UInt64,
        rules: UInt64,
        units: [Int],
        body: ByteSlice
    ) {
        self.tenant = tenant
        self.version = version
        self.epoch = epoch
        self.rules = rules
        self.units = units
        self.body = body
    }

    public init(from reader: inout ByteReader) throws(DecodeError) {
        tenant = TenantID(try reader.integer())
        let flags = try reader.byte()
        guard let version = RESPVersion(rawValue: flags & ~Self.flags) else {
            throw .malformed("unknown RESP version")
        }
        self.version = version
        isUnrestricted = flags & Self.unrestrictedFlag != 0
        commitsAtOnce = flags & Self.atOnceFlag != 0
        epoch = try reader.varint()
        rules = try reader.integer()
        units = try reader.counts()
        body = try reader.lengthPrefixed()
        if flags & Self.durableFlag != 0 { durable = try DurableStep(from: &reader) }
        guard flags & Self.lockFlag != 0 else { return }
        let id = try LockID(from: &reader)
        guard let action = LockAction(rawValue: try reader.byte()) else {
            throw .malformed("unknown action on a lock")
        }
        let growthBytes = action == .prepare ? Int(try reader.integer() as UInt32) : 0
        lock = Lock(id: id, action: action, growthBytes: growthBytes)
    }

    public func write(to writer: inout ByteWriter) {
        writer.integer(tenant.number)
        var flags = (lock == nil ? 0 : Self.lockFlag) | (isUnrestricted ? Self.unrestrictedFlag : 0)
        if durable != nil { flags |= Self.durableFlag }
        if commitsAtOnce { flags |= Self.atOnceFlag }
        writer.byte(version.rawValue | flags)
        writer.varint(epoch)
        writer.integer(rules)
        writer.counts(units)
        writer.lengthPrefixed(body)
        durable?.write(to: &writer)
        guard let lock else { return }
        lock.id.write(to: &writer)
        writer.byte(lock.action.rawValue)
        if lock.action == .prepare { writer.integer(UInt32(clamping: lock.growthBytes)) }
    }

    /// The operations of all units in order; nil if any is malformed or unknown to this version.
    public func operations() -> [Operation]? {
        if lock?.action == .release || lock?.action == .abandon { return [] }
        if durable?.action.hasOperations == false { return [] }
        var database: UInt8 = 0
        var parser = RequestParser(requestBytesMax: .max)
        parser.append(body.array)
        var operations: [Operation] = []
        operations.reserveCapacity(min(units.count, 1_024))
        while (try? parser.parse()) == true {
            let request = parser.request
            guard let command = Command(request),
                command.signature.accepts(argumentCount: request.count)
            else { return nil }
            if let operation = Operation(command, request, database: database) {
                operations.append(operation)
            } else if command == .select, let selected = try? request.database(1) {
                database = selected
            } else {
                return nil
            }
            parser.consume()
        }
        return operations.count == units.reduce(0, +) && !operations.isEmpty && !units.contains(0)
            ? operations : nil
    }
}

/// What became of a batch.
public enum BatchResult: Sendable, Equatable {
    /// The first units, at least one, were executed; `lengths` divides `bytes` into their replies.
    case replies(lengths: [Int], bytes: ByteSlice, surcharge: Surcharge = .zero)

    /// Nothing was executed, so the batch can be sent again.
    case rejected

    /// The batch may or may not have been executed.
    case unknown

    /// Nothing was executed, because the first unit needs other keys, or several commits, and so a coordinator.
    case needsKeys

    /// The success of a step that executes nothing.
    public static let done = BatchResult.replies(lengths: [], bytes: .empty)

    public init(from reader: inout ByteReader) throws(DecodeError) {
        switch try reader.byte() {
        case let tag where tag == 0 || tag == 4:
            let (lengths, bytes) = (try reader.counts(), try reader.lengthPrefixed())
            guard lengths.reduce(0, +) == bytes.count, !lengths.contains(0) else {
                throw .malformed("lengths of replies")
            }
            var surcharge = Surcharge.zero
            if tag == 4 {
                surcharge.requests = Int(try reader.integer() as UInt32)
                surcharge.writtenBytes = Int(try reader.integer() as UInt32)
            }
            self = .replies(lengths: lengths, bytes: bytes, surcharge: surcharge)
        case 1: self = .rejected
        case 2: self = .unknown
        case 3: self = .needsKeys
        default: throw .malformed("unknown result of a batch")
        }
    }

    public func write(to writer: inout ByteWriter) {
        switch self {
        case .replies(let lengths, let bytes, let surcharge):
            writer.byte(surcharge == .zero ? 0 : 4)
            writer.counts(lengths)
            writer.lengthPrefixed(bytes)
            guard surcharge != .zero else { return }
            writer.integer(UInt32(clamping: surcharge.requests))
            writer.integer(UInt32(clamping: surcharge.writtenBytes))
        case .rejected: writer.byte(1)
        case .unknown: writer.byte(2)
        case .needsKeys: writer.byte(3)
        }
    }

    /// Always zero without replies.
    public var surcharge: Surcharge {
        get { if case .replies(_, _, let surcharge) = self { surcharge } else { .zero } }
        set {
            guard case .replies(let lengths, let bytes, _) = self else { return }
            self = .replies(lengths: lengths, bytes: bytes, surcharge: newValue)
        }
    }

    public init(joining replies: [ByteSlice], surcharge: Surcharge = .zero) {
        self = .replies(
            lengths: replies.map(\.count),
            bytes: ByteSlice(replies.flatMap(\.array)),
            surcharge: surcharge
        )
    }

    /// One for each operation that is known to have been executed.
    public var separateReplies: [ByteSlice] {
        guard case .replies(let lengths, let bytes, _) = self else { return [] }
        var end = 0
        return lengths.map { length in
            end += length
            return bytes[end - length..<end]
        }
    }

    /// The same error for each of `count` operations.
    public static func failure(_ error: CommandError, count: Int) -> BatchResult {
        var writer = RESPWriter()
        for _ in 0..<count { writer.error(error) }
        let lengths = Array(repeating: writer.count / max(1, count), count: count)
        return .replies(lengths: lengths, bytes: writer.slice)
    }
}

extension CommandError {
    public static let collectionOnBackedKey = CommandError("ERR a backed prefix holds only strings")
    public static let noOwner = CommandError(
        "CLUSTERDOWN the key's node or keyspace is unavailable; the command was not executed"
    )
    static let tooMuchWork = CommandError("ERR not executed: the transaction does too much work")
    public static let replyTooLarge = CommandError(
        "ERR the reply is larger than \(Batch.replyBytesMax) bytes: read less at a time"
    )
}

extension LockID {
    init(from reader: inout ByteReader) throws(DecodeError) {
        try self.init(coordinator: NodeID(reader.varint()), number: reader.integer())
    }

    func write(to writer: inout ByteWriter) {
        writer.varint(coordinator.number)
        writer.integer(number)
    }
}

extension ByteReader {
    mutating func counts() throws(DecodeError) -> [Int] {
        let count = try varint()
        guard count <= remaining else { throw .truncated }
        var counts: [Int] = []
        for _ in 0..<count {
            guard let number = Int32(exactly: try varint()) else { throw .tooLarge("a count") }
            counts.append(Int(number))
        }
        return counts
    }
}

extension ByteWriter {
    mutating func counts(_ counts: [Int]) {
        varint(UInt64(counts.count))
        for count in counts { varint(UInt64(count)) }
    }
}
