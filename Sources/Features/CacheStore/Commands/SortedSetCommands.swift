internal import MartletFormats
internal import MartletModel

/// The arguments of `ZADD` and `ZINCRBY`.
private struct Additions {
    private(set) var options: [Keyword]
    private(set) var members: [SortedSet.Member] = []

    init(_ request: Request, of command: Command) throws(CommandError) {
        options = command == .zincrby ? [.incr] : []
        var first = 2
        while first < request.count, case let word = request.keyword(first),
            Keyword.additionOptions.contains(word)
        {
            if !options.contains(word) { options.append(word) }
            first += 1
        }
        guard first < request.count, (request.count - first).isMultiple(of: 2) else {
            throw .syntax
        }
        if options.contains(.nx), options.contains(.xx) {
            throw CommandError("ERR XX and NX options at the same time are not compatible")
        }
        if options.count(where: { $0 == .nx || $0 == .gt || $0 == .lt }) > 1 {
            throw CommandError("ERR GT, LT, and/or NX options at the same time are not compatible")
        }
        if options.contains(.incr), request.count - first > 2 {
            throw CommandError("ERR INCR option supports a single increment-element pair")
        }
        for index in stride(from: first, to: request.count, by: 2) {
            guard let score = Double(score: request[index]) else { throw .notFloat }
            members.append(SortedSet.Member(name: request[index + 1], score: score))
        }
    }

    /// A member's new score, or nil if the options leave it alone.
    func score(_ given: Double, replacing former: Double?) throws(CommandError) -> Double? {
        guard let former else { return options.contains(.xx) ? nil : given }
        guard !options.contains(.nx) else { return nil }
        let score = options.contains(.incr) ? former + given : given
        guard !score.isNaN else { throw CommandError("ERR resulting score is not a number (NaN)") }
        if options.contains(.gt), score <= former { return nil }
        return options.contains(.lt) && score >= former ? nil : score
    }
}

extension KeySlot {
    mutating func executeOnSortedSet(
        _ command: Command,
        _ request: Request,
        _ reply: inout RESPWriter
    ) throws(CommandError) {
        if command.signature.access == .read { noteRead() }
        switch command {
        case .zadd, .zincrby: try add(Additions(request, of: command), &reply)
        case .zrem: reply.integer(try removeElements(request.arguments[2...], of: .zset))
        case .zcard: reply.integer(try sortedSet()?.count ?? 0)
        case .zscore, .zmscore:
            let set = try sortedSet()
            if command == .zmscore { reply.array(request.count - 2) }
            for index in 2..<request.count { reply.score(set?.score(of: request[index])) }
        case .zrank, .zrevrank: try rank(command, request, &reply)
        case .zcount, .zlexcount:
            reply.integer(try SortedRange(request, of: command).ranks(in: sortedSet()).count)
        case .zremrangebyrank, .zremrangebyscore, .zremrangebylex:
            let ranks = try SortedRange(request, of: command).ranks(in: sortedSet())
            try remove(ranks: ranks)
            reply.integer(ranks.count)
        case .zpopmin, .zpopmax:
            guard request.count <= 3 else { throw .syntax }
            let count = try request.popCount()
            let popped = try popMembers(count ?? 1, fromEnd: command == .zpopmax)
            reply.members(popped, withScores: true, isPaired: count == nil ? false : nil)
        case .zrandmember: try sample(.zset, request, &reply)
        case .zscan: try scan(.zset, command, request, &reply)
        default:
            let range = try SortedRange(request, of: command)
            reply.members(try members(in: range), withScores: range.hasScores)
        }
    }

    func members(in range: SortedRange) throws(CommandError) -> [SortedSet.Member] {
        try members(at: range.ranks(in: sortedSet()), isReversed: range.isReversed)
    }

    mutating func popMembers(_ count: Int, fromEnd: Bool) throws(CommandError) -> [SortedSet.Member]
    {
        let ranks = Range(taking: count, of: try sortedSet()?.count ?? 0, fromEnd: fromEnd)
        let popped = try members(at: ranks, isReversed: fromEnd)
        try remove(ranks: ranks)
        return popped
    }

    func sortedSet() throws(CommandError) -> (any ScoredSet)? {
        try container(of: .zset)?.sortedSet
    }

    private func members(
        at ranks: Range<Int>,
        isReversed: Bool
    ) throws(CommandError) -> [SortedSet.Member] {
        try store.spend(reading: ranks.count)
        let members = try sortedSet()?.members(at: ranks) ?? []
        try store.requireSmallReply(of: members) { $0.name.count }
        return isReversed ? members.reversed() : members
    }

    private mutating func remove(ranks: Range<Int>) throws(CommandError) {
        guard let set = try sortedSet(), !ranks.isEmpty else { return }
        guard ranks.count < set.count else { return remove() }
        // Rows limit this work themselves.
        if !(set is StoredSortedSet) { try store.spend(changing: ranks.count) }
        change { set.remove(ranks: ranks) }
    }

    private mutating func add(
        _ additions: Additions,
        _ reply: inout RESPWriter
    ) throws(CommandError) {
        let container = try containerOrEmpty(of: .zset)
        guard let set = container.sortedSet else { throw .wrongType }
        if !additions.options.contains(.xx) {
            try requireRoom(forMembers: additions.members.lazy.map(\.name), in: container)
        }
        let formerCount = set.count
        var (changed, last): (Int, Double?) = (0, nil)
        for member in additions.members {
            let former = set.score(of: member.name)
            last = try additions.score(member.score, replacing: former)
            guard let score = last, score != former else { continue }
            change(container) { set.set(member.name, score: score) }
            changed += 1
        }
        if changed == 0 { noteUse() }
        guard !additions.options.contains(.incr) else { return reply.score(last) }
        reply.integer(additions.options.contains(.ch) ? changed : set.count - formerCount)
    }

    private func rank(
        _ command: Command,
        _ request: Request,
        _ reply: inout RESPWriter
    ) throws(CommandError) {
        guard request.count <= 4 else { throw .arity(of: command.name) }
        let hasScore = request.count == 4
        guard !hasScore || request.keyword(3) == "withscore" else { throw .syntax }
        guard let set = try sortedSet(), let score = set.score(of: request[2]) else {
            return hasScore ? reply.nullArray() : reply.null()
        }
        let rank = set.rank(of: SortedSet.Member(name: request[2], score: score))
        if hasScore { reply.array(2) }
        reply.integer(command == .zrank ? rank : set.count - 1 - rank)
        if hasScore { reply.score(score) }
    }
}
