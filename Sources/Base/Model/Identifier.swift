/// A number with one meaning: a term is no index, an index no revision.
///
/// Not `RawRepresentable`: that costs half as much again in hot loops (measured, Swift 6.3).
public protocol Identifier: Hashable, Comparable, Sendable, CustomStringConvertible {
    associatedtype Number: FixedWidthInteger & Sendable

    var number: Number { get }

    init(_ number: Number)
}

extension Identifier {
    public static func < (left: Self, right: Self) -> Bool { left.number < right.number }

    /// The number that follows; traps on overflow, as no counter of ours may wrap.
    public var next: Self { Self(number + 1) }

    public var description: String { "\(number)" }

    /// The form in which logs and the CLI show node and cluster IDs.
    public var hex: String { String(number, radix: 16) }
}
