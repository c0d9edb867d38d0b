/// The integers that a column's constraints leave.
struct IntegerBounds: Equatable {
    /// The end of all offsets, and small enough to add to; timestamps can lie beyond it.
    private static let extreme: Int64 = 1 << 61

    private(set) var lower = -extreme

    /// Exclusive.
    private(set) var upper = extreme

    var isEmpty: Bool { lower >= upper }
    var hasUpperBound: Bool { upper < Self.extreme }

    func contains(_ number: Int64) -> Bool { lower <= number && number < upper }

    /// Applies a comparison; text and blobs narrow nothing, because SQLite may convert them first.
    mutating func narrow(_ comparison: Constraint.Operator, _ value: SQLValue) {
        switch value {
        case .null: upper = -Self.extreme
        case .integer(let number):
            let number = min(max(number, -Self.extreme), Self.extreme)
            narrow(comparison, firstNotBelow: number, firstAbove: number + 1)
        case .real(let number):
            let number = min(max(number, Double(-Self.extreme)), Double(Self.extreme))
            narrow(
                comparison,
                firstNotBelow: Int64(number.rounded(.up)),
                firstAbove: Int64(number.rounded(.down)) + 1
            )
        case .text, .blob: break
        }
    }

    /// Applies a comparison with a value, given the first integers that are not below it and above it.
    mutating func narrow(_ comparison: Constraint.Operator, firstNotBelow: Int64, firstAbove: Int64)
    {
        switch comparison {
        case .equal: keep(from: firstNotBelow, before: firstAbove)
        case .less: keep(before: firstNotBelow)
        case .lessOrEqual: keep(before: firstAbove)
        case .greater: keep(from: firstAbove)
        case .greaterOrEqual: keep(from: firstNotBelow)
        case .like, .glob: break
        }
    }

    /// The first and the last integer stand for all beyond them, which SQLite then compares exactly.
    private mutating func keep(from first: Int64 = .min, before end: Int64 = .max) {
        lower = max(lower, min(first, Self.extreme - 1))
        upper = min(upper, max(end, 1 - Self.extreme))
    }
}
