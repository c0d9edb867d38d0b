internal import MartletModel
internal import MartletStorage

/// What a shard knows about one segment that is, or may be, damaged.
final class DamagedSegment {
    let group: GroupID

    /// The segment when the damage was noticed; an active one may have grown since.
    let state: SegmentState

    /// The last inspection's result, which is never intact, and its time; nil before the first.
    var inspection: (damage: SegmentDamage, at: Tick)?

    /// The ranges that every other source lacked at the last attempt.
    var lost: [Range<Offset>] = []
    var lossFence = LossFence()

    /// Whether the damage has made a transfer to another replica fail.
    var blocksTransfer = false

    /// Nothing is done about it before this tick.
    var retryAt = Tick.zero

    init(_ state: SegmentState, of group: GroupID) {
        self.group = group
        self.state = state
    }

    var ranges: [Range<Offset>] { inspection?.damage.ranges ?? [] }

    /// Whether nothing that another source has would reduce the damage.
    var isLost: Bool {
        !lost.isEmpty && lost.map(\.upperBound) == ranges.map(\.upperBound)
            && lost.dropFirst().elementsEqual(ranges.dropFirst())
    }
}
