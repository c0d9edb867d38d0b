internal import DequeModule
internal import MartletController
internal import MartletModel
internal import MartletRaftCore
internal import MartletStorage

/// Charges the node for the large writes in one replica's log, until they are applied.
///
/// They are in neither the value cache nor the budget for keys yet, and each of many keyspaces can have some.
struct PendingWrites {
    private typealias Write = (index: LogIndex, byteCount: Int, holder: BudgetHolder)

    /// Smaller writes are bounded by the number of open calls.
    private static let uncountedBytesMax = 8 << 10

    private let memory: KeyMemory
    private let cluster: ClusterState
    private let group: GroupID
    private var writes: Deque<Write> = []
    private var heldBytes = 0

    init(_ memory: KeyMemory, _ cluster: ClusterState, of group: GroupID) {
        self.memory = memory
        self.cluster = cluster
        self.group = group
    }

    /// Whether another write fits; one keyspace leaves a quarter of the budget to the others.
    var hasRoom: Bool {
        heldBytes < memory.pendingLimitBytes / 4 * 3
            && memory.admitsPending(of: cluster.image.holder(of: group))
    }

    /// Whether the encoded command is a large put or transaction; imports pace themselves.
    static func counts(_ payload: ByteSlice) -> Bool {
        guard payload.count > uncountedBytesMax else { return false }
        let kind = CommandHeader.kind(payload[0])
        return kind == .put || kind == .txn || kind == .largeTxn
    }

    static func countedBytes(of append: AppendEntries) -> Int {
        append.entries.reduce(0) {
            $0 + ($1.kind == .command && counts($1.payload) ? $1.payload.count : 0)
        }
    }

    /// Counts writes until the entry at `index` is applied; returns false if there is no room.
    mutating func reserve(_ byteCount: Int, until index: LogIndex) -> Bool {
        guard hasRoom else { return false }
        let holder = cluster.image.holder(of: group)
        memory.addPending(byteCount, for: holder)
        writes.append((index, byteCount, holder))
        heldBytes += byteCount
        return true
    }

    /// Releases the writes that were applied, or that the log did not take.
    ///
    /// A replica that waits for a leader or a repair releases all, so that it stops no other keyspace.
    mutating func didStep(_ replica: Replica, isStalled: Bool) {
        guard !writes.isEmpty else { return }
        guard replica.raft.leader != nil, !isStalled else { return releaseAll() }
        let (applied, last) = (replica.raft.appliedIndex, replica.raft.lastIndex)
        while let write = writes.first, write.index <= applied { release(writes.removeFirst()) }
        while let write = writes.last, write.index > last { release(writes.removeLast()) }
    }

    mutating func releaseAll() {
        while let write = writes.popFirst() { release(write) }
    }

    private mutating func release(_ write: Write) {
        memory.addPending(-write.byteCount, for: write.holder)
        heldBytes -= write.byteCount
    }
}
