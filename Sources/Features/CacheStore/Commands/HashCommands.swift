internal import FoundationEssentials
internal import MartletBytes
internal import MartletRESPWire

extension KeySlot {
    /// `HSCAN` returns a hash of at most this many fields in one call, as Redis does.
    private static let smallHashFields = 128

    /// About what a field costs beside its name and value.
    private static let fieldOverheadBytes = 128

    mutating func executeOnHash(
        _ command: Command,
        _ request: Request,
        _ reply: inout RESPWriter
    ) throws(CommandError) {
        switch command {
        case .hset, .hmset:
            guard request.count.isMultiple(of: 2) else { throw .arity(of: command.name) }
            let pairs = stride(from: 2, to: request.count, by: 2).map {
                (request[$0], request[$0 + 1])
            }
            let added = try setFields(pairs)
            command == .hset ? reply.integer(added) : reply.ok()
        case .hsetnx:
            let isAbsent = try fields()?[request[2]] == nil
            if isAbsent { try setFields([(request[2], request[3])]) }
            reply.flag(isAbsent)
        case .hdel: reply.integer(try removeFields(Array(request.arguments[2...])))
        case .hincrby:
            let step = try request.integer(3)
            guard let value = (try fields()?[request[2]] ?? "0").integer else {
                throw CommandError("ERR hash value is not an integer")
            }
            guard case (let sum, false) = value.addingReportingOverflow(step) else {
                throw .overflow
            }
            try setFields([(request[2], ByteSlice(String(sum)))])
            reply.integer(sum)
        case .hincrbyfloat:
            guard let step = Decimal(number: request[3]) else { throw .notFloat }
            guard let value = Decimal(number: try fields()?[request[2]] ?? "0") else {
                throw CommandError("ERR hash value is not a float")
            }
            let sum = try value.text(adding: step)
            try setFields([(request[2], sum)])
            reply.bulk(sum)
        case .hscan: try scanFields(request, &reply)
        default: try readFields(command, request, &reply)
        }
    }

    private func readFields(
        _ command: Command,
        _ request: Request,
        _ reply: inout RESPWriter
    ) throws(CommandError) {
        noteRead()
        let fields = try fields()
        switch command {
        case .hget: reply.bulk(fields?[request[2]])
        case .hexists: reply.flag(fields?[request[2]] != nil)
        case .hstrlen: reply.integer(fields?[request[2]]?.count ?? 0)
        case .hlen: reply.integer(fields?.count ?? 0)
        case .hmget:
            let values = (2..<request.count).map { fields?[request[$0]] }
            try Self.requireSmallReply(values.reduce(0) { $0 + ($1?.count ?? 0) })
            reply.array(values.count)
            for value in values { reply.bulk(value) }
        default:
            try Self.requireSmallReply(fields?.byteCount ?? 0)
            let entries = fields?.entries ?? []
            command == .hgetall ? reply.map(entries.count) : reply.array(entries.count)
            for entry in entries {
                if command != .hvals { reply.bulk(entry.key) }
                if command != .hkeys { reply.bulk(entry.value) }
            }
        }
    }

    private func scanFields(_ request: Request, _ reply: inout RESPWriter) throws(CommandError) {
        let cursor = try ScanOptions.cursor(request[2])
        noteRead()
        var (next, found) = (0, [ByteSlice]())
        if let fields = try fields() {
            let options = try ScanOptions(request, of: .hscan)
            let range =
                fields.count <= Self.smallHashFields
                ? 0..<fields.count : fields.scanRange(from: cursor, count: options.count)
            let glob = Glob(options.pattern)
            store.workBytes &+= glob.cost(ofMatching: fields.entries[range])
            for entry in fields.entries[range] where glob.matches(entry.key) {
                found += options.omitsValues ? [entry.key] : [entry.key, entry.value]
            }
            next = range.lowerBound
        }
        try Self.requireSmallReply(found.reduce(0) { $0 + $1.count })
        reply.array(2)
        reply.text(String(next))
        reply.bulks(found)
    }

    private static func requireSmallReply(_ byteCount: Int) throws(CommandError) {
        if byteCount > Batch.replyBytesMax { throw .replyTooLarge }
    }

    /// Returns the number of new fields.
    @discardableResult
    private mutating func setFields(
        _ pairs: [(name: ByteSlice, value: ByteSlice)]
    ) throws(CommandError) -> Int {
        let existing = try fields()
        var size = existing?.byteCount ?? 0
        for (name, value) in pairs {
            guard name.count <= CacheKey.bytesMax else { throw .keyTooLarge }
            try requireRoom(forString: value.count)
            size +=
                value.count - (existing?[name]?.count ?? -(name.count + Self.fieldOverheadBytes))
        }
        try requireRoom(size)
        return updateFields { fields in
            let formerCount = fields.count
            for (name, value) in pairs {
                let key = CacheKey(name, partition: 0)
                if let position = fields.position(of: key) {
                    fields.update(at: position) { $0.setValue(value) }
                } else {
                    _ = fields.insert(Entry(key, value: value))
                }
            }
            return fields.count - formerCount
        }
    }

    private mutating func removeFields(_ names: [ByteSlice]) throws(CommandError) -> Int {
        guard let existing = try fields(), names.contains(where: { existing[$0] != nil }) else {
            return 0
        }
        return updateFields { fields in
            let formerCount = fields.count
            for name in names {
                fields.position(of: CacheKey(name, partition: 0)).map(fields.remove)
            }
            return formerCount - fields.count
        }
    }
}

extension EntryTable {
    fileprivate subscript(field: ByteSlice) -> ByteSlice? {
        position(of: CacheKey(field, partition: 0)).map { entries[$0].value }
    }
}
