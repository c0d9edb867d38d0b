internal import DequeModule
internal import MartletKafkaWire

/// A record that a fetch has locked.
struct AcquiredRecord: Sendable {
    let record: ConsumerRecord
    let deliveryCount: Int
    let lock: RecordLock.ID
}

struct FailedAcknowledgements: Sendable {
    let count: Int
    let firstReason: String
}

/// A share consumer's partitions, locks and demand, without any I/O.
///
/// The buffered records and the quotas of the fetches in flight never exceed `maxRecords` together.
struct ShareState: Sendable {
    /// What a session may fetch.
    struct Grant: Sendable, Equatable {
        let partitions: Set<SharePartition>
        let recordsMax: Int

        /// Whether the broker should answer soon, because acknowledgements or other brokers wait.
        let isUrgent: Bool
    }

    private struct Fetching: Sendable {
        /// The quota of the fetch in flight, or 0.
        var quota = 0

        /// When the broker last had its turn.
        var turn = 0
        var wasEmpty = false
    }

    private let configuration: ShareConsumerConfiguration

    /// The partitions that the coordinator has assigned, and their leaders where they are known.
    private(set) var assignment: Set<SharePartition> = []
    private(set) var topicNames: [KafkaUUID: String] = [:]
    private var led: [Int32: Set<SharePartition>] = [:]

    private var fetching: [Int32: Fetching] = [:]
    private var turnCount = 0
    private var locks: [Int32: BrokerLocks] = [:]
    private var buffer: Deque<AcquiredRecord> = []
    private var acquiredCount = 0

    /// The configuration's value, until `ShareConsumer.nextBatch` sets its own.
    var maxRecords: Int

    /// The iterations that are waiting for a record.
    var waitingTakers = 0
    private(set) var acknowledgementCount = 0
    var failedAcknowledgements: FailedAcknowledgements?
    var taskFailures = TaskFailures()

    /// The number of each task's last acknowledgement, until it is answered.
    private(set) var unanswered: [TaskID: Int] = [:]

    private(set) var isStopping = false
    var isClosing = false
    var failure: (any Error)?

    init(_ configuration: ShareConsumerConfiguration) {
        self.configuration = configuration
        maxRecords = configuration.maxRecords
    }

    var needsLeaders: Bool { led.values.reduce(0) { $0 + $1.count } < assignment.count }

    var wakesTakers: Bool { !buffer.isEmpty || isStopping || failure != nil }

    /// Whether the last fetch from every assigned partition was empty.
    var isDrained: Bool {
        !assignment.isEmpty && !needsLeaders
            && led.keys.allSatisfy { fetching[$0]?.wasEmpty == true }
    }

    var holdsLocks: Bool { locks.values.contains { !$0.isEmpty } }

    mutating func assign(_ partitions: Set<SharePartition>) {
        assignment = partitions
        led = led.mapValues { $0.intersection(partitions) }.filter { !$0.value.isEmpty }
    }

    mutating func setLeaders(_ leaders: [SharePartition: Int32], topicNames: [KafkaUUID: String]) {
        self.topicNames = topicNames
        led = [:]
        for (partition, node) in leaders where assignment.contains(partition) {
            led[node, default: []].insert(partition)
        }
    }

    /// Stops fetching these partitions from a broker, or any if nil, until the metadata names it again.
    mutating func forgetLeader(of partitions: Set<SharePartition>?, at node: Int32) {
        led[node] = partitions.flatMap { led[node]?.subtracting($0) }
        if led[node]?.isEmpty == true { led[node] = nil }
    }

    /// Forgets that a broker leads these partitions, or any if nil, and the locks that it had granted.
    mutating func lose(_ partitions: Set<SharePartition>?, at node: Int32) {
        forgetLeader(of: partitions, at: node)
        let isLost = { (partition: SharePartition) in partitions?.contains(partition) ?? true }
        let kept = locks[node]?.held.filter { !isLost($0.key) } ?? [:]
        locks[node]?.held = kept
        buffer.removeAll { $0.lock.node == node && isLost($0.lock.partition) }
    }

    /// Ends the deliveries, and gives back the records that the application has not seen.
    mutating func stop() {
        isStopping = true
        while let unseen = buffer.popFirst() { queue(.release, for: unseen.lock) }
    }
}

// Fetching.
extension ShareState {
    /// The broker's share of `maxRecords`; if there is too little for all, the longest wait goes first.
    func grant(for node: Int32) -> Grant? {
        guard waitingTakers > 0, !wakesTakers, let partitions = led[node] else { return nil }
        let total = min(maxRecords, configuration.recordLimit - acquiredCount)
        let share = max(1, total / led.count)
        let place = { (node: Int32) in (fetching[node]?.turn ?? 0, node) }
        let ahead = led.keys.count { fetching[$0]?.quota ?? 0 == 0 && place($0) < place(node) }
        let available = total - fetching.values.reduce(0) { $0 + $1.quota } - ahead * share
        guard available > 0 else { return nil }
        return Grant(
            partitions: partitions,
            recordsMax: min(share, available),
            isUrgent: total < led.count || locks[node]?.isEmpty == false
        )
    }

