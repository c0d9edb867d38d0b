public import MartletFormats
public import MartletModel

extension Command {
    /// How many milliseconds a request with a valid arity may wait; zero is for ever, and nil not at all.
    public func blockingTimeout(in request: Request, now: Int64) throws(CommandError) -> Int64? {
        let milliseconds: Double
        switch self {
        case .xread, .xreadgroup:
            guard let option = streamOption("block", in: request) else { return nil }
            guard let number = request[option + 1].integer else {
                throw CommandError("ERR timeout is not an integer or out of range")
            }
            milliseconds = Double(number)
        case .blpop, .brpop, .bzpopmin, .bzpopmax, .brpoplpush, .blmove, .blmpop, .bzmpop:
            let text = request[self == .blmpop || self == .bzmpop ? 1 : request.count - 1]
            guard let seconds = Double(score: text) else {
                throw CommandError("ERR timeout is not a float or out of range")
            }
            milliseconds = (seconds * 1_000).rounded(.up)
        default: return nil
        }
        guard milliseconds >= 0 else { throw CommandError("ERR timeout is negative") }
        guard let timeout = Int64(exactly: milliseconds), timeout <= .max - max(0, now) else {
            throw CommandError("ERR timeout is out of range")
        }
        return timeout
    }
}

extension Operation {
    private var isMove: Bool { command == .blmove || command == .brpoplpush }

    /// The keys whose writes can end the wait of a blocking command.
    var awaitedKeys: [CacheKey] { isMove ? Array(keys.prefix(1)) : KeySet(keys).keys }

    var lane: BlockedClients.Lane {
        switch command {
        case .xread, .xreadgroup:
            command.streamOption("group", in: request).map { .group(request[$0 + 1].compacted) }
                ?? .none
        case .bzpopmin, .bzpopmax, .bzmpop: .pops(.zset)
        default: .pops(.list)
        }
    }

    /// Whether the reply to an attempt says that a blocking command has to wait.
    ///
    /// Once a pop or an `XREAD` waits, it goes on waiting if its key gets another type.
    public func waits(after reply: ByteSlice, isRepeated: Bool) -> Bool {
        reply.isNullReply
            || isRepeated && !isMove && command != .xreadgroup && reply.isErrorReply
                && CommandError(reply: reply).code == .wrongType
    }

    /// For an `XREAD` from the present end of a stream, the operation that finds that end.
    public var pinning: Operation? {
        guard command == .xread, request.arguments.suffix(keyCount).contains("$") else {
            return nil
        }
        let words = [Command.xreadpin.encodedName] + request.arguments.dropFirst()
        return try? Operation(.xreadpin, Request(words), database: database)
    }

    /// The `XREAD` that the reply to `pinning` stands for.
    public func pinned(by reply: ByteSlice) -> Operation? {
        let arguments = reply.decoded.elements.dropFirst().compactMap(\.bytes)
        guard arguments.count == request.count - 1 else { return nil }
        return try? Operation(
            .xread,
            Request([Command.xread.encodedName] + arguments),
            database: database
        )
    }
}
