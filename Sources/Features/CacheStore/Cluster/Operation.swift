internal import MartletController
public import MartletFormats
public import MartletModel

public typealias KeyAccess = (key: CacheKey, access: Command.Access)

/// A whole command, as a home executes it; a class, because it passes through several queues.
public final class Operation: Sendable {
    public let command: Command
    public let request: Request
    public let database: UInt8

    /// Nil unless the operation is on one key.
    public let key: CacheKey?

    /// What a call of a script runs; without it, the source is the first argument.
    let script: Script?

    /// The keys of a command that can have several, or those that a script declares.
    private let otherUses: [KeyAccess]

    /// Takes a request with a valid arity, which must not share the buffer of a connection.
    public init(
        _ command: Command,
        _ request: Request,
        database: UInt8,
        script: Script? = nil
    ) throws(CommandError) {
        // A script that cannot write is repeated after a failure.
        let actual = script?.isReadOnly == true ? .evalRO : command
        var (key, otherUses) = (CacheKey?.none, [KeyAccess]())
        switch command.signature.target {
        case .keys where request.count == 2 && command != .mget, .key:
            key = CacheKey(request[1], database: database)
        case .keys, .pairs, .compound, .script:
            otherUses = try actual.keys(in: request).map {
                (CacheKey(request[$0.index], database: database), $0.access)
            }
        case .partitions where command.signature.access.contains(.write):
            guard
                request.count == 1
                    || request.count == 2 && ["sync", "async"].contains(request.keyword(1))
            else { throw .syntax }
        case .partition, .partitions, .connection: break
        }
        (self.command, self.request, self.database) = (actual, request, database)
        (self.key, self.script, self.otherUses) = (key, script, otherUses)
    }

    public init(_ command: Command, _ key: CacheKey, _ arguments: ByteSlice...) {
        request = Request([command.encodedName, key.bytes] + arguments)
        (self.command, database, self.key, script, otherUses) = (
            command, key.database, key, nil, []
        )
    }

    /// A command without keys.
    public init(_ command: Command, database: UInt8 = 0, arguments: [ByteSlice] = []) {
        request = Request([command.encodedName] + arguments)
        (self.command, self.database, key, script, otherUses) = (command, database, nil, nil, [])
    }

    /// That of the first key, if there are any.
    public var partition: Int { (key ?? otherUses.first?.key)?.partition ?? 0 }
    public var uses: [KeyAccess] { key.map { [($0, command.access(for: request))] } ?? otherUses }
    public var keys: [CacheKey] { key.map { [$0] } ?? otherUses.map(\.key) }
    public var keyCount: Int { key == nil ? otherUses.count : 1 }
    public var isScript: Bool { command.signature.target == .script }
    public var isWrite: Bool { command.signature.access.contains(.write) }

    /// Whether each key is used by itself, so that the keys can be in different partitions.
    public var isDivisible: Bool {
        key == nil && [.keys, .pairs].contains(command.signature.target) || command == .ping
    }

    /// The same work with one operation for each key, if it is divisible.
    public func parts() throws(CommandError) -> [Operation] {
        guard isDivisible else { return [self] }
        try request.checkSizes(hasValues: command == .mset)
        return keys.enumerated().map { number, key in
            command == .mset
                ? Operation(.set, key, request[2 * number + 2])
                : Operation(command == .mget ? .getstring : command, key)
        }
    }

    /// Makes the reply from those of `parts`.
    public func reply(joining parts: ArraySlice<ByteSlice>) -> ByteSlice {
        guard isDivisible else { return parts.first ?? .empty }
        if let error = parts.first(where: \.isErrorReply) { return error }
        return RESPWriter.encode { reply in
            guard isWrite || command != .mget else {
                reply.array(parts.count)
                for part in parts { reply.encoded(part) }
                return
            }
            command == .mset
                ? reply.ok() : reply.integer(parts.reduce(0) { $0 + ($1.decoded.integer ?? 0) })
        }
    }

    /// Writes the request for a peer; a script travels as its source, so that the peer need not have it.
    func write(to writer: inout RESPWriter) {
        guard let script else { return writer.request(request) }
        let name = (isWrite ? Command.eval : .evalRO).encodedName
        writer.bulks([name, script.source] + request.arguments.dropFirst(2))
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

    var isNullReply: Bool { self == "*-1\r\n" || self == "$-1\r\n" || self == "_\r\n" }

    public var decoded: Reply { (try? Reply(decoding: self)) ?? .null }
}
