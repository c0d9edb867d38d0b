internal import DequeModule
internal import MartletModel
internal import MartletRaftCore

/// The writes of bulk groups that wait for a later append than the next.
///
/// A group's writes leave in order, because a receipt also covers all earlier ones. Groups take turns, so a
/// quiet partition does not wait for the whole backlog of a busy one.
struct BulkBacklog {
    struct Write {
        let group: GroupID
        let slot: Int
        var persist: Persist
        let byteCount: Int

        /// `byteCount` if another node leads the group, and otherwise zero.
        let followerByteCount: Int

        init(_ persist: Persist, of replica: Replica) {
            group = replica.id
            slot = replica.slot
            self.persist = persist
            byteCount = persist.entries.reduce(0) { $0 + $1.payload.count }
            followerByteCount = replica.isLeader ? 0 : byteCount
        }
    }

    /// No lane is empty, and `turns` lists each lane's group once.
    private var lanes: [GroupID: Deque<Write>] = [:]
    private var turns = Deque<GroupID>()

    private(set) var count = 0
    private(set) var byteCount = 0
    private(set) var followerByteCount = 0

    var isEmpty: Bool { turns.isEmpty }

    var bytesByGroup: [GroupID: Int] { lanes.mapValues { $0.reduce(0) { $0 + $1.byteCount } } }

    /// The term of the last entry of the group's log as of its newest write; nil if none waits.
    func lastTerm(of group: GroupID) -> Term? {
        isEmpty ? nil : lanes[group]?.last?.persist.receipt.lastTerm
    }

    mutating func append(_ write: Write) {
        if lanes[write.group] == nil { turns.append(write.group) }
        lanes[write.group, default: []].append(write)
        count += 1
        byteCount += write.byteCount
        followerByteCount += write.followerByteCount
    }

    /// Removes the oldest write of the group whose turn it is.
    ///
    /// A write without records does not end the turn. A follower queues one for each reply that waits for
    /// the disk, and would otherwise lose most of its turns to the groups that this node leads.
    mutating func next() -> Write? {
        guard let group = turns.popFirst(), let write = lanes[group]?.popFirst() else { return nil }
        if lanes[group]?.isEmpty == true {
            lanes[group] = nil
        } else if write.byteCount == 0 {
            turns.prepend(group)
        } else {
            turns.append(group)
        }
        count -= 1
        byteCount -= write.byteCount
        followerByteCount -= write.followerByteCount
        return write
    }

    /// Removes all writes of the group, and returns them oldest first.
    @discardableResult
    mutating func remove(_ group: GroupID) -> Deque<Write> {
        guard let lane = lanes.removeValue(forKey: group) else { return [] }
        turns.removeAll { $0 == group }
        count -= lane.count
        byteCount -= lane.reduce(0) { $0 + $1.byteCount }
        followerByteCount -= lane.reduce(0) { $0 + $1.followerByteCount }
        return lane
    }
}
