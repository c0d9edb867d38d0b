internal import Synchronization

/// Everything that a consumer's tasks and its application share.
struct ConsumerState: Sendable {
    /// What the task that iterates over the records is doing.
    enum Application: Sendable {
        /// It is not iterating.
        case absent

        /// It has asked for records and holds none.
        case waiting

        /// It holds records, which were decoded at this version of the partition table.
        case processing(DecodedFetch, version: Int)
    }

    /// The answer to a request for records.
    enum Poll: Sendable {
        case records([CompletedFetch], version: Int)
        case wait
        case end
    }

    var partitions: PartitionTable { didSet { interruptIfNeeded() } }
    var membership = Membership()

    /// The error that ended the consumer; the first one is kept.
    private(set) var failure: (any Error)? { didSet { interruptIfNeeded() } }

    /// Whether the record sequences are to end.
    var isStopping = false { didSet { interruptIfNeeded() } }

    /// Whether the consumer's scope has ended.
    var isClosed = false

    /// Whether a rebalance withholds records from the application.
    var isSuspended = false { didSet { interruptIfNeeded() } }

    /// Whether the assignment is known, even if it is empty.
    var isAssigned = false

    /// Whether partitions with uncommitted records were unassigned since the last delivery.
    var hasLostRecords = false

    private(set) var application = Application.absent
    private var iterator = 0
    private var pollCount = 0

    init(_ configuration: ConsumerConfiguration) { partitions = PartitionTable(configuration) }

    mutating func fail(_ error: any Error) { if failure == nil { failure = error } }

    private var mayDeliver: Bool { failure == nil && !isStopping && !isSuspended }

    private var isAtEnd: Bool { isAssigned && !isSuspended && partitions.isAtEnd }

    private func interruptIfNeeded() {
        guard case .processing(let fetch, let version) = application,
            !mayDeliver || version != partitions.version
        else { return }
        fetch.isInterrupted.store(true, ordering: .relaxed)
    }

    mutating func unassign(_ removed: Set<TopicPartition>) {
        recordProgress()
        if partitions.hasUncommittedRecords(in: removed) { hasLostRecords = true }
        partitions.remove(removed)
    }

    /// Gives up all partitions without a commit, because others may own them already.
    mutating func losePartitions() {
        unassign(partitions.assigned)
        isAssigned = false
        membership.lose()
    }
}

// The application's side.
extension ConsumerState {
    var isProcessing: Bool { if case .processing = application { true } else { false } }

    var isWaiting: Bool { if case .waiting = application { true } else { false } }

    /// A value that changes whenever the application asks for records.
    var activity: [Int] {
        guard case .processing(let fetch, _) = application else { return [pollCount] }
        return [pollCount, fetch.returnedCount.load(ordering: .relaxed)]
    }

    /// Registers an iterator, which replaces the previous one and resumes after what it processed.
    mutating func beginIteration() -> Int {
        endIteration(iterator)
        // A commit must not cover records that only an earlier iterator has returned.
        partitions.takeBackUnprocessed()
        iterator += 1
        return iterator
    }

    mutating func endIteration(_ id: Int) {
        guard id == iterator else { return }
        recordProgress()
        if case .processing(let fetch, _) = application {
            fetch.isInterrupted.store(true, ordering: .relaxed)
        }
        application = .absent
    }

    /// Whether `poll` would return anything but `wait`.
    func canPoll(_ id: Int) -> Bool {
        id != iterator || failure != nil || isStopping
            || !isSuspended && partitions.hasBufferedRecords || isAtEnd
    }

    /// Takes back the records that the application holds, and tells it what comes next.
    mutating func poll(_ id: Int, recordCount: Int) throws -> Poll {
        guard id == iterator else {
            throw MartletError(.invalidArgument, "another task is iterating over this consumer")
        }
        recordProgress()
        pollCount += 1
        application = .waiting
        if let failure { throw failure }
        guard !isStopping, !isAtEnd else { return .end }
        guard !isSuspended, partitions.hasBufferedRecords else { return .wait }
        return .records(partitions.upcoming(recordCount: recordCount), version: partitions.version)
    }

    /// Hands decoded records to the application; false if they became invalid while being decoded.
    mutating func deliver(_ fetch: DecodedFetch, to id: Int, version: Int) -> Bool {
        guard id == iterator, mayDeliver, version == partitions.version else { return false }
        application = .processing(fetch, version: version)
        hasLostRecords = false
        return true
    }

    /// Copies the application's progress to the partition table.
    mutating func recordProgress() {
        guard case .processing(let fetch, _) = application else { return }
        partitions.advance(
            processed: fetch.offsets(after: fetch.processedCount.load(ordering: .acquiring)),
            returned: fetch.offsets(after: fetch.returnedCount.load(ordering: .relaxed))
        )
    }

    /// Throws unless all of these partitions are assigned.
    func requireAssigned(_ wanted: some Sequence<TopicPartition>) throws(MartletError) {
        for partition in wanted where partitions.states[partition] == nil {
            throw MartletError(.notAssigned, "\(partition) is not assigned to this consumer")
        }
    }
}

/// A consumer's place in its group.
struct Membership: Sendable {
    /// Empty until the coordinator has assigned one.
    var memberID = ""

    /// Nil while the consumer is not a member.
    var generation: Int32?

    var needsJoin = true

    /// Whether JoinGroup or SyncGroup is in flight.
    var isJoining = false

    /// Whether the rebalance handler or the commit after it is running.
    var isHandingOver = false

    /// Whether the consumer left because the application stalled; it rejoins when that polls again.
    var isStalled = false

    /// When the coordinator last confirmed the membership, on the client's clock.
    var lastContact = Duration.zero

    /// The partitions that the rebalance handler was told are assigned.
    var announced: Set<TopicPartition> = []

    /// The lost partitions that the rebalance handler has yet to be told about.
    var lost: Set<TopicPartition> = []

    /// On the group's leader, the partition count of each topic at the last assignment.
    var partitionCounts: [String: Int] = [:]

    mutating func lose() {
        lost.formUnion(announced)
        announced = []
        generation = nil
        needsJoin = true
    }
}
