internal import MartletKeyspace
internal import MartletModel

/// A sorted set with two rows for each member: its score by name, and an empty one by score and name.
final class StoredSortedSet: StoredTable, ScoredSet {
    private static let scoreBytes = 8

    func score(of name: ByteSlice) -> Double? { self[name].map { score(in: $0, at: 0) } }

    func rank(of member: SortedSet.Member) -> Int {
        rows.rank(of: key(of: member)) - rows.rank(of: key(in: .byRank))
    }

    func rank(after precedes: (SortedSet.Member) -> Bool) -> Int {
        var (lower, upper) = (0, count)
        while lower < upper {
            let middle = (lower + upper) / 2
            let isBefore = members(at: middle..<middle + 1).contains(where: precedes)
            if isBefore { lower = middle + 1 } else { upper = middle }
        }
        return lower
    }

    func members(at ranks: Range<Int>) -> [SortedSet.Member] {
        rows(at: ranks, in: .byRank).map {
            SortedSet.Member(
                name: $0.key.dropping(sectionBytes + Self.scoreBytes),
                score: score(in: $0.key, at: sectionBytes)
            )
        }
    }

    func set(_ name: ByteSlice, score: Double) {
        removeFromOrder(name)
        var writer = ByteWriter(capacity: Self.scoreBytes)
        writer.bigEndian(Self.code(of: score))
        set(name, to: writer.slice)
        set(row: key(of: SortedSet.Member(name: name, score: score)), to: .empty)
    }

    override func remove(_ name: ByteSlice) {
        removeFromOrder(name)
        super.remove(name)
    }

    func remove(ranks: Range<Int>) {
        let nameStart = sectionBytes + Self.scoreBytes
        guard !removeByCopying(ranks, otherRow: { row(of: $0.key.dropping(nameStart)) }) else {
            return
        }
        for member in members(at: ranks) {
            set(row: key(of: member), to: nil)
            super.remove(member.name)
        }
    }

    override func element(in row: Row) -> Entry {
        var member = super.element(in: row)
        member.score = score(in: rows.value(of: row), at: 0)
        return member
    }

    private func removeFromOrder(_ name: ByteSlice) {
        guard let former = score(of: name) else { return }
        set(row: key(of: SortedSet.Member(name: name, score: former)), to: nil)
    }

    private func key(of member: SortedSet.Member) -> ByteSlice {
        key(in: .byRank) {
            $0.bigEndian(Self.code(of: member.score))
            $0.slice(member.name)
        }
    }

    /// A number with the same order as the score, in which the two zeros are one.
    private static func code(of score: Double) -> UInt64 {
        score < 0 ? ~score.bitPattern : score.bitPattern | 1 << 63
    }

    private func score(in bytes: ByteSlice, at offset: Int) -> Double {
        let code: UInt64 = bytes.bigEndian(at: offset)
        let score = Double(bitPattern: code >> 63 == 0 ? ~code : code ^ 1 << 63)
        if score.isNaN { rows.fail(.error(.invalidRow)) }
        return score.isNaN ? 0 : score
    }
}
