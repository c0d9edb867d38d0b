public import MartletModel

/// A group's rebalance counter, which fences requests from earlier memberships.
public struct GroupGeneration: Identifier {
    public let number: Int32
    public init(_ number: Int32) { self.number = number }

    /// The generation that non-members send.
    public static let none = GroupGeneration(-1)

    /// The generation before the first rebalance.
    public static let zero = GroupGeneration(0)

    /// The next generation, wrapping from `Int32.max` to 1.
    var successor: GroupGeneration { GroupGeneration(number == .max ? 1 : number + 1) }
}
