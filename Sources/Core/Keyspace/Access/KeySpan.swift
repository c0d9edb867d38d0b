internal import MartletModel

/// All keys from one on, up to another.
struct KeySpan: Sendable, Equatable {
    var lower: ByteSlice

    /// The first key behind it; nil if there is none.
    var upper: ByteSlice?

    /// As etcd names ranges: an empty end means the one key, a zero byte all keys from it on.
    ///
    /// What ends where it begins, or before, is taken for the one key.
    init(key: ByteSlice, rangeEnd: ByteSlice) {
        lower = key
        if rangeEnd == "\0" {
            upper = nil
        } else if rangeEnd <= key {
            upper = ByteSlice(key.array + [0])
        } else {
            upper = rangeEnd
        }
    }

    /// Whether it has an end, and that is not behind `key`.
    func ends(by key: ByteSlice) -> Bool { upper.map { $0 <= key } ?? false }
}

/// Keys as spans that do not touch each other, in order: whether a key is among them takes one search.
struct KeyCover: Sendable, Equatable {
    private var spans: [KeySpan] = []

    /// The union of the spans.
    init(_ given: [KeySpan]) {
        for span in given.sorted(by: { $0.lower < $1.lower }) {
            guard let last = spans.last, !last.isBefore(span) else {
                spans.append(span)
                continue
            }
            guard let end = last.upper else { return }
            if !span.ends(by: end) { spans[spans.count - 1].upper = span.upper }
        }
    }

    /// The span that has the key.
    func span(with key: ByteSlice) -> KeySpan? {
        let next = spans.place(of: key, by: \.lower)
        let place = next < spans.count && spans[next].lower == key ? next : next - 1
        guard place >= 0, !spans[place].ends(by: key) else { return nil }
        return spans[place]
    }
}

extension KeySpan {
    /// Whether there are keys between it and `next`.
    fileprivate func isBefore(_ next: KeySpan) -> Bool { upper.map { $0 < next.lower } ?? false }
}
