internal import DequeModule
internal import MartletController
internal import MartletGroups
internal import MartletKafkaWire
internal import MartletModel
internal import MartletStreams

/// Delivers one coordinator's commit and abort markers during one term.
///
/// A marker goes to the leader of each partition of the transaction, and to the coordinator of each
/// consumer group with offsets in it. It is resent until all of them have it in their logs.
final class MarkerSender {
    private typealias Leaders = [GroupID: NodeID]

    private struct Delivery {
        let markers: TransactionMarkers
        var partitions: [TopicPartition]
        var groups: [ByteSlice]

        /// The requests of the current attempt that have no response yet.
        var pendingCount = 0

        var isComplete: Bool { partitions.isEmpty && groups.isEmpty }
    }

    private let log: CoordinatorLog
    private let term: Term
    private unowned let service: CoordinatorService

    /// The incomplete deliveries by transactional ID.
    private var deliveries: [ByteSlice: Delivery] = [:]
    private var retries: Deque<(at: Instant, id: ByteSlice)> = []

    init(_ log: CoordinatorLog, term: Term, service: CoordinatorService) {
        self.log = log
        self.term = term
        self.service = service
    }

    func send(_ markers: TransactionMarkers) {
        let id = markers.identity.transactionalID
        deliveries[id] = Delivery(
            markers: markers,
            partitions: markers.partitions,
            groups: markers.groups
        )
        attempt(id)
    }

    func tick() {
        while let first = retries.first, first.at <= log.host.now {
            retries.removeFirst()
            if deliveries[first.id]?.pendingCount == 0 { attempt(first.id) }
        }
    }

    /// Abandons all deliveries and ignores their responses.
    func cancelAll() {
        deliveries = [:]
        retries = []
    }

    /// Sends one request to each node that leads a remaining partition or group.
    private func attempt(_ id: ByteSlice) {
        guard let delivery = deliveries[id] else { return }
        deliveries[id]?.pendingCount = 1
        let logs = delivery.partitions.map(log.host.group)
        let coordinators = delivery.groups.map(service.coordinator)
        let isDated = log.shard.metadata?.level ?? .first >= .safeDefaults
        findLeaders(of: (logs + coordinators).compactMap { $0 }) { [weak self, term] leaders in
            var batches = MarkerBatches(delivery.markers, term: term, isDated: isDated)
            for (partition, group) in zip(delivery.partitions, logs) {
                if let group {
                    batches.add(partition, for: leaders[group])
                } else {
                    batches.unknown.append(partition)
                }
            }
            for (group, coordinator) in zip(delivery.groups, coordinators) {
                batches.add(group, for: coordinator.flatMap { leaders[$0] })
            }
            self?.send(batches, of: delivery.markers)
        }
    }

    /// Asks the shards that own the groups, because the home shard would be a bottleneck.
    private func findLeaders(of groups: [GroupID], completion: @escaping (Leaders) -> Void) {
        let parts = Dictionary(grouping: groups, by: log.shard.owner)
        let results = ResultCollector<Leaders>(count: parts.count) { found in
            completion(found.reduce(into: [:]) { $0.merge($1) { first, _ in first } })
        }
        for (slot, shard) in parts.keys.sorted().enumerated() {
            let owned = parts[shard] ?? []
            log.host.call(shard) { owner, reply in
                reply(owned.reduce(into: [:]) { $0[$1] = owner.shard.seekLeader(of: $1)?.node })
            } completion: { (leaders: Leaders) in
                results.set(leaders, at: slot)
            }
        }
    }

