internal import MartletFormats
internal import MartletModel

extension KeySlot {
    mutating func executeOnList(
        _ command: Command,
        _ request: Request,
        _ reply: inout RESPWriter
    ) throws(CommandError) {
        if command.signature.access == .read { noteRead() }
        switch command {
        case .lpushx where !exists, .rpushx where !exists: reply.integer(0)
        case .lpush, .lpushx: reply.integer(try insert(request.arguments[2...].reversed(), at: 0))
        case .rpush, .rpushx: reply.integer(try insert(Array(request.arguments[2...]), at: nil))
        case .lpop, .rpop:
            guard request.count <= 3 else { throw .arity(of: command.name) }
            let count = try request.popCount()
            guard exists || count == nil else { return reply.nullArray() }
            let values = try popValues(count ?? 1, fromEnd: command == .rpop)
            count == nil ? reply.bulk(values.first) : reply.bulks(values)
        case .llen: reply.integer(try list()?.count ?? 0)
        case .lindex:
            guard let list = try list() else { return reply.null() }
            reply.bulk(list.position(try request.integer(2)).map { list[$0] })
        case .lset:
            try replaceValue(request)
            reply.ok()
        case .lrange, .ltrim:
            let (first, last) = (try request.integer(2), try request.integer(3))
            let range = Range(from: first, through: last, of: try list()?.count ?? 0)
            guard command == .ltrim else { return reply.bulks(try values(at: range)) }
            try trim(to: range)
            reply.ok()
        case .linsert:
            let isAfter = try request.isSecond(2, of: "before", "after")
            guard let pivot = try positions(of: request[3], count: 1, fromEnd: false).first else {
                return reply.integer(exists ? -1 : 0)
            }
            reply.integer(try insert([request[4]], at: isAfter ? pivot + 1 : pivot))
        case .lrem:
            let count = try request.signedCount(2)
            let found = try positions(of: request[3], count: abs(count), fromEnd: count < 0)
            if let list = try list(), !found.isEmpty {
                change { for index in found.sorted(by: >) { list.remove(at: index) } }
            }
            reply.integer(found.count)
        default: try find(request, &reply)
        }
    }

    func list() throws(CommandError) -> (any ElementList)? { try container(of: .list)?.list }

    /// Inserts at the end if `index` is nil, and returns the new length.
    mutating func insert(_ values: [ByteSlice], at index: Int?) throws(CommandError) -> Int {
        let container = try containerOrEmpty(of: .list)
        guard let list = container.list else { throw .wrongType }
        for value in values { try requireRoom(forString: value.count) }
        try requireRoom(
            values.reduce(list.byteCount) { $0 + $1.count + Container.elementOverheadBytes }
        )
        store.charge(reading: values.count)
        change(container) {
            for (position, value) in zip((index ?? list.count)..., values) {
                list.insert(value, at: position)
            }
        }
        return list.count
    }

    mutating func popValues(_ count: Int, fromEnd: Bool) throws(CommandError) -> [ByteSlice] {
        guard let list = try list(), count > 0 else { return [] }
        let range = Range(taking: count, of: list.count, fromEnd: fromEnd)
        let popped = try values(at: range)
        change { list.remove(range) }
        return fromEnd ? popped.reversed() : popped
    }

    private func values(at range: Range<Int>) throws(CommandError) -> [ByteSlice] {
        try store.spend(reading: range.count)
        let values = try list()?[range] ?? []
        try store.requireSmallReply(of: values) { $0.count }
        return values
    }

    private mutating func replaceValue(_ request: Request) throws(CommandError) {
        guard let list = try list() else { throw .noSuchKey }
        // Valkey keeps only these bits, and passes the request on to its replicas as it came.
        let wanted = Int32(truncatingIfNeeded: try request.integer(2))
        guard let index = list.position(Int64(wanted)) else {
            throw CommandError("ERR index out of range")
        }
        try requireRoom(forString: request[3].count)
        try requireRoom(list.byteCount + request[3].count - list[index].count)
        change {
            list.remove(at: index)
            list.insert(request[3], at: index)
        }
    }

    private mutating func trim(to kept: Range<Int>) throws(CommandError) {
        guard let list = try list(), !kept.isEmpty else { return remove() }
        guard kept.count < list.count else { return noteUse() }
        if !(list is StoredList) { try store.spend(reading: list.count - kept.count) }
        change {
            list.remove(kept.upperBound..<list.count)
            list.remove(0..<kept.lowerBound)
        }
    }

    /// Finds a value up to `count` times among `length` elements; zero means no limit for either.
    private func positions(
        of value: ByteSlice,
        count: Int,
        fromEnd: Bool,
        length: Int = 0
    ) throws(CommandError) -> [Int] {
        guard let list = try list() else { return [] }
        var (found, pageSize) = ([Int](), 16)
        var rest = Range(
            taking: length == 0 ? list.count : length,
            of: list.count,
            fromEnd: fromEnd
        )
        while !rest.isEmpty, count == 0 || found.count < count {
            let page = fromEnd ? rest.suffix(pageSize) : rest.prefix(pageSize)
            let matches = try indices(of: value, among: page, in: list)
            found += fromEnd ? matches.reversed() : matches
            rest = fromEnd ? rest.dropLast(page.count) : rest.dropFirst(page.count)
            pageSize = min(2 * pageSize, 1_024)
        }
        return count == 0 ? found : Array(found.prefix(count))
    }

    /// The rows of a stored list limit its work themselves.
    private func indices(
        of value: ByteSlice,
        among page: Range<Int>,
        in list: any ElementList
    ) throws(CommandError) -> [Int] {
        if let stored = list as? StoredList { return stored.indices(of: value, among: page) }
        var matches: [Int] = []
        for (index, candidate) in zip(page, list[page]) {
            try store.spend(reading: 1, bytes: candidate.count == value.count ? value.count : 0)
            if candidate == value { matches.append(index) }
        }
        return matches
    }

    /// Executes `LPOS`.
    private func find(_ request: Request, _ reply: inout RESPWriter) throws(CommandError) {
        var (rank, count, length): (Int, Int?, Int) = (1, nil, 0)
        for index in stride(from: 3, to: request.count, by: 2) {
            guard index + 1 < request.count else { throw .syntax }
            switch request.keyword(index) {
            case "rank": rank = try request.signedCount(index + 1)
            case "count":
                count = try request.number(index + 1, atLeast: 0, "COUNT can't be negative")
            case "maxlen":
                length = try request.number(index + 1, atLeast: 0, "MAXLEN can't be negative")
            default: throw .syntax
            }
            guard rank != 0 else {
                throw CommandError(
                    "ERR RANK can't be zero: use 1 to start from the first match, 2 from the second ... or use negative to start from the end of the list"
                )
            }
        }
        let skipped = abs(rank) - 1
        let wanted = count == 0 ? 0 : skipped + min(count ?? 1, .max - skipped)
        let found = try positions(of: request[2], count: wanted, fromEnd: rank < 0, length: length)
            .dropFirst(skipped)
        if count != nil { reply.array(found.count) } else if found.isEmpty { reply.null() }
        for index in found { reply.integer(index) }
    }
}

extension ElementList {
    /// A negative index counts from the end.
    fileprivate func position(_ index: Int64) -> Int? {
        let position = index < 0 ? Int(index) + count : Int(index)
        return (0..<count).contains(position) ? position : nil
    }
}
