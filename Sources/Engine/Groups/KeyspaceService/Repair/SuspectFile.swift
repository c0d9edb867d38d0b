public import MartletKeyspace
public import MartletModel
internal import MartletStorage

/// A retained version whose value this replica cannot read from its file.
public struct DamagedValue: Sendable, Equatable {
    public let key: ByteSlice
    public let handle: ValueHandle

    /// Whether every other replica has answered that its copy is damaged too.
    public internal(set) var isLost = false
}

/// What is known about a value file that may be damaged; it does not pin the file.
final class SuspectFile {
    let replica: Replica
    let number: UInt64

    /// What the last inspection found, in position order.
    var damaged: [DamagedValue] = []

    /// Whether the next inspection reads all values, instead of only those in `damaged`.
    var needsFullInspection = true

    /// Whether the file has failed a check as a whole, so that it is replaced even if its values are intact.
    var needsRewrite = false

    /// Whether the file was written without some values, which no inspection has looked up yet.
    var hasUnlistedDamage = false

    /// The values that the last search did not find.
    var unobtainable: Set<ValueHandle> = []

    /// The values that a requested rewrite restores.
    var restored: [DamagedValue] = []
    var retryAt = Tick.zero

    /// The snapshots that were requested because apply waits for one of its values; peers take turns.
    var bypassCount = 0

    init(_ number: UInt64, of replica: Replica) {
        self.number = number
        self.replica = replica
    }

    var condition: RecordCondition {
        if hasUnlistedDamage || damaged.contains(where: { !$0.isLost }) { return .damaged }
        return damaged.isEmpty ? .intact : .lost
    }
}
