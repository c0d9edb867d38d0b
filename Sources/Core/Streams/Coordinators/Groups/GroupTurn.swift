internal import MartletModel

/// The inputs and accumulated outputs of one call to the coordinator.
struct GroupTurn {
    let now: GroupTime
    let settings: GroupSettings
    var effects: [CoordinatorEffect] = []

    /// The commands to propose, each with its completion action.
    var proposals: [(command: CoordinatorCommand, change: PendingChange)] = []

    init(now: GroupTime, settings: GroupSettings) {
        self.now = now
        self.settings = settings
    }

    mutating func answer(_ waiter: CoordinatorWaiter, _ answer: GroupAnswer) {
        effects.append(.answer(waiter, answer))
    }

    mutating func propose(_ command: CoordinatorCommand, then change: PendingChange) {
        proposals.append((command, change))
    }
}

/// The action to complete when a proposal's outcome is reported.
enum PendingChange: Sendable, Equatable {
    /// Answers the generation's SyncGroup requests.
    case assignment(group: ByteSlice, GroupGeneration)

    /// Answers a returning static member.
    case staticMember(group: ByteSlice, StaticReturn)

    /// Releases the responses held for this sequence number.
    case consumers(group: ByteSlice, UInt64)

    /// Records that the empty group is stored.
    case emptied(group: ByteSlice)

    case offsets(CoordinatorWaiter, [PartitionResult])
    case marker(CoordinatorWaiter)
    case deletion(CoordinatorWaiter, [GroupResult], ids: [ByteSlice])
    case offsetDeletion(CoordinatorWaiter, [PartitionResult])

    /// Background cleanup, which needs no response.
    case expiry
}

/// A static member that joined again while its group was stable.
struct StaticReturn: Sendable, Equatable {
    let waiter: CoordinatorWaiter
    let member: ByteSlice

    /// The leader's member ID before the replacement.
    let formerLeader: ByteSlice
    let canSkipAssignment: Bool
}