    mutating func beginFetch(at node: Int32) -> Grant? {
        guard let grant = grant(for: node) else { return nil }
        turnCount += 1
        fetching[node, default: Fetching()].quota = grant.recordsMax
        fetching[node]?.turn = turnCount
        return grant
    }

    /// Buffers the records of a fetch; `fetched` is nil if it failed.
    mutating func finishFetch(at node: Int32, _ fetched: ShareFetchResult?, now: Duration) {
        fetching[node]?.quota = 0
        fetching[node]?.wasEmpty = fetched?.isEmpty == true
        guard let fetched else { return }
        var broker = locks.removeValue(forKey: node) ?? BrokerLocks()
        broker.duration = fetched.lockDuration ?? broker.duration
        for (partition, record, deliveryCount) in fetched.records {
            acquiredCount += 1
            broker.held[partition, default: [:]][record.offset] = RecordLock(
                serial: acquiredCount,
                expiry: now + broker.duration,
                renewalEnd: now + configuration.maxLockRenewal
            )
            let id = RecordLock.ID(
                node: node,
                partition: partition,
                offset: record.offset,
                serial: acquiredCount
            )
            buffer.append(AcquiredRecord(record: record, deliveryCount: deliveryCount, lock: id))
        }
        for (partition, offsets) in fetched.gaps {
            broker.pending.add((offsets, .gap, acknowledgementCount + 1), in: partition)
        }
        locks[node] = broker
        if isStopping { stop() }
    }

    /// Returns up to `limit` buffered records whose locks have not expired.
    mutating func takeRecords(atMost limit: Int, at now: Duration) throws -> [AcquiredRecord] {
        guard !isStopping else { return [] }
        if let failure { throw failure }
        var taken: [AcquiredRecord] = []
        while taken.count < limit, let next = buffer.popFirst() {
            if holds(next.lock, at: now) { taken.append(next) }
        }
        return taken
    }
}

// Locks and acknowledgements.
extension ShareState {
    func holds(_ id: RecordLock.ID, at now: Duration) -> Bool {
        locks[id.node]?.holds(id, at: now) ?? false
    }

    /// Returns how many it skips for lack of a lock, for which the broker would fail the partition's others too.
    mutating func acknowledge(
        _ ids: [RecordLock.ID],
        as type: AcknowledgeType,
        at now: Duration
    ) -> Int {
        let held = ids.filter { holds($0, at: now) }
        for id in held { queue(type, for: id) }
        if type != .renew, !held.isEmpty { unanswered[.current] = acknowledgementCount }
        return ids.count - held.count
    }

    private mutating func queue(_ type: AcknowledgeType, for id: RecordLock.ID) {
        guard locks[id.node]?.queue(type, for: id, number: acknowledgementCount + 1) == true else {
            return
        }
        acknowledgementCount += 1
    }

    mutating func maintainLocks(at now: Duration) {
        let number = acknowledgementCount + 1
        for node in locks.keys { locks[node]?.maintain(at: now, number: number) }
    }

    func hasAcknowledgements(for node: Int32) -> Bool { locks[node]?.pending.isEmpty == false }

    mutating func beginAcknowledging(
        at node: Int32,
        where isTaken: (AcknowledgeType) -> Bool = { _ in true }
    ) -> Acknowledgements {
        let taken = locks[node]?.pending.take(where: isTaken) ?? Acknowledgements()
        locks[node]?.firstUnanswered = taken.firstNumber
        return taken
    }

    /// `sentAt` is a time before the broker renewed the locks of the `confirmed` partitions.
    mutating func finishAcknowledging(
        _ sent: Acknowledgements,
        at node: Int32,
        confirmed: Set<SharePartition>,
        sentAt: Duration
    ) {
        locks[node]?.firstUnanswered = nil
        for partition in sent.partitions.keys {
            let time = confirmed.contains(partition) ? sentAt : nil
            locks[node]?.finishRenewals(sent, in: partition, confirmedAt: time)
        }
        unanswered = unanswered.filter { !hasAnswered(upTo: $0.value) }
    }

    /// Whether the acknowledgements up to this number have been confirmed or have failed.
    func hasAnswered(upTo number: Int) -> Bool {
        locks.values.allSatisfy {
            min($0.pending.firstNumber ?? .max, $0.firstUnanswered ?? .max) > number
        }
    }
}
