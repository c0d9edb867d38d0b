internal import MartletModel

/// A lease and its attached keys, which are deleted when it ends.
struct Lease: TreeValue {
    /// Granted time to live in seconds.
    var timeToLive: Int64

    /// The group's time at which it may be revoked.
    var deadline: GroupTime

    var keys = OrderedTree<ByteSlice, Membership>()

    init(timeToLive: Int64, deadline: GroupTime) {
        self.timeToLive = timeToLive
        self.deadline = deadline
    }
}
