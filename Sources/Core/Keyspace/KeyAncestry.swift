internal import MartletModel

/// Links from a key version to its predecessor and to one older version.
///
/// Links are log positions, so a chain simply ends at compacted versions. The jumps form a
/// skew-binary list (Myers, "An Applicative Random-Access Stack", 1983), which makes a search O(log
/// n).
struct KeyAncestry: Sendable {
    /// The version that this one superseded.
    let previous: PackedPosition

    /// The `jumpLength` of the version at `jump`, which spares half of all writes its lookup.
    ///
    /// It fills the gap between the two positions.
    private let nextJumpLength: UInt32

    /// The version that is `jumpLength` versions older.
    let jump: PackedPosition
    let jumpLength: UInt32

    /// The ancestry of a key's first version.
    static let none = KeyAncestry()

    /// Creates the ancestry of the successor of `version`, which must be in `log`.
    init(following version: KeyVersion, in log: OrderedTree<ChangePosition, KeyVersion>) {
        let ancestry = version.ancestry
        previous = version.packedPosition
        if ancestry.hasPrevious, ancestry.jumpLength == ancestry.nextJumpLength,
            let target = log.value(of: ancestry.jump.position)
        {
            jump = target.ancestry.jump
            jumpLength = 2 * ancestry.jumpLength + 1
            nextJumpLength = target.ancestry.nextJumpLength
        } else {
            jump = previous
            jumpLength = 1
            nextJumpLength = ancestry.jumpLength
        }
    }

    private init() {
        previous = .none
        jump = .none
        jumpLength = 0
        nextJumpLength = 0
    }

    /// Whether there was a version before; a compaction may have dropped it.
    var hasPrevious: Bool { jumpLength > 0 }

    /// The farthest known version that is still later than `position`; the one before otherwise.
    func step(towards position: ChangePosition) -> ChangePosition {
        let far = jump.position
        return far > position ? far : previous.position
    }
}

/// A `ChangePosition` packed into 12 bytes, because every version stores three.
struct PackedPosition: Sendable {
    let revision: Revision
    let sub: UInt32

    static let none = PackedPosition(ChangePosition())

    /// Packs a position whose `sub` must be in `0..<KeyspaceLimits.changesPerRevisionMax`.
    init(_ position: ChangePosition) {
        revision = position.revision
        sub = UInt32(position.sub)
    }

    var position: ChangePosition { ChangePosition(revision: revision, sub: Int64(sub)) }
}
