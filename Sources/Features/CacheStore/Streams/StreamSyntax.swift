internal import MartletFormats
internal import MartletModel

extension StreamEntryID {
    static let zero = StreamEntryID()
    static let max = StreamEntryID(.max, .max)

    /// Parses `milliseconds-sequence`, or only the first.
    init?(_ text: ByteSlice, defaultSequence: UInt64 = 0) {
        guard text.count < 128 else { return nil }
        let dash = (0..<text.count).first { text[$0] == UInt8(ascii: "-") }
        guard let time = UInt64(text[0..<(dash ?? text.count)].text),
            let sequence = dash.map({ UInt64(text.dropping($0 + 1).text) }) ?? defaultSequence
        else { return nil }
        self.init(time, sequence)
    }

    var next: StreamEntryID? {
        self == .max ? nil : StreamEntryID(milliseconds + (sequence == .max ? 1 : 0), sequence &+ 1)
    }

    var previous: StreamEntryID? {
        self == .zero ? nil : StreamEntryID(milliseconds - (sequence == 0 ? 1 : 0), sequence &- 1)
    }
}

extension Request {
    func streamID(_ index: Int) throws(CommandError) -> StreamEntryID {
        guard let id = StreamEntryID(self[index]) else { throw .invalidStreamID }
        return id
    }

    func streamIDs(from first: Int) throws(CommandError) -> [StreamEntryID] {
        try (first..<count).map(streamID)
    }

    /// The first or last ID of a range, which may be `-` or `+`, or be excluded by `(`.
    func streamBound(_ index: Int, isEnd: Bool = false) throws(CommandError) -> StreamEntryID {
        let text = self[index]
        if text == "-" { return .zero }
        if text == "+" { return .max }
        let isExcluded = text.hasPrefix("(")
        guard
            let id = StreamEntryID(
                text.dropping(isExcluded ? 1 : 0),
                defaultSequence: isEnd ? .max : 0
            )
        else { throw .invalidStreamID }
        guard let bound = isExcluded ? (isEnd ? id.previous : id.next) : id else {
            throw CommandError("ERR invalid \(isEnd ? "end" : "start") ID for the interval")
        }
        return bound
    }

    /// The name of a group or consumer that may have to be stored.
    func storedName(_ index: Int) throws(CommandError) -> ByteSlice {
        guard self[index].count <= CacheKey.bytesMax else { throw .keyTooLarge }
        return self[index]
    }
}

/// The options of `XADD` and `XTRIM`.
struct TrimOptions {
    private enum Bound {
        case length(Int)
        case id(StreamEntryID)
    }

    /// What `~` removes at most without `LIMIT`, as in Redis.
    private static let defaultLimit = 10_000

    private var bound: Bound?
    private var isApproximate = false
    private var limit: Int?
    private(set) var createsStream = true

    /// The position of `XADD`'s ID.
    private(set) var end = 2

    init(_ request: Request, of command: Command) throws(CommandError) {
        while end < request.count, try takeOption(from: request, of: command) { end += 1 }
        if command == .xadd, end < request.count { _ = try NewID(request[end]) }
        if bound == nil, limit ?? 0 > 0 {
            throw .syntax("LIMIT cannot be used without specifying a trimming strategy")
        }
        if bound == nil, command == .xtrim {
            throw .syntax("XTRIM must be called with a trimming strategy")
        }
        if limit != nil, !isApproximate {
            throw .syntax("LIMIT cannot be used without the special ~ option")
        }
    }

    /// The number of entries to remove.
    func excess(of stream: StreamValue) -> Int {
        let count: Int
        switch bound {
        case nil: return 0
        case .length(let length): count = max(0, stream.length - length)
        case .id(let id): count = stream.ranks(through: id.previous ?? .zero).count
        }
        guard isApproximate else { return count }
        return stream.wholeBlocks(in: limit == 0 ? count : min(count, limit ?? Self.defaultLimit))
    }

    private mutating func takeOption(
        from request: Request,
        of command: Command
    ) throws(CommandError) -> Bool {
        let (option, hasValue) = (request.keyword(end), end + 1 < request.count)
        switch option {
        case "maxlen" where hasValue, "minid" where hasValue:
            guard bound == nil else {
                throw .syntax("MAXLEN and MINID options at the same time are not compatible")
            }
            end += 1
            if end + 1 < request.count, request[end] == "~" || request[end] == "=" {
                isApproximate = request[end] == "~"
                end += 1
            }
            bound =
                option == "minid"
                ? .id(try request.streamID(end)) : .length(try amount("MAXLEN", in: request))
        case "limit" where hasValue:
            end += 1
            limit = try amount("LIMIT", in: request)
        case "nomkstream" where command == .xadd: createsStream = false
        default:
            guard command == .xadd else { throw .syntax }
            return false
        }
        return true
    }

    private func amount(_ name: String, in request: Request) throws(CommandError) -> Int {
        let number = try request.integer(end)
        guard number >= 0 else { throw CommandError("ERR The \(name) argument must be >= 0.") }
        return Int(number)
    }
}

/// The ID that `XADD` is given.
enum NewID: Equatable {
    case automatic
    case milliseconds(UInt64)
    case exact(StreamEntryID)

    init(_ text: ByteSlice) throws(CommandError) {
        if text == "*" {
            self = .automatic
        } else if let id = StreamEntryID(text) {
            self = .exact(id)
        } else if text.dropping(max(0, text.count - 2)) == "-*",
            let id = StreamEntryID(ByteSlice(text.array.dropLast() + [UInt8(ascii: "0")]))
        {
            self = .milliseconds(id.milliseconds)
        } else {
            throw .invalidStreamID
        }
    }

    func resolve(after last: StreamEntryID, now: Int64) throws(CommandError) -> StreamEntryID {
        guard let next = last.next else {
            throw CommandError(
                "ERR The stream has exhausted the last possible ID, unable to add more items"
            )
        }
        switch self {
        case .automatic: return max(next, StreamEntryID(UInt64(clamping: now)))
        case .milliseconds(let time) where time >= next.milliseconds:
            return max(next, StreamEntryID(time))
        case .exact(let id) where id >= next: return id
        default:
            throw CommandError(
                "ERR The ID specified in XADD is equal or smaller than the target stream top item"
            )
        }
    }
}

extension RESPWriter {
    mutating func id(_ id: StreamEntryID) { text(id.text) }

    mutating func ids(_ ids: [StreamEntryID]) {
        array(ids.count)
        for each in ids { id(each) }
    }

    /// An entry without fields has been deleted.
    mutating func entry(_ entry: StreamValue.Item) {
        array(2)
        id(entry.id)
        if let fields = entry.fields { bulks(StreamValue.fields(in: fields)) } else { nullArray() }
    }

    mutating func entries(_ entries: [StreamValue.Item]) {
        array(entries.count)
        for each in entries { entry(each) }
    }
}

extension CommandError {
    static let invalidStreamID = CommandError(
        "ERR Invalid stream ID specified as stream command argument"
    )

    fileprivate static func syntax(_ reason: String) -> CommandError {
        CommandError("ERR syntax error, \(reason)")
    }

    static func noGroup(
        in request: Request,
        key: Int,
        group: Int,
        _ rest: String = ""
    ) -> CommandError {
        CommandError(
            "NOGROUP No such key '\(request.excerpt(key))' or consumer group '\(request.excerpt(group))'\(rest)"
        )
    }
}