    private func send(_ batches: MarkerBatches, of markers: TransactionMarkers) {
        let (id, unknown) = (markers.identity.transactionalID, batches.unknown)
        guard deliveries[id]?.markers.stamp == markers.stamp else { return }
        let count = batches.all.count + (unknown.isEmpty ? 0 : 1)
        deliveries[id]?.pendingCount = count
        guard count > 0 else { return scheduleRetry(id) }
        if !unknown.isEmpty { confirmDeletion(of: unknown, markers) }
        for (node, request) in batches.all {
            service.peers.send(request, to: node) { [weak self] response in
                let isWritten = response.codes.map(\.completesMarker)
                let groups = zip(request.groups, isWritten.suffix(request.groups.count))
                self?.acknowledge(
                    markers,
                    partitions: zip(request.partitions, isWritten).filter(\.1).map(\.0),
                    groups: groups.filter(\.1).map(\.0)
                )
            }
        }
    }

    private func scheduleRetry(_ id: ByteSlice) {
        retries.append((log.host.now + CoordinatorServiceLimits.markerRetryNanoseconds, id))
    }

    /// A deleted partition needs no marker, but this node may just not know its topic yet.
    private func confirmDeletion(of partitions: [TopicPartition], _ markers: TransactionMarkers) {
        let waiter = log.host.waiter { [weak self] result in
            guard let self else { return }
            let deleted = partitions.filter { result.isReadable && log.host.group(of: $0) == nil }
            acknowledge(markers, partitions: deleted, groups: [])
        }
        log.shard.read(.control, for: waiter)
    }

    /// Takes the response to one request of an attempt.
    private func acknowledge(
        _ markers: TransactionMarkers,
        partitions: [TopicPartition],
        groups: [ByteSlice]
    ) {
        let id = markers.identity.transactionalID
        guard var delivery = deliveries[id], delivery.markers.stamp == markers.stamp else { return }
        delivery.pendingCount -= 1
        let (writtenPartitions, writtenGroups) = (Set(partitions), Set(groups))
        delivery.partitions.removeAll { writtenPartitions.contains($0) }
        delivery.groups.removeAll { writtenGroups.contains($0) }
        deliveries[id] = delivery.isComplete ? nil : delivery
        if !delivery.isComplete, delivery.pendingCount == 0 { scheduleRetry(id) }
        guard !partitions.isEmpty || !groups.isEmpty else { return }
        let written = TransactionRequest.markersWritten(
            delivery.markers.identity,
            partitions: partitions,
            groups: groups
        )
        service.submitUnconfirmed(written, to: log.group) { _ in }
    }
}

/// The markers of one transaction, as one request per node.
private struct MarkerBatches {
    private(set) var all: [(node: NodeID, request: TransactionPeerRequest)] = []

    /// The partitions that the metadata lacks.
    var unknown: [TopicPartition] = []
    private var emptyRequest: TransactionPeerRequest

    init(_ markers: TransactionMarkers, term: Term, isDated: Bool) {
        emptyRequest = TransactionPeerRequest(
            kind: markers.isCommitted ? .commit : .abort,
            identity: markers.identity,
            raisesEpoch: markers.raisesEpoch,
            coordinatorEpoch: Int32(clamping: term.number),
            stamp: markers.stamp
        )
        if isDated { emptyRequest.decidedAt = markers.decidedAt }
    }

    mutating func add(_ partition: TopicPartition, for node: NodeID?) {
        if let index = index(of: node) { all[index].request.partitions.append(partition) }
    }

    mutating func add(_ group: ByteSlice, for node: NodeID?) {
        if let index = index(of: node) { all[index].request.groups.append(group) }
    }

    /// Returns nil if there is no leader, which leaves the marker for the next attempt.
    private mutating func index(of node: NodeID?) -> Int? {
        guard let node else { return nil }
        if let index = all.firstIndex(where: { $0.node == node }) { return index }
        all.append((node, emptyRequest))
        return all.count - 1
    }
}

extension KafkaErrorCode {
    /// Whether a marker need not be resent, because it or a later epoch is in the log.
    fileprivate var completesMarker: Bool {
        [.none, .invalidProducerEpoch, .transactionCoordinatorFenced].contains(self)
    }
}
