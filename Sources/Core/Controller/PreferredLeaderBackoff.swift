public import MartletModel

/// Spaces the attempts to return a group to its preferred leader.
///
/// Leaders are spread when groups are placed. Each restart moves those of a node to others, and after
/// one of all nodes most groups are led by who came up first. Who leads a group that another should
/// lead offers it; if that comes to nothing, or the group is back soon, it waits twice as long before
/// it offers it again.
public struct PreferredLeaderBackoff: Sendable {
    private struct Offer {
        var madeAt: Tick
        var pause: UInt64
    }

    /// By group.
    private var offers: [GroupID: Offer] = [:]

    public init() {}

    /// Records an attempt and returns true, unless the group must wait; an urgent one never does.
    public mutating func admit(_ group: GroupID, isUrgent: Bool = false, at now: Tick) -> Bool {
        let last = offers[group]
        if let last, !isUrgent, now.number < last.madeAt.number + last.pause { return false }
        offers[group] = Offer(madeAt: now, pause: pause(after: last, at: now))
        return true
    }

    private func pause(after last: Offer?, at now: Tick) -> UInt64 {
        let longest = Limits.ticksBetweenOffersMax
        guard let last, now.number < last.madeAt.number + 2 * longest else {
            return Limits.ticksBetweenOffersMin
        }
        return min(2 * last.pause, longest)
    }

    public mutating func forget(_ group: GroupID) { offers[group] = nil }
}
