internal import MartletFormats
internal import MartletModel

extension KeySlot {
    mutating func executeOnStream(
        _ command: Command,
        _ request: Request,
        _ reply: inout RESPWriter
    ) throws(CommandError) {
        switch command {
        case .xadd: try addEntry(request, &reply)
        case .xlen:
            noteRead()
            reply.integer(try stream()?.length ?? 0)
        case .xrange, .xrevrange: try readRange(request, isReversed: command == .xrevrange, &reply)
        case .xdel:
            guard let stream = try stream() else { return reply.integer(0) }
            let ids = try request.streamIDs(from: 2).filter(stream.contains)
            store.charge(changing: ids.count)
            reply.integer(ids.isEmpty ? 0 : change(stream) { _ in ids.count(where: stream.remove) })
        case .xtrim:
            let options = try TrimOptions(request, of: command)
            guard let stream = try stream() else { return reply.integer(0) }
            let count = options.excess(of: stream)
            if count > 0 { change(stream) { stream.removeFirst(count, chargedTo: $0) } }
            reply.integer(count)
        case .xsetid:
            try setLastID(request)
            reply.ok()
        case .xack:
            guard let group = try stream()?.group(request[2]) else { return reply.integer(0) }
            let ids = try request.streamIDs(from: 3).filter { group.delivery($0) != nil }
            store.charge(changing: 2 * ids.count)
            var count = 0
            if !ids.isEmpty { changeGroups { count = ids.count(where: group.acknowledge) } }
            reply.integer(count)
        case .xpending: try listPending(request, &reply)
        case .xclaim: try claim(request, &reply)
        default: try claimIdle(request, &reply)
        }
    }

    /// Nil if the key is absent.
    func stream() throws(CommandError) -> StreamValue? {
        try container(of: .stream)?.rows.map(StreamValue.init)
    }

    /// Creates an empty stream, or returns the key's.
    mutating func streamOrNew() throws(CommandError) -> StreamValue {
        if let stream = try stream() { return stream }
        let rows = MemoryRows()
        let stream = StreamValue(rows)
        stream.save()
        set(.empty, container: .stream(rows), expiresAt: 0)
        return stream
    }

    /// Changes the entries or the header of the key's stream.
    mutating func change<Result>(_ stream: StreamValue, _ body: (Store) -> Result) -> Result {
        let store = store
        space.wakeClients(of: key, exists: true)
        return update { _ in
            defer { stream.save() }
            return body(store)
        }
    }

    /// Changes the groups of the key's stream, which `WATCH` ignores.
    mutating func changeGroups(_ body: () -> Void) {
        let kept = registration
        change(body)
        registration = kept
    }

    /// Throws unless the key's stream, or a new one, can grow by a row of this size.
    func requireRoom(forRow byteCount: Int) throws(CommandError) {
        try requireRoom(forString: byteCount)
        let size = try container(of: .stream)?.byteCount ?? 0
        try requireRoom(size + byteCount + Container.elementOverheadBytes)
    }

    private mutating func addEntry(
        _ request: Request,
        _ reply: inout RESPWriter
    ) throws(CommandError) {
        let options = try TrimOptions(request, of: .xadd)
        let fields = request.arguments.dropFirst(options.end + 1)
        guard !fields.isEmpty, fields.count.isMultiple(of: 2) else { throw .arity(of: "xadd") }
        let wanted = try NewID(request[options.end])
        guard wanted != .exact(.zero) else {
            throw CommandError("ERR The ID specified in XADD must be greater than 0-0")
        }
        let existing = try stream()
        guard existing != nil || options.createsStream else { return reply.null() }
        let id = try wanted.resolve(after: existing?.lastID ?? .zero, now: now)
        try requireRoom(forRow: fields.reduce(0) { $0 + $1.count })
        let stream = if let existing { existing } else { try streamOrNew() }
        change(stream) {
            stream.append(id, fields: fields)
            stream.removeFirst(options.excess(of: stream), chargedTo: $0)
        }
        reply.id(id)
    }

    private func readRange(
        _ request: Request,
        isReversed: Bool,
        _ reply: inout RESPWriter
    ) throws(CommandError) {
        let lower = try request.streamBound(isReversed ? 3 : 2)
        let upper = try request.streamBound(isReversed ? 2 : 3, isEnd: true)
        var count = Int.max
        for index in stride(from: 4, to: request.count, by: 2) {
            guard request.keyword(index) == "count", index + 1 < request.count else {
                throw .syntax
            }
            count = Int(try request.integer(index + 1))
        }
        noteRead()
        guard let stream = try stream() else { return reply.array(0) }
        guard count > 0 else { return reply.nullArray() }
        let ranks = stream.ranks(from: lower, through: upper)
        let found = try entries(
            of: stream,
            at: isReversed ? ranks.suffix(count) : ranks.prefix(count)
        )
        reply.entries(isReversed ? found.reversed() : found)
    }

    /// Throws if the entries are too many for a reply.
    func entries(
        of stream: StreamValue,
        at ranks: Range<Int>
    ) throws(CommandError) -> [StreamValue.Item] {
        try store.spend(changing: ranks.count)
        let entries = stream.entries(at: ranks, bytesMax: store.replyBytesMax)
        try store.requireSmallReply(of: entries) { $0.fields?.count ?? 0 }
        return entries
    }

    private mutating func setLastID(_ request: Request) throws(CommandError) {
        func tooSmall(_ reason: String) -> CommandError {
            CommandError("ERR The ID specified in XSETID is smaller than \(reason)")
        }
        let id = try request.streamID(2)
        var (added, maxDeleted) = (UInt64?.none, StreamEntryID.zero)
        for index in stride(from: 3, to: request.count, by: 2) {
            switch request.keyword(index) {
            case "entriesadded" where index + 1 < request.count:
                added = UInt64(exactly: try request.integer(index + 1))
                if added == nil { throw CommandError("ERR entries_added must be positive") }
            case "maxdeletedid" where index + 1 < request.count:
                maxDeleted = try request.streamID(index + 1)
                if id < maxDeleted { throw tooSmall("the provided max_deleted_entry_id") }
            default: throw .syntax
            }
        }
        guard let stream = try stream() else { throw .noSuchKey }
        if id < stream.maxDeletedID { throw tooSmall("current max_deleted_entry_id") }
        if id < stream.topID { throw tooSmall("the target stream top item") }
        if let added, added < stream.length {
            throw CommandError(
                "ERR The entries_added specified in XSETID is smaller than the target stream length"
            )
        }
        let trimmedCount = stream.trimmedRowCount(above: id)
        try store.spend(changing: trimmedCount)
        change(stream) { _ in
            if trimmedCount > 0 { _ = stream.reclaim(trimmedCount) }
            (stream.lastID, stream.entriesAdded) = (id, added ?? stream.entriesAdded)
            if maxDeleted != .zero { stream.maxDeletedID = maxDeleted }
        }
    }
}
