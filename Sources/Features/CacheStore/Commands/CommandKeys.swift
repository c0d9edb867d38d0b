public import MartletFormats
internal import MartletModel

extension Command {
    /// The position of a key in a request, and what the command does with the key.
    public typealias KeyUse = (index: Int, access: Access)

    /// The keys of a request with a valid arity, in order.
    public func keys(in request: Request) throws(CommandError) -> [KeyUse] {
        func uses(_ indices: some Sequence<Int>, _ access: Access) -> [KeyUse] {
            indices.map { ($0, access) }
        }
        let (needs, destination) = (access(for: request), KeyUse(1, .write))
        switch self {
        case .mset, .msetnx:
            guard !request.count.isMultiple(of: 2) else { throw .arity(of: name) }
            return uses(stride(from: 1, to: request.count, by: 2), needs)
        case .rename, .renamenx, .smove, .rpoplpush, .lmove, .brpoplpush, .blmove:
            return [(1, needs), (2, .write)]
        case .copy: return [(1, .read), (2, .write)]
        case .zrangestore, .geosearchstore: return [destination, (2, .read)]
        case .sunionstore, .sinterstore, .sdiffstore:
            return [destination] + uses(2..<request.count, .read)
        case .zunionstore, .zinterstore, .zdiffstore:
            return [destination] + uses(try keys(countedAt: 2, in: request), .read)
        case .sintercard, .zunion, .zinter, .zdiff, .zintercard, .lmpop, .zmpop:
            return uses(try keys(countedAt: 1, in: request), needs)
        case .blmpop, .bzmpop: return uses(try keys(countedAt: 2, in: request), needs)
        case .blpop, .brpop, .bzpopmin, .bzpopmax: return uses(1..<request.count - 1, needs)
        case .msetex:
            let count = try request.number(1, atLeast: 1, "invalid numkeys value or out of range")
            guard count <= (request.count - 2) / 2 else { throw .syntax }
            return uses(stride(from: 2, to: 2 + 2 * count, by: 2), needs)
        case .lcs: return uses(1...2, needs)
        case .bitop: return [(2, .write)] + uses(3..<request.count, .read)
        case .pfmerge: return [(1, needs)] + uses(2..<request.count, .read)
        case .move, .geosearch, .georadiusRO, .georadiusbymemberRO, .sortRO: return [(1, needs)]
        case .sort, .georadius, .georadiusbymember:
            return [(1, .read)] + (storedKeyIndex(in: request).map { [($0, .write)] } ?? [])
        case .object, .memory, .xinfo, .xgroup: return request.count > 2 ? [(2, needs)] : []
        case .xread, .xreadgroup, .xreadpin: return uses(try streams(in: request), needs)
        default: break
        }
        switch signature.target {
        case .key: return [(1, needs)]
        case .keys, .pairs, .compound: return uses(1..<request.count, needs)
        case .script: return uses(try keys(countedAt: 2, in: request), needs)
        case .partitions, .partition, .connection: return []
        }
    }

    /// The first key, the last and the step between them, as `COMMAND` reports them.
    ///
    /// `isCounted` says that there are other keys, whose number is an argument.
    public var keyLayout: (positions: [Int], isCounted: Bool) {
        switch self {
        case .mset, .msetnx: ([1, -1, 2], false)
        case .rename, .renamenx, .smove, .rpoplpush, .lmove, .copy, .zrangestore, .brpoplpush,
            .blmove, .lcs, .geosearchstore:
            ([1, 2, 1], false)
        case .zunionstore, .zinterstore, .zdiffstore, .sort, .sortRO, .georadius,
            .georadiusbymember:
            ([1, 1, 1], true)
        case .sintercard, .zunion, .zinter, .zdiff, .zintercard, .lmpop, .zmpop, .blmpop, .bzmpop,
            .msetex, .xread, .xreadgroup:
            ([0, 0, 0], true)
        case .blpop, .brpop, .bzpopmin, .bzpopmax: ([1, -2, 1], false)
        case .bitop: ([2, -1, 1], false)
        case .move, .geosearch, .georadiusRO, .georadiusbymemberRO: ([1, 1, 1], false)
        case .object, .memory, .xinfo, .xgroup: ([0, 0, 0], false)
        default:
            switch signature.target {
            case .key: ([1, 1, 1], false)
            case .keys, .pairs, .compound: ([1, -1, 1], false)
            case .script: ([0, 0, 0], true)
            case .partitions, .partition, .connection: ([0, 0, 0], false)
            }
        }
    }

    /// The position of the key after the last `STORE` or `STOREDIST`.
    func storedKeyIndex(in request: Request) -> Int? {
        var (index, found) = (self == .sort ? 2 : self == .georadius ? 6 : 5, Int?.none)
        while index + 1 < request.count {
            let word = request.keyword(index)
            if word == "store" || word == "storedist" { found = index + 1 }
            index +=
                word == .limit
                ? 3 : ["store", "storedist", "by", .get, "count"].contains(word) ? 2 : 1
        }
        return found
    }

    /// The position of an option of `XREAD` or `XREADGROUP`, which end with `STREAMS`.
    func streamOption(_ name: Keyword, in request: Request) -> Int? {
        var index = 1
        while index + 1 < request.count {
            let word = request.keyword(index)
            if word == name { return index }
            if word == "streams" { break }
            index += word == "group" ? 3 : word == "noack" ? 1 : 2
        }
        return nil
    }

    private func streams(in request: Request) throws(CommandError) -> Range<Int> {
        guard let option = streamOption("streams", in: request) else { throw .syntax }
        let (count, rest) = (request.count - option - 1).quotientAndRemainder(dividingBy: 2)
        guard rest == 0 else {
            let (name, latest) = self == .xreadgroup ? ("xreadgroup", ">") : ("xread", "$")
            throw CommandError(
                "ERR Unbalanced '\(name)' list of streams: for each stream key an ID or '\(latest)' must be specified."
            )
        }
        return option + 1..<option + 1 + count
    }

    private func keys(countedAt index: Int, in request: Request) throws(CommandError) -> Range<Int>
    {
        let isScript = signature.target == .script
        let count =
            [.sintercard, .lmpop, .zmpop, .blmpop, .bzmpop].contains(self)
            ? try request.number(index, atLeast: 1, "numkeys should be greater than 0")
            : Int(try request.integer(index))
        if isScript, count < 0 { throw CommandError("ERR Number of keys can't be negative") }
        if !isScript, count < 1 {
            throw CommandError("ERR at least 1 input key is needed for '\(name)' command")
        }
        guard count < request.count - index else {
            guard isScript || self == .sintercard else { throw .syntax }
            throw CommandError("ERR Number of keys can't be greater than number of args")
        }
        return index + 1..<index + 1 + count
    }
}

extension Request {
    /// Throws if no store would take one of the keys or values; the command is then not split at all.
    public func checkSizes(hasValues: Bool) throws(CommandError) {
        for index in stride(from: 1, to: count, by: hasValues ? 2 : 1) {
            guard self[index].count <= CacheKey.bytesMax else { throw .keyTooLarge }
            if hasValues, self[index + 1].count > Store.valueBytesMax {
                throw .stringTooLarge(Store.valueBytesMax)
            }
        }
    }
}
