internal import MartletModel

/// The keys that a request names by `key` and `range_end`.
struct KeyRange: Sendable {
    let lower: ByteSlice
    let upper: Upper

    enum Upper: Sendable, Hashable {
        /// Only the lower key itself.
        case single

        /// An exclusive upper bound.
        case below(ByteSlice)

        /// No upper bound.
        case none
    }

    /// An empty end means one key, a zero byte all keys from `key` on.
    init(key: ByteSlice, rangeEnd: ByteSlice) {
        lower = key
        if rangeEnd.isEmpty {
            upper = .single
        } else if rangeEnd.count == 1 && rangeEnd[0] == 0 {
            upper = .none
        } else {
            upper = .below(rangeEnd)
        }
    }

    init(_ range: WatchRange) { (lower, upper) = (range.lower, range.upper) }
}

extension OrderedTree where Key == ByteSlice {
    func visit(_ range: KeyRange, _ body: (Value) -> Bool) {
        switch range.upper {
        case .single:
            if let value = value(of: range.lower) { _ = body(value) }
        case .below(let upper): visit(from: range.lower, to: upper) { body($1) }
        case .none: visit(from: range.lower, to: nil) { body($1) }
        }
    }

    /// Like `visit`, but also stops at the first error.
    func tryVisit(
        _ range: KeyRange,
        _ body: (Value) throws(KeyspaceError) -> Bool
    ) throws(KeyspaceError) {
        var failure: KeyspaceError?
        visit(range) { value in
            do throws(KeyspaceError) {
                return try body(value)
            } catch {
                failure = error
                return false
            }
        }
        if let failure { throw failure }
    }

    func liveCount(in range: KeyRange) -> Int {
        switch range.upper {
        case .single: value(of: range.lower)?.isLive == true ? 1 : 0
        case .below(let upper): liveCount(from: range.lower, to: upper)
        case .none: liveCount(from: range.lower, to: nil)
        }
    }
}
