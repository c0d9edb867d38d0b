internal import MartletFormats
internal import MartletModel

/// A part of a sorted set, as the arguments of `ZRANGE` and its relatives select it.
struct SortedRange {
    private enum Unit {
        case rank, score, name
    }

    /// A place between members: just before or after those with some score or name.
    private enum Cut {
        case start, end
        case score(Double, isAfter: Bool)
        case name(ByteSlice, isAfter: Bool)

        init(_ text: ByteSlice, in unit: Unit, isUpper: Bool) throws(CommandError) {
            let mark = Unicode.Scalar(text.isEmpty ? 0 : text[0])
            let (rest, isAfter) = (text[min(1, text.count)..<text.count], isUpper != (mark == "("))
            switch mark {
            case _ where unit == .score:
                guard let score = Double(score: mark == "(" ? rest : text) else {
                    throw CommandError("ERR min or max is not a float")
                }
                self = .score(score, isAfter: isAfter)
            case "-" where rest.isEmpty: self = .start
            case "+" where rest.isEmpty: self = .end
            case "(", "[": self = .name(rest, isAfter: isAfter)
            default: throw CommandError("ERR min or max not valid string range item")
            }
        }

        func rank(in set: any ScoredSet) -> Int {
            switch self {
            case .start: 0
            case .end: set.count
            case .score(let score, let isAfter):
                set.rank { isAfter ? $0.score <= score : $0.score < score }
            case .name(let name, let isAfter):
                set.rank { isAfter ? $0.name <= name : $0.name < name }
            }
        }
    }

    private enum Bounds {
        case ranks(Int64, Int64)
        case cuts(Cut, Cut)
    }

    private let bounds: Bounds

    /// A negative count means all.
    private var limit: (offset: Int64, count: Int64) = (0, -1)
    let isReversed: Bool
    private(set) var hasScores = false

    init(_ request: Request, of command: Command) throws(CommandError) {
        var unit: Unit =
            switch command {
            case .zrangebyscore, .zrevrangebyscore, .zcount, .zremrangebyscore: .score
            case .zrangebylex, .zrevrangebylex, .zlexcount, .zremrangebylex: .name
            default: .rank
            }
        var reverses = [.zrevrange, .zrevrangebyscore, .zrevrangebylex].contains(command)
        let isGeneral = command == .zrange || command == .zrangestore
        let first = command == .zrangestore ? 3 : 2
        var index = first + 2
        while index < request.count {
            switch request.keyword(index) {
            case .withscores where command != .zrangestore: hasScores = true
            case .limit where index + 2 < request.count:
                limit = (try request.integer(index + 1), try request.integer(index + 2))
                index += 2
            case "rev" where isGeneral && !reverses: reverses = true
            case "byscore" where isGeneral && unit == .rank: unit = .score
            case "bylex" where isGeneral && unit == .rank: unit = .name
            default: throw .syntax
            }
            index += 1
        }
        isReversed = reverses
        if unit == .rank, limit.count != -1 {
            throw CommandError(
                "ERR syntax error, LIMIT is only supported in combination with either BYSCORE or BYLEX"
            )
        }
        if unit == .name, hasScores {
            throw CommandError(
                "ERR syntax error, WITHSCORES not supported in combination with BYLEX"
            )
        }
        if unit == .rank {
            bounds = .ranks(try request.integer(first), try request.integer(first + 1))
        } else {
            bounds = .cuts(
                try Cut(request[isReversed ? first + 1 : first], in: unit, isUpper: false),
                try Cut(request[isReversed ? first : first + 1], in: unit, isUpper: true)
            )
        }
    }

    /// The selected ranks, counted from the lowest score.
    func ranks(in set: (any ScoredSet)?) -> Range<Int> {
        guard let set else { return 0..<0 }
        var whole = 0..<set.count
        let part: Range<Int>
        switch bounds {
        case .ranks(let first, let last): part = Range(from: first, through: last, of: set.count)
        case .cuts(let lower, let upper):
            guard limit.offset >= 0 else { return 0..<0 }
            let start = lower.rank(in: set)
            whole = start..<max(start, upper.rank(in: set))
            let skipped = min(whole.count, Int(limit.offset))
            let count = min(whole.count - skipped, limit.count < 0 ? .max : Int(limit.count))
            part = skipped..<skipped + count
        }
        let start =
            isReversed ? whole.upperBound - part.upperBound : whole.lowerBound + part.lowerBound
        return start..<start + part.count
    }
}

extension Range<Int> {
    /// The positions among `count` that two inclusive indices select; negative ones count from the end.
    init(from first: Int64, through last: Int64, of count: Int) {
        let lower = Swift.max(0, first < 0 ? Int(first) + count : Int(first))
        let upper = Swift.min(count - 1, last < 0 ? Int(last) + count : Int(last))
        self = lower <= upper ? lower..<upper + 1 : 0..<0
    }

    /// The first or last `wanted` of `count` positions.
    init(taking wanted: Int, of count: Int, fromEnd: Bool) {
        let taken = Swift.min(wanted, count)
        self = fromEnd ? count - taken..<count : 0..<taken
    }
}
