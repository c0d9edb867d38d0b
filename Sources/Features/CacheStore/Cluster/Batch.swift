public import MartletController
public import MartletFormats
public import MartletModel

/// Operations of one connection, all of which have the same home.
public struct Batch: Sendable {
    /// After this many bytes of replies, the remaining units are left to another batch.
    public static let softReplyBytes = 1 << 20

    /// The replies of one command or transaction; `Store.replyBytesMax` is lower on a small node.
    public static let replyBytesMax = 64 << 20

    /// The `Store.workBytes` after which a batch starts no further unit.
    static let softWorkBytes = 32 << 20

    /// The `Store.workBytes` after which the remaining reads of a unit fail, and the most it may pad.
    ///
    /// A unit holds the store's lock and its shard, and a short command can cost megabytes.
    static let workBytesMax = 512 << 20

    private static let unrestrictedFlag: UInt8 = 0x40
    private static let durableFlag: UInt8 = 0x20
    private static let atOnceFlag: UInt8 = 0x10
    private static let flags = unrestrictedFlag | durableFlag | atOnceFlag

    /// One attempt of a blocking command; see `BlockedClients`.
    public struct Wait: Sendable {
        /// Random, and the same in each attempt.
        public let id: UInt64

        /// How long the reply may be held back.
        public let milliseconds: UInt16
        public let isRepeated: Bool

        public init(id: UInt64, milliseconds: UInt16, isRepeated: Bool) {
            (self.id, self.milliseconds, self.isRepeated) = (id, milliseconds, isRepeated)
        }
    }

    /// Present if the batch is for the leader of a durable prefix's partition.
    public var durable: DurableStep?

    /// Present if the only operation is a blocking command that may wait.
    public var wait: Wait?
    public var reach = Reach()

    /// Nil for the node's own work, which comes in pages, and in a batch of 0.2.0.
    public var allowance: Allowance?

    /// Whether every node has been upgraded for good, so that new kinds of data may be stored.
    public var isFinalized = true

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

    /// Those of all units in order; none if a peer has sent any that this version does not know.
    public var operations: [Operation]

    public init(
        tenant: TenantID,
        version: RESPVersion,
        epoch: UInt64,
        rules: UInt64,
        units: [Int] = [],
        operations: [Operation] = []
    ) {
        (self.tenant, self.version, self.epoch, self.rules) = (tenant, version, epoch, rules)
        (self.units, self.operations) = (units, operations)
    }

    /// About the size of the requests.
    public var byteCount: Int { operations.reduce(0) { $0 + $1.request.byteCount } }

    /// The size of the replies after which no further unit starts.
    var replyBytesWanted: Int { min(Self.softReplyBytes, max(1, allowance?.bytes ?? .max)) }

    public init(from reader: inout ByteReader) throws(DecodeError) {
        tenant = TenantID(try reader.integer())
        let flags = try reader.byte()
        guard let version = RESPVersion(rawValue: flags & ~Self.flags) else {
            throw .malformed("unknown RESP version")
        }
        self.version = version
        commitsAtOnce = flags & Self.atOnceFlag != 0
        epoch = try reader.varint()
        rules = try reader.integer()
        units = try reader.counts()
        operations = Self.operations(in: try reader.lengthPrefixed(), units: units) ?? []
        if flags & Self.durableFlag != 0 { durable = try DurableStep(from: &reader, reach: &reach) }
        // A batch of 0.2.0 ends here, and 0.2.0 ignores the rest.
        isFinalized = false
        guard !reader.isAtEnd else { return }
        isFinalized = try reader.byte() != 0
        reach = try Reach(from: &reader)
        let extras = try reader.byte()
        if extras & 2 != 0 { allowance = try Allowance(from: &reader) }
        guard extras & 1 != 0 else { return }
        wait = try Wait(
            id: reader.integer(),
            milliseconds: reader.integer(),
            isRepeated: reader.byte() != 0
        )
    }

