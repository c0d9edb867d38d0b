public import MartletModel

/// Gives leaderships back to whom they are planned for, some at a time.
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

    /// The groups to hand over now, of those that could be.
    ///
    /// In the order given, at most `Limits.leadersReturnedAtOnce`; those in `urgent` at once, whatever
    /// was before.
    public mutating func choose(
        among groups: [GroupID],
        urgent: Set<GroupID> = [],
        at now: Tick
    ) -> [GroupID] {
        var chosen: [GroupID] = []
        for group in groups where chosen.count < Limits.leadersReturnedAtOnce {
            let last = offers[group]
            if let last, !urgent.contains(group), now.number < last.madeAt.number + last.pause {
                continue
            }
            offers[group] = Offer(madeAt: now, pause: pause(after: last, at: now))
            chosen.append(group)
        }
        return chosen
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
