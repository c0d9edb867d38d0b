/// Evenly spaced labels between two elements of a list.
///
/// A label is a sequence of digits, ordered like a word. A further digit makes room between any two labels.
struct ListLabels {
    typealias Label = [UInt128]

    private static let middle: UInt128 = 1 << 127

    /// The distance from a neighbour with nothing beyond it; no list lives to use 2⁶³ of them.
    private static let step: UInt128 = 1 << 64

    private var prefix: Label = []
    private var start = Self.middle
    private var gap = Self.step

    /// The shortest labels that are at least `gapMin` apart; an empty bound stands for an end of the list.
    init(count: Int, after lower: Label, before upper: Label, gapMin: UInt128 = 1) {
        var (lower, upper) = (lower[...], upper[...])
        while let low = lower.first, let high = upper.first {
            let room = (high &- low) / UInt128(count + 1)
            guard room < gapMin else {
                (start, gap) = (low &+ room, room)
                return
            }
            prefix.append(low)
            (lower, upper) = (lower.dropFirst(), low == high ? upper.dropFirst() : [])
        }
        if let low = lower.first { start = low &+ gap }
        if let high = upper.first { start = high &- gap &* UInt128(count) }
    }

    var digitCount: Int { prefix.count + 1 }

    subscript(number: Int) -> Label { prefix + [start &+ gap &* UInt128(number)] }
}