    public func write(to writer: inout ByteWriter) {
        writer.integer(tenant.number)
        let flags = (durable == nil ? 0 : Self.durableFlag) | (commitsAtOnce ? Self.atOnceFlag : 0)
        writer.byte(version.rawValue | flags)
        writer.varint(epoch)
        writer.integer(rules)
        writer.counts(units)
        writer.lengthPrefixed(body)
        durable?.write(to: &writer)
        writer.byte(isFinalized ? 1 : 0)
        reach.write(to: &writer)
        writer.byte((wait == nil ? 0 : 1) | (allowance == nil ? 0 : 2))
        allowance?.write(to: &writer)
        guard let wait else { return }
        writer.integer(wait.id)
        writer.integer(wait.milliseconds)
        writer.byte(wait.isRepeated ? 1 : 0)
    }

    /// The requests; as on a connection, `SELECT` sets the database of those after it.
    private var body: ByteSlice {
        RESPWriter.encode { writer in
            var database: UInt8 = 0
            for operation in operations {
                if exchange(&database, with: operation.database) != database {
                    writer.bulks([Command.select.encodedName, ByteSlice(String(database))])
                }
                operation.write(to: &writer)
            }
        }
    }

    private static func operations(in body: ByteSlice, units: [Int]) -> [Operation]? {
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
            if command == .select, let selected = try? request.database(1) {
                database = selected
            } else if let operation = try? Operation(command, request, database: database) {
                operations.append(operation)
            } else {
                return nil
            }
            parser.consume()
        }
        return operations.count == units.reduce(0, +) && !units.contains(0) ? operations : nil
    }
}

/// What became of work that took several batches.
public enum UnitOutcome: Equatable {
    /// One for each operation.
    case replies([ByteSlice])
    case failed(CommandError)

    /// Nothing was written, so it can be tried again.
    case rejected

    /// The same, with a larger `Allowance`.
    case needsMemory(bytes: Int)

    /// Some writes may have been executed.
    case unknown
}

/// What became of a batch.
public enum BatchResult: Sendable, Equatable {
    /// The first units, at least one, were executed; `lengths` divides `bytes` into their replies.
    case replies(lengths: [Int], bytes: ByteSlice, surcharge: Surcharge = .zero)

    /// Nothing was executed, so the batch can be sent again.
    case rejected

    /// The same, with an `Allowance` of this size; zero if the home itself lacks the memory.
    case needsMemory(bytes: Int)

    /// The batch may or may not have been executed.
    case unknown

    /// The success of a step that executes nothing.
    public static let done = BatchResult.replies(lengths: [], bytes: .empty)

    public init(from reader: inout ByteReader) throws(DecodeError) {
        switch try reader.byte() {
        case let tag where tag == 0 || tag == 4 || tag == 5:
            let (lengths, bytes) = (try reader.counts(), try reader.lengthPrefixed())
            guard lengths.reduce(0, +) == bytes.count, !lengths.contains(0) else {
                throw .malformed("lengths of replies")
            }
            let surcharge = tag == 0 ? .zero : try Surcharge(from: &reader, hasMessages: tag == 5)
            self = .replies(lengths: lengths, bytes: bytes, surcharge: surcharge)
        // 0.2.0 sends 3 for a unit that needs the keys of several nodes.
        case 1, 3: self = .rejected
        case 2: self = .unknown
        case 6: self = .needsMemory(bytes: Int(try reader.integer() as UInt32))
        default: throw .malformed("unknown result of a batch")
        }
    }

    public func write(to writer: inout ByteWriter) {
        switch self {
        case .replies(let lengths, let bytes, let surcharge):
            writer.byte(surcharge == .zero ? 0 : surcharge.messages.isEmpty ? 4 : 5)
            writer.counts(lengths)
            writer.lengthPrefixed(bytes)
            if surcharge != .zero { surcharge.write(to: &writer) }
        case .rejected: writer.byte(1)
        case .unknown: writer.byte(2)
        case .needsMemory(let bytes):
            writer.byte(6)
            writer.integer(UInt32(clamping: bytes))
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
        "ERR the reply is larger than \(Batch.replyBytesMax) bytes, or an eighth of the node's memory: "
            + "read less at a time"
    )
}

/// Names one attempt of a transaction on all the partitions that it locks.
public struct LockID: Sendable, Hashable {
    public let coordinator: NodeID

    /// Random, so that a restarted coordinator does not repeat one.
    public let number: UInt64

    public init(coordinator: NodeID, number: UInt64) {
        (self.coordinator, self.number) = (coordinator, number)
    }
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
