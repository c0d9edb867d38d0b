internal import MartletFormats
internal import MartletModel

/// A union, intersection or difference of sets or sorted sets.
struct Combination {
    private enum Kind {
        case union, intersection, difference
    }

    private enum Aggregate {
        case sum, min, max

        func apply(_ total: Double, _ score: Double) -> Double {
            switch self {
            case .sum: (total + score).isNaN ? 0 : total + score
            case .min: score < total ? score : total
            case .max: score > total ? score : total
            }
        }
    }

    private struct Source {
        let table: any ElementTable
        let hasScores: Bool
        var weight = 1.0

        /// NaN if the product is that of zero and infinity.
        func score(of member: Entry) -> Double { hasScores ? weight * member.score : weight }
    }

    private let kind: Kind
    private var sources: [Source]
    private var aggregate = Aggregate.sum

    /// The number of members after which counting stops; zero means no limit.
    private var limit = 0
    private(set) var hasScores = false

    /// `operands` has nil for an absent key, and the request's options begin at `firstOption`.
    init(
        _ command: Command,
        _ request: Request,
        of operands: [Container?],
        firstOption: Int
    ) throws(CommandError) {
        kind =
            switch command {
            case .sunion, .sunionstore, .zunion, .zunionstore: .union
            case .sdiff, .sdiffstore, .zdiff, .zdiffstore: .difference
            default: .intersection
            }
        let empty = EntryTable()
        sources = operands.map { Source(table: $0?.table ?? empty, hasScores: $0?.type == .zset) }
        let isCount = command == .sintercard || command == .zintercard
        let isWeighted = !isCount && kind != .difference
        var index = firstOption
        while index < request.count {
            let remaining = request.count - index - 1
            switch request.keyword(index) {
            case "weights" where isWeighted && remaining >= operands.count:
                for source in sources.indices {
                    index += 1
                    guard let weight = Double(score: request[index]) else {
                        throw CommandError("ERR weight value is not a float")
                    }
                    sources[source].weight = weight
                }
            case "aggregate" where isWeighted && remaining > 0:
                index += 1
                let named: [Keyword: Aggregate] = ["sum": .sum, "min": .min, "max": .max]
                guard let chosen = named[request.keyword(index)] else { throw .syntax }
                aggregate = chosen
            case .withscores where !isCount && command.signature.access == .read: hasScores = true
            case .limit where isCount && remaining > 0:
                index += 1
                limit = try request.number(index, atLeast: 0, "LIMIT can't be negative")
            default: throw .syntax
            }
            index += 1
        }
        // An intersection then costs as much as its smallest set, and sums are rounded as in Redis.
        if kind != .difference { sources.sort { $0.table.count < $1.table.count } }
    }

    /// The result, in no order; its names share the operands' memory.
    func members(chargedTo store: Store) throws(CommandError) -> [SortedSet.Member] {
        guard kind != .union else { return try union(chargedTo: store) }
        var members: [SortedSet.Member] = []
        candidates: for position in 0..<sources[0].table.count {
            try store.spend(reading: 1)
            let entry = sources[0].table.element(at: position)
            var score = Aggregate.sum.apply(0, sources[0].score(of: entry))
            for other in sources.dropFirst() {
                try store.spend(reading: 1, bytes: entry.key.count)
                let match = other.table.element(matching: CacheKey(matching: entry))
                guard (match != nil) == (kind == .intersection) else { continue candidates }
                if let match { score = aggregate.apply(score, other.score(of: match)) }
            }
            members.append(SortedSet.Member(name: entry.key, score: score))
            if members.count == limit { break }
        }
        return members
    }

    private func union(chargedTo store: Store) throws(CommandError) -> [SortedSet.Member] {
        let result = EntryTable()
        for source in sources {
            try store.spend(reading: source.table.count, bytes: source.table.byteCount)
            for entry in source.table.elements {
                let score = Aggregate.sum.apply(0, source.score(of: entry))
                let match = result.position(of: CacheKey(matching: entry))
                result.update(at: match ?? result.insert(entry)) {
                    $0.score = match == nil ? score : aggregate.apply($0.score, score)
                }
            }
        }
        return result.entries.map { SortedSet.Member(name: $0.key, score: $0.score) }
    }
}
