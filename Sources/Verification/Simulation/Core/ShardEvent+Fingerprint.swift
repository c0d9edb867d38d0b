internal import MartletGroups
internal import MartletModel

extension ShardEvent {
    /// Tells it from others in a trace; a sentence would cost more than the turn that it comes of.
    var fingerprint: UInt64 {
        switch self {
        case .becameLeader(let group, let term): Self.mixed(1, group, term.number)
        case .lostLeadership(let group, let term, _): Self.mixed(2, group, term.number)
        case .followsLeader(let group, let leader, let term):
            Self.mixed(3, group, term.number << 8 | leader.number)
        case .membersChanged(let group, let voters, let learners):
            Self.mixed(
                4,
                group,
                (voters + learners).reduce(UInt64(voters.count)) { $0 &* 31 &+ $1.number }
            )
        case .snapshotTaken(let group, let index): Self.mixed(5, group, index.number)
        case .snapshotInstalled(let group, let index): Self.mixed(6, group, index.number)
        case .damaged(let group, let index): Self.mixed(7, group, index.number)
        case .repaired(let group, let index): Self.mixed(8, group, index.number)
        case .outdated(let group, let index): Self.mixed(9, group, index.number)
        case .snapshotFailed(let group, _): Self.mixed(10, group, 0)
        case .recordsUnreadable(let group, _): Self.mixed(11, group, 0)
        case .halted(let group): Self.mixed(12, group, 0)
        case .recordRepair(let group, let records, _):
            Self.mixed(30, group, UInt64(records.offsets.lowerBound.number))
        case .valueRepair(let group, let values, _): Self.mixed(33, group, UInt64(values.count))
        case .snapshotLost(let group, let index): Self.mixed(31, group, index.number)
        case .snapshotRestored(let group, let index): Self.mixed(32, group, index.number)
        case .malformedFrame(let node, _): 13 << 32 | node.number
        case .storageIsFull: 14
        case .storageHasSpaceAgain: 15
        case .corruptionFound: 16
        case .diskRefused: 17
        case .storageFailed: 18
        case .erasureOverdue: 19
        case .leaseTimeNotSaved: 40
        }
    }

    private static func mixed(_ kind: UInt64, _ group: GroupID, _ detail: UInt64) -> UInt64 {
        (kind << 56 ^ group.number << 40) &+ detail
    }
}

extension ShardEvent {
    /// The coverage probe that the event counts for, if any.
    var mark: CoverageProbe? {
        switch self {
        case .becameLeader: .leaderElected
        case .lostLeadership: .leaderSteppedDown
        case .snapshotInstalled: .snapshotInstalled
        case .repaired: .repaired
        case .recordRepair(_, _, .repaired): .recordsRepaired
        case .valueRepair(_, _, .repaired): .valuesRepaired
        case .snapshotRestored: .snapshotRestored
        case .snapshotTaken: .snapshotTaken
        case .snapshotFailed: .snapshotFailed
        case .storageIsFull: .storageFull
        case .storageHasSpaceAgain: .storageFullEnded
        case .corruptionFound: .corruptionFound
        case .malformedFrame: .malformedFrameRefused
        default: nil
        }
    }
}
