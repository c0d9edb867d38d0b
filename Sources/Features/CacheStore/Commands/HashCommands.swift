internal import FoundationEssentials
internal import MartletFormats
internal import MartletModel

extension KeySlot {
    mutating func executeOnHash(
        _ command: Command,
        _ request: Request,
        _ reply: inout RESPWriter
    ) throws(CommandError) {
        reclaimFields()
        switch command {
        case .hset, .hmset:
            guard request.count.isMultiple(of: 2) else { throw .arity(of: command.name) }
            let pairs = stride(from: 2, to: request.count, by: 2).map {
                (request[$0], request[$0 + 1])
            }
            let added = try setFields(pairs)
            command == .hset ? reply.integer(added) : reply.ok()
        case .hsetnx:
            let isAbsent = try fields()?.contains(request[2]) != true
            if isAbsent { try setFields([(request[2], request[3])]) }
            reply.flag(isAbsent)
        case .hdel: reply.integer(try removeElements(request.arguments[2...], of: .hash))
        case .hincrby:
            let step = try request.integer(3)
            guard let value = (try fields()?[request[2]] ?? "0").integer else {
                throw CommandError("ERR hash value is not an integer")
            }
            guard case (let sum, false) = value.addingReportingOverflow(step) else {
                throw .overflow
            }
            try setFields([(request[2], ByteSlice(String(sum)))], expiringAt: nil)
            reply.integer(sum)
        case .hincrbyfloat:
            guard let step = Decimal(number: request[3]) else {
                let isInfinite = Double(score: request[3])?.isInfinite == true
                throw isInfinite ? CommandError("ERR value is NaN or Infinity") : .notFloat
            }
            guard let value = Decimal(number: try fields()?[request[2]] ?? "0") else {
                throw CommandError("ERR hash value is not a float")
            }
            let sum = try value.text(adding: step)
            try setFields([(request[2], sum)], expiringAt: nil)
            reply.bulk(sum)
        case .hmget: reply.values(try values(of: request.arguments.dropFirst(2)))
        case .hscan:
            noteRead()
            try scan(.hash, command, request, &reply)
        case .hrandfield:
            noteRead()
            try sample(.hash, request, &reply)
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
        case .hexists: reply.flag(fields?.contains(request[2]) == true)
        case .hstrlen: reply.integer(fields?.valueByteCount(of: request[2]) ?? 0)
        case .hlen: reply.integer(fields?.count ?? 0)
        default:
            try store.spend(reading: fields?.count ?? 0)
            let entries = (fields?.elements ?? []).map {
                (
                    key: command == .hvals ? nil : $0.key,
                    value: command == .hkeys ? nil : fields?.value(of: $0)
                )
            }
            try store.requireSmallReply(of: entries) {
                ($0.key?.count ?? 0) + ($0.value?.count ?? 0)
            }
            command == .hgetall ? reply.map(entries.count) : reply.array(entries.count)
            for (key, value) in entries {
                if let key { reply.bulk(key) }
                if let value { reply.bulk(value) }
            }
        }
    }

    func fields() throws(CommandError) -> (any ElementTable)? { try elements(of: .hash) }

    func values(of names: some Sequence<ByteSlice>) throws(CommandError) -> [ByteSlice?] {
        noteRead()
        let fields = try fields()
        let values = names.map { fields?[$0] }
        try store.requireSmallReply(values.reduce(0) { $0 + ($1?.count ?? 0) })
        return values
    }

    /// Commits the expiry of a few fields, so that a leader with a slower clock does not bring them back.
    mutating func reclaimFields() { store.charge(changing: reclaim(limit: 64)) }

    /// Returns the number of new fields; a `time` of zero removes their expiries, and nil keeps them.
    @discardableResult
    mutating func setFields(
        _ pairs: [(name: ByteSlice, value: ByteSlice)],
        expiringAt time: Int64? = 0
    ) throws(CommandError) -> Int {
        let hash = try containerOrEmpty(of: .hash)
        guard let table = hash.table else { throw .wrongType }
        var size = exists ? table.byteCount : 0
        for (name, value) in pairs {
            guard name.count <= CacheKey.bytesMax else { throw .keyTooLarge }
            try requireRoom(forString: value.count)
            size +=
                value.count
                - (table.valueByteCount(of: name) ?? -(name.count + Container.elementOverheadBytes))
        }
        try requireRoom(size)
        var added = 0
        changeElements(of: hash, addingExpiries: time ?? 0 != 0) { table in
            let (expiring, formerCount) = (table as? ExpiringFields, table.count)
            for (name, value) in pairs {
                table.set(name, to: value)
                if let time { expiring?.setExpiry(of: name, to: time) }
            }
            added = table.count - formerCount
        }
        return added
    }
}

extension RESPWriter {
    mutating func values(_ values: [ByteSlice?]) {
        array(values.count)
        for value in values { bulk(value) }
    }
}
