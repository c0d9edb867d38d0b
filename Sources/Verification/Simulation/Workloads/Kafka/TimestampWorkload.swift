internal import MartletCheckers
internal import MartletGroups
internal import MartletKafkaWire
internal import MartletModel
internal import MartletStreams

/// Searches partitions by timestamp, and checks that retention deletes exactly the expired records.
final class TimestampWorkload: SimulationComponent, Workload {
    private static let interval: UInt64 = 30_000_000

    /// The ListOffsets query for the record with the largest timestamp (KIP-734).
    private static let largest: Int64 = -3

    let context: SimulationContext
    private let cluster: Cluster
    private let monitor: StreamMonitor
    private let kafka: KafkaClient
    private var random: SeededGenerator
    private var searchedGroups: Set<GroupID> = []

    /// The log start up to which each partition's deletions have been checked.
    private var checkedStarts: [GroupID: Offset] = [:]

    init(_ network: ClientNetwork, monitor: StreamMonitor) {
        context = network.context
        cluster = network.cluster
        self.monitor = monitor
        kafka = KafkaClient(network, name: "timestamp client")
        random = SeededGenerator(seed: context.options.seed, subsystem: "timestamp lookups")
    }

    func start() {
        guard options.streams.timestampSpread != nil else { return }
        schedule(after: Self.interval) { [self] in
            for partition in monitor.partitions { try checkDeletions(in: partition) }
            if clientsAreActive, let partition = monitor.partitions.randomElement(using: &random) {
                search(partition)
            }
            start()
        }
    }

    func pendingConvergence() -> Violation? {
        guard options.streams.retentionMilliseconds != nil else { return nil }
        return monitor.partitions.first { $0.logStart < $0.log.endOffset }.map {
            Violation(.retention, "\($0.log.name) keeps expired records from \($0.logStart) on")
        }
    }

    private func checkDeletions(in partition: ObservedPartition) throws(Violation) {
        let start = max(checkedStarts[partition.group] ?? .zero, partition.requestedStart)
        guard start < partition.logStart else { return }
        checkedStarts[partition.group] = partition.logStart
        let oldest = options.streams.retentionMilliseconds.map { context.wallMilliseconds - $0 }
        try partition.log.checkExpiry(
            of: start..<partition.logStart,
            oldest: oldest ?? .min,
            partition.compactionBounds(at: now)
        )
        mark(.recordsExpired)
    }

    /// A replaced leader may answer too, so the answer need only cover what that node has now.
    private func search(_ partition: ObservedPartition) {
        let group = partition.group
        let leaders = cluster.reachableNodes.filter {
            $0.shard(of: group)?.servingTerm(group) != nil
        }
        let isolation = random.pick([Isolation.readCommitted, .readUncommitted])
        let batches = partition.log.batches.suffix(random.pick([3, .max]))
        guard let node = leaders.randomElement(using: &random),
            let end = node.shard(of: group)?.partition(group)?.end(for: isolation),
            let record = batches.randomElement(using: &random)?.records.last,
            searchedGroups.insert(group).inserted
        else { return }
        let wantsLargest = isolation == .readUncommitted && random.happens(permille: 300)
        let wanted = wantsLargest ? Self.largest : record.timestamp + Int64(random.below(2))
        let topic = ListOffsetsRequest.Topic(
            name: partition.place.topic,
            partitions: [.init(index: partition.place.partition, timestamp: wanted)]
        )
        let level: Int8 = isolation == .readCommitted ? 1 : 0
        let request = ListOffsetsRequest(replicaID: -1, isolationLevel: level, topics: [topic])
        kafka.exchange(request, with: node) { [self] response in
            searchedGroups.remove(group)
            guard let answer = response?.topics.first?.partitions.first else { return }
            log("node \(node.id) searches \(partition.log.name) for \(wanted): \(answer)")
            if !answer.errorCode.isRetriable { try check(answer, for: wanted, in: partition, end) }
        }
    }

    private func check(
        _ answer: ListOffsetsResponse.Partition,
        for wanted: Int64,
        in partition: ObservedPartition,
        _ end: Offset
    ) throws(Violation) {
        guard answer.errorCode == .none else {
            throw Violation(.wireProtocol, "a search of \(partition.log.name) fails: \(answer)")
        }
        let (log, bounds) = (partition.log, partition.compactionBounds(at: now))
        let visible = partition.logStart..<max(partition.logStart, end)
        let found = answer.offset < 0 ? nil : (Offset(answer.offset), answer.timestamp)
        mark(.timestampSearched)
        if wanted != Self.largest {
            try log.checkLookup(of: wanted, found: found, visible: visible, bounds)
        } else if partition.logStart == .zero {
            // A deleted record can still count as the largest of its batch.
            try log.checkLookup(of: answer.timestamp, found: found, visible: visible, bounds)
            try log.checkLookup(of: answer.timestamp + 1, found: nil, visible: visible, bounds)
        }
    }
}
