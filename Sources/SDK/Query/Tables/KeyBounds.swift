internal import MartletModel

/// The range of keys that the constraints on a keyspace's `key` column leave.
struct KeyBounds: Equatable {
    /// The first key; a single zero byte is the smallest that can exist.
    private(set) var lower = ByteSlice([0])

    /// Exclusive; nil for no bound.
    private(set) var upper: ByteSlice?

    var isEmpty: Bool { upper.map { $0 <= lower } ?? false }

    /// Applies a comparison; numbers and blobs narrow nothing, because they do not compare as text.
    mutating func narrow(_ comparison: Constraint.Operator, _ value: SQLValue) {
        if value == .null { upper = .empty }
        guard case .text(let text) = value else { return }
        switch comparison {
        case .equal: intersect(text, text.successor)
        case .less: intersect(.empty, text)
        case .lessOrEqual: intersect(.empty, text.successor)
        case .greater: intersect(text.successor, nil)
        case .greaterOrEqual: intersect(text, nil)
        case .like: narrow(toPrefixOf: text, wildcards: "%_\0")
        case .glob: narrow(toPrefixOf: text, wildcards: "*?[\0")
        }
    }

    private mutating func narrow(toPrefixOf pattern: ByteSlice, wildcards: String) {
        let prefix = Array(pattern.array.prefix { !wildcards.utf8.contains($0) })
        let end = prefix.lastIndex { $0 != 0xff }.map { prefix[..<$0] + [prefix[$0] + 1] }
        intersect(ByteSlice(prefix), end.map { ByteSlice(Array($0)) })
    }

    private mutating func intersect(_ from: ByteSlice, _ to: ByteSlice?) {
        lower = max(lower, from)
        if let to { upper = min(upper ?? to, to) }
    }
}

extension ByteSlice {
    /// The next key in byte order.
    var successor: ByteSlice { ByteSlice(array + [0]) }
}
