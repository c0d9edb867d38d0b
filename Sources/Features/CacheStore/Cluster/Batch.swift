public import MartletBytes
public import MartletController
internal import MartletModel
public import MartletRESPWire

/// Operations of one connection for one node, which are all volatile or all under one backed prefix.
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

    public var tenant: TenantID
    public var version: RESPVersion

    /// The epoch of the sender's metadata; a later tenure rejects the batch, which may be very late.
    public var epoch: UInt64

    /// The fingerprint of the prefix rules by which the sender authorized and grouped the operations.
    public var rules: UInt64

    /// The number of operations in each unit, which is executed atomically.
    public var units: [Int]

    /// The operations, as requests on one key or partition each.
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
        guard let version = RESPVersion(rawValue: try reader.byte()) else {
            throw .malformed("unknown RESP version")
        }
        self.version = version
        epoch = try reader.varint()
        rules = try reader.integer()
        units = try reader.counts()
        body = try reader.lengthPrefixed()
    }

    public func write(to writer: inout ByteWriter) {
        writer.integer(tenant.number)
        writer.byte(version.rawValue)
        writer.varint(epoch)
        writer.integer(rules)
        writer.counts(units)
        writer.lengthPrefixed(body)
    }

    /// The operations of all units in order; nil if any is malformed or unknown to this version.
    public func operations() -> [Operation]? {
        var parser = RequestParser(requestBytesMax: .max)
        parser.append(body.array)
        var operations: [Operation] = []
        while (try? parser.parse()) == true {
            guard let operation = Operation(parser.request) else { return nil }
            operations.append(operation)
            parser.consume()
        }
        return operations.count == units.reduce(0, +) && !operations.isEmpty && !units.contains(0)
            ? operations : nil
    }
}

/// A request on one key or one partition.
public struct Operation: Sendable {
    public let command: Command
    public let request: Request

    /// Nil for an operation on a partition.
    public let key: CacheKey?
    public let partition: Int

    init?(_ request: Request) {
        guard let command = Command(request),
            command.signature.accepts(argumentCount: request.count)
        else { return nil }
        self.command = command
        self.request = request
        switch command.signature.target {
        case .key, .keys:
            let key = CacheKey(request[1])
            (self.key, partition) = (key, key.partition)
        case .partition:
            guard let number = request[1].integer,
                (0..<CacheOwnership.partitionCount).contains(Int(number))
            else { return nil }
            (key, partition) = (nil, Int(number))
        case .pairs, .partitions, .connection: return nil
        }
    }

    public var isWrite: Bool { command.signature.access.contains(.write) }
}

/// What became of a batch.
public enum BatchResult: Sendable, Equatable {
    /// The first units, at least one, were executed; `lengths` divides `bytes` into their replies.
    case replies(lengths: [Int], bytes: ByteSlice)

    /// Nothing was executed, so the batch can be sent again.
    case rejected

    /// The batch may or may not have been executed.
    case unknown

    public init(from reader: inout ByteReader) throws(DecodeError) {
        switch try reader.byte() {
        case 0:
            let (lengths, bytes) = (try reader.counts(), try reader.lengthPrefixed())
            guard lengths.reduce(0, +) == bytes.count, !lengths.contains(0) else {
                throw .malformed("lengths of replies")
            }
            self = .replies(lengths: lengths, bytes: bytes)
        case 1: self = .rejected
        case 2: self = .unknown
        default: throw .malformed("unknown result of a batch")
        }
    }

    public func write(to writer: inout ByteWriter) {
        switch self {
        case .replies(let lengths, let bytes):
            writer.byte(0)
            writer.counts(lengths)
            writer.lengthPrefixed(bytes)
        case .rejected: writer.byte(1)
        case .unknown: writer.byte(2)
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
    public static let replyTooLarge = CommandError(
        "ERR the reply is larger than \(Batch.replyBytesMax) bytes: read less at a time"
    )
}

extension Store {
    /// Executes the first units of a batch, until their replies or their work exceed a soft limit.
    ///
    /// A unit ends at a `checkversion` that fails, and its other operations get null. The limits
    /// stop either all of its writes or none.
    public func execute(_ operations: [Operation], of batch: Batch, now: Int64) -> BatchResult {
        var reply = RESPWriter(batch.version)
        var lengths: [Int] = []
        lengths.reserveCapacity(operations.count)
        let formerWork = workBytes
        for count in batch.units
        where reply.count < Batch.softReplyBytes && workBytes &- formerWork < Batch.softWorkBytes {
            var isAborted = false
            let unit = operations[lengths.count..<lengths.count + count]
            let hasLargeOffsets = unit.reduce(0) { $0 + paddedLength($1) } > Batch.workBytesMax
            let isRejected = hasLargeOffsets && paddingWithoutEviction(unit) > Batch.softWorkBytes
            defersEviction = hasLargeOffsets
            defer { (defersEviction, discardsLongReplies) = (false, false) }
            for operation in unit {
                let start = reply.count
                discardsLongReplies = start > Batch.replyBytesMax
                if isAborted {
                    reply.null()
                } else if discardsLongReplies, !operation.isWrite {
                    reply.error(.replyTooLarge)
                } else if isRejected
                    || workBytes &- formerWork > Batch.workBytesMax && !operation.isWrite
                {
                    reply.error("ERR not executed: the transaction does too much work")
                } else {
                    execute(operation, of: batch.tenant, now: now, reply: &reply)
                    workBytes &+= reply.count - start
                }
                if operation.command == .checkversion, reply.bytes[start + 1] != UInt8(ascii: "1") {
                    isAborted = true
                }
                if discardsLongReplies, reply.count - start > Batch.shortReplyBytes {
                    reply.truncate(to: start)
                    reply.error(.replyTooLarge)
                }
                lengths.append(reply.count - start)
            }
        }
        return .replies(lengths: lengths, bytes: reply.slice)
    }

    /// The length to which a valid `SETRANGE` pads a shorter string; zero for other operations.
    private func paddedLength(_ operation: Operation) -> Int {
        let request = operation.request
        guard operation.command == .setrange, let offset = request[2].integer, !request[3].isEmpty
        else { return 0 }
        let room = min(Self.valueBytesMax, entryBytesMax - request[1].count) - request[3].count
        return offset > 0 && offset <= room ? Int(offset) : 0
    }

    /// The most that a unit can pad, given that a string keeps its length until another kind of write.
    private func paddingWithoutEviction(_ unit: ArraySlice<Operation>) -> Int {
        var lengths: [ByteSlice: Int] = [:]
        var total = 0
        for operation in unit where operation.isWrite {
            guard let key = operation.key?.bytes else {
                lengths = [:]
                continue
            }
            let length = lengths[key] ?? 0
            let padding = max(0, paddedLength(operation) - length)
            lengths[key] = operation.command == .setrange ? length + padding : nil
            total += padding
        }
        return total
    }

    private func execute(
        _ operation: Operation,
        of tenant: TenantID,
        now: Int64,
        reply: inout RESPWriter
    ) {
        let (command, request) = (operation.command, operation.request)
        if let key = operation.key {
            execute(command, request, on: key, of: tenant, now: now, reply: &reply)
        } else {
            let partition = operation.partition
            execute(command, request, onPartition: partition, of: tenant, now: now, reply: &reply)
        }
    }
}

extension ByteReader {
    fileprivate mutating func counts() throws(DecodeError) -> [Int] {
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
    fileprivate mutating func counts(_ counts: [Int]) {
        varint(UInt64(counts.count))
        for count in counts { varint(UInt64(count)) }
    }
}
