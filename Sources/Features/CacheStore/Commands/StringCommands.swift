internal import MartletFormats
internal import MartletModel

/// The options of `SET`, `MSETEX` and `GETEX`.
struct WriteOptions {
    /// `NX`, `XX` or `IFEQ`, and the position of the value that `IFEQ` compares.
    var condition: (keyword: Keyword, argument: Int)?

    /// `EX`, `PX`, `EXAT`, `PXAT`, `KEEPTTL` or `PERSIST`, and the position of the time.
    var expiry: (keyword: Keyword, argument: Int)?
    var returnsValue = false

    init(_ request: Request, of command: Command, from first: Int) throws(CommandError) {
        let isSet = command != .getex
        var index = first
        while index < request.count {
            let keyword = request.keyword(index)
            let isTime = keyword == .ex || keyword == .px || keyword == .exat || keyword == .pxat
            if isTime || keyword == .ifeq { index += 1 }
            guard index < request.count else { throw .syntax }
            if isTime || keyword == (isSet ? .keepttl : .persist) {
                guard expiry?.keyword ?? keyword == keyword else { throw .syntax }
                expiry = (keyword, index)
            } else if isSet, keyword == .nx || keyword == .xx || keyword == .ifeq && command == .set
            {
                guard condition == nil || condition?.keyword == keyword && keyword != .ifeq else {
                    throw .syntax
                }
                condition = (keyword, index)
            } else {
                guard command == .set, keyword == .get else { throw .syntax }
                returnsValue = true
            }
            index += 1
        }
    }
}

extension KeySlot {
    mutating func set(_ request: Request, _ reply: inout RESPWriter) throws(CommandError) {
        let options = try WriteOptions(request, of: .set, from: 3)
        let time = try time(of: options, in: request, .set)
        let value = request[2]
        try requireRoom(forString: value.count)
        var isAllowed = true
        if let (keyword, argument) = options.condition {
            isAllowed =
                keyword == .ifeq ? try string() == request[argument] : exists == (keyword == .xx)
        }
        if options.returnsValue {
            noteRead()
            reply.bulk(try string())
        } else if isAllowed {
            reply.ok()
        } else {
            reply.null()
        }
        if isAllowed { set(value, until: time, options) }
    }

    mutating func set(_ value: ByteSlice, until time: Int64?, _ options: WriteOptions) {
        if let time, time <= now { return remove() }
        set(value, expiresAt: time ?? (options.expiry == nil ? 0 : expiresAt))
    }

    mutating func executeOnString(
        _ command: Command,
        _ request: Request,
        _ reply: inout RESPWriter
    ) throws(CommandError) {
        switch command {
        case .setnx:
            try requireRoom(forString: request[2].count)
            reply.flag(!exists)
            if !exists { set(request[2], expiresAt: 0) }
        case .setex, .psetex:
            let time = try time(request.integer(2), in: command == .setex ? .ex : .px, command)
            try requireRoom(forString: request[3].count)
            set(request[3], expiresAt: time)
            reply.ok()
        case .getset:
            try requireRoom(forString: request[2].count)
            noteRead()
            reply.bulk(try string())
            set(request[2], expiresAt: 0)
        case .getdel:
            noteRead()
            reply.bulk(try string())
            remove()
        case .delifeq:
            let isEqual = try string() == request[2]
            if isEqual { remove() }
            reply.flag(isEqual)
        case .getex: try getAndExpire(request, &reply)
        case .strlen:
            noteRead()
            reply.integer(try string()?.count ?? 0)
        case .getrange, .substr: reply.bulk(try substring(request.integer(2), request.integer(3)))
        case .append: reply.integer(try write(request[2], at: string()?.count ?? 0))
        case .setrange:
            let offset = try request.integer(2)
            guard offset >= 0 else { throw CommandError("ERR offset is out of range") }
            let count = try string()?.count ?? 0
            reply.integer(request[3].isEmpty ? count : try write(request[3], at: Int(offset)))
        default: throw .unknownCommand(request)
        }
    }

    private mutating func getAndExpire(
        _ request: Request,
        _ reply: inout RESPWriter
    ) throws(CommandError) {
        let options = try WriteOptions(request, of: .getex, from: 2)
        let time = try time(of: options, in: request, .getex)
        noteRead()
        guard let value = try string() else { return reply.null() }
        reply.bulk(value)
        if let time {
            expire(at: time)
        } else if options.expiry != nil, expiresAt != 0 {
            update { $0.expiresAt = 0 }
        }
    }

    /// Both ends are inclusive, and negative ones count from the end.
    private func substring(_ start: Int64, _ end: Int64) throws(CommandError) -> ByteSlice {
        noteRead()
        guard let value = try string(), start >= 0 || end >= 0 || start <= end else {
            return .empty
        }
        let count = Int64(value.count)
        let first = max(0, start < 0 ? start + count : start)
        let last = min(max(0, end < 0 ? end + count : end), count - 1)
        return first <= last ? value[Int(first)..<Int(last) + 1] : .empty
    }

    /// Returns the new length.
    mutating func write(_ part: ByteSlice, at offset: Int) throws(CommandError) -> Int {
        try requireRoom(forString: min(offset, Store.valueBytesMax + 1) + part.count)
        let padding = max(0, offset - (try string()?.count ?? 0))
        if case .stored = entry?.container { set(try string() ?? .empty, expiresAt: expiresAt) }
        store.workBytes &+= padding
        store.generatedBytes &+= padding
        return update {
            $0.write(part, at: offset)
            return $0.value.count
        }
    }

    /// Nil if the options name no time.
    func time(
        of options: WriteOptions,
        in request: Request,
        _ command: Command
    ) throws(CommandError) -> Int64? {
        guard let (unit, argument) = options.expiry, unit != .keepttl, unit != .persist else {
            return nil
        }
        return try time(request.integer(argument), in: unit, command)
    }

    private func time(
        _ amount: Int64,
        in unit: Keyword,
        _ command: Command
    ) throws(CommandError)
        -> Int64
    {
        guard amount > 0 else { throw .invalidExpiry(in: command) }
        return try absoluteTime(
            amount,
            isSeconds: unit == .ex || unit == .exat,
            isRelative: unit == .ex || unit == .px,
            command
        )
    }
}
