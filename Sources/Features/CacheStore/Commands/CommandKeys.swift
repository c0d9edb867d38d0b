internal import MartletBytes
public import MartletRESPWire

extension Command {
    /// The position of a key in a request, and what the command does with the key.
    public typealias KeyUse = (index: Int, access: Access)

    /// The keys of a request with a valid arity, in order; a compound command has at least one.
    public func keys(in request: Request) throws(CommandError) -> [KeyUse] {
        func uses(_ indices: some Sequence<Int>, _ access: Access) -> [KeyUse] {
            indices.map { ($0, access) }
        }
        let (needs, destination) = (access(for: request), KeyUse(1, .write))
        switch self {
        case .mset, .msetnx:
            guard !request.count.isMultiple(of: 2) else { throw .arity(of: name) }
            return uses(stride(from: 1, to: request.count, by: 2), needs)
        case .rename, .renamenx, .smove, .rpoplpush, .lmove: return [(1, needs), (2, .write)]
        case .copy: return [(1, .read), (2, .write)]
        case .zrangestore: return [destination, (2, .read)]
        case .sunionstore, .sinterstore, .sdiffstore:
            return [destination] + uses(2..<request.count, .read)
        case .zunionstore, .zinterstore, .zdiffstore:
            return [destination] + uses(try keys(countedAt: 2, in: request), .read)
        case .sintercard, .zunion, .zinter, .zdiff, .zintercard, .lmpop, .zmpop:
            return uses(try keys(countedAt: 1, in: request), needs)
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
        case .rename, .renamenx, .smove, .rpoplpush, .lmove, .copy, .zrangestore:
            ([1, 2, 1], false)
        case .zunionstore, .zinterstore, .zdiffstore: ([1, 1, 1], true)
        case .sintercard, .zunion, .zinter, .zdiff, .zintercard, .lmpop, .zmpop: ([0, 0, 0], true)
        default:
            switch signature.target {
            case .key: ([1, 1, 1], false)
            case .keys, .pairs, .compound: ([1, -1, 1], false)
            case .script: ([0, 0, 0], true)
            case .partitions, .partition, .connection: ([0, 0, 0], false)
            }
        }
    }

    private func keys(countedAt index: Int, in request: Request) throws(CommandError) -> Range<Int>
    {
        let isScript = signature.target == .script
        let count =
            [.sintercard, .lmpop, .zmpop].contains(self)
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
            if hasValues, self[index + 1].count > Store.valueBytesMax { throw .stringTooLarge }
        }
    }
}
