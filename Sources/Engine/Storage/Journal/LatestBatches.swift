internal import MartletModel

/// The number of each group's latest batch, or `JournalLimits.brokenLink`: the target of the group's next link.
///
/// A dropped group is kept while a file may mention it, because it may return and must then void its old
/// records. Seals omit it, or some file always would.
struct LatestBatches {
    private var ofLive: [GroupID: UInt64]
    private var ofDropped: [GroupID: UInt64] = [:]

    init(_ numbers: [GroupID: UInt64] = [:]) { ofLive = numbers }

    subscript(group: GroupID) -> UInt64? {
        get { ofLive[group] ?? ofDropped[group] }
        set {
            if isDropped(group) { ofDropped[group] = newValue } else { ofLive[group] = newValue }
        }
    }

    /// The groups that a seal links, in ascending order; none if there are too many.
    var census: [GroupID] {
        ofLive.count <= JournalLimits.censusGroupsMax ? ofLive.keys.sorted() : []
    }

    var droppedCount: Int { ofDropped.count }

    func isDropped(_ group: GroupID) -> Bool { ofDropped[group] != nil }

    /// Does nothing for a group that no batch mentions.
    mutating func markDropped(_ group: GroupID) {
        if let number = ofLive.removeValue(forKey: group) { ofDropped[group] = number }
    }

    mutating func markReturned(_ group: GroupID) {
        if let number = ofDropped.removeValue(forKey: group) { ofLive[group] = number }
    }

    /// Removes and returns the dropped groups that no batch from `number` on mentions.
    mutating func removeDropped(before number: UInt64) -> [GroupID] {
        let expired = ofDropped.filter { $0.value < number }.keys.sorted()
        for group in expired { ofDropped[group] = nil }
        return expired
    }
}
