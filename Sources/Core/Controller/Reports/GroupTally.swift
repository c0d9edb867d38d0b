public import MartletModel

/// A number of groups, with the first few as examples.
public struct GroupTally: Sendable, Equatable {
    public static let examplesMax = 3

    public private(set) var count = 0
    public private(set) var examples: [GroupID] = []

    mutating func add(_ group: GroupID) {
        count += 1
        if examples.count < Self.examplesMax { examples.append(group) }
    }
}
