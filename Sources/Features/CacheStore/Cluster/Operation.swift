public import MartletBytes
internal import MartletController
public import MartletRESPWire

public typealias KeyAccess = (key: CacheKey, access: Command.Access)

/// A request that one node executes: on one key, on one partition, or on several keys at once.
public struct Operation: Sendable {
    public let command: Command
    public let request: Request
    public let database: UInt8

    /// Nil unless the operation is on one key.
    public private(set) var key: CacheKey?

    /// That of the first key, if there are any.
    public private(set) var partition = 0

    /// The keys of a compound command, or those that a script declares.
    private var otherUses: [KeyAccess] = []

    /// Takes a request with a valid arity; nil if it is no operation.
    public init?(_ command: Command, _ request: Request, database: UInt8) {
        self.command = command
        self.request = request
        self.database = database
        switch command.signature.target {
        case .key, .keys:
            let key = CacheKey(request[1], database: database)
            (self.key, partition) = (key, key.partition)
        case .compound, .script:
            guard let positions = try? command.keys(in: request) else { return nil }
            otherUses = positions.map {
                (CacheKey(request[$0.index], database: database), $0.access)
            }
            partition = otherUses.first?.key.partition ?? 0
        case .partition:
            guard let number = request[1].integer,
                (0..<CacheOwnership.partitionCount).contains(Int(number))
            else { return nil }
            partition = Int(number)
        case .pairs, .partitions, .connection: return nil
        }
    }

    init(_ command: Command, _ key: CacheKey, _ arguments: ByteSlice...) {
        self.command = command
        request = Request([command.encodedName, key.bytes] + arguments)
        database = key.database
        (self.key, partition) = (key, key.partition)
    }

    init(_ command: Command, partition: Int, database: UInt8 = 0, arguments: [ByteSlice] = []) {
        self.command = command
        request = Request([command.encodedName, ByteSlice(String(partition))] + arguments)
        self.database = database
        self.partition = partition
    }

    public var uses: [KeyAccess] { key.map { [($0, command.signature.access)] } ?? otherUses }

    public var keys: [CacheKey] { key.map { [$0] } ?? otherUses.map(\.key) }

    public var keyCount: Int { key == nil ? otherUses.count : 1 }

    public var isOnPartition: Bool { command.signature.target == .partition }

    public var isScript: Bool { command.signature.target == .script }

    public var isWrite: Bool { command.signature.access.contains(.write) }

    /// Whether `isServed` holds for every partition that the operation touches.
    public func allPartitions(_ isServed: (Int) -> Bool) -> Bool {
        isServed(partition) && otherUses.allSatisfy { isServed($0.key.partition) }
    }
}

/// Encodes a batch's operations; as on a connection, `SELECT` sets the database of those after it.
public struct BatchBody {
    private var writer = RESPWriter()
    private var database: UInt8 = 0

    public init() {}

    public var bytes: ByteSlice { writer.slice }

    public mutating func append(encoded request: ByteSlice, database: UInt8) {
        select(database)
        writer.encoded(request)
    }

    mutating func append(_ operation: Operation) {
        select(operation.database)
        writer.request(operation.request)
    }

    private mutating func select(_ next: UInt8) {
        guard next != database else { return }
        database = next
        writer.bulks([Command.select.encodedName, ByteSlice(String(next))])
    }
}

extension Command {
    private static let encodedNames = allCases.map { ByteSlice($0.name) }

    public var encodedName: ByteSlice { Self.encodedNames[Int(rawValue)] }
}

extension ByteSlice {
    /// The replies of `checkversion`.
    public static let failedCheck: ByteSlice = ":0\r\n"
    static let passedCheck: ByteSlice = ":1\r\n"

    public var isErrorReply: Bool { !isEmpty && self[0] == UInt8(ascii: "-") }

    public var decoded: Reply { (try? Reply(decoding: self)) ?? .null }
}
