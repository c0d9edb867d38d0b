internal import Bytes
internal import Coordinators
internal import Groups
internal import Model

/// What a node has of Kafka's front: the coordinators that it leads, and who waits for what.
///
/// All of it is gone with the process.
struct StreamsBroker {
    /// The coordinators of one group, for one term.
    struct Office {
        var term: Term
        var groups: GroupCoordinator
        var transactions: TransactionCoordinator
    }

    /// Who hears what became of a command.
    enum Interest {
        /// A client's request.
        case request(UInt64)
        case ticket(CoordinatorTicket, of: GroupID)

        /// Records that are on disk only.
        case records(FetchCall, UInt64)

        /// How far the leader has come, for a replica that may lag behind.
        case end(FetchCall, UInt64)

        /// A question that only a leader may answer whom nobody has followed.
        case question(GroupRequest, UInt64, of: GroupID)
    }

    /// How long a member of the consumer protocol may be silent, in milliseconds.
    static let consumerSession: Int32 = 1_500

    var boot: UInt64 = 0

    /// By group; never looked through.
    var offices: [GroupID: Office] = [:]
    private var interests: [UInt64: Interest] = [:]
    private var lastNumber: UInt64 = 0

    init(boot: UInt64) { self.boot = boot }

    mutating func waiter(for interest: Interest) -> Waiter {
        lastNumber += 1
        interests[lastNumber] = interest
        return .ofStreams(0, request: lastNumber)
    }

    mutating func takeInterest(_ waiter: Waiter) -> Interest? {
        interests.removeValue(forKey: waiter.request)
    }
}

/// A decision that one partition or one group has yet to hear of, told until it has.
struct MarkerTelling {
    var node: Int
    var boot: UInt64
    var coordinator: GroupID
    var term: Term
    var markers: TransactionMarkers

    /// Exactly one of both.
    var partition: TopicPartition?
    var group: ByteSlice?
}
