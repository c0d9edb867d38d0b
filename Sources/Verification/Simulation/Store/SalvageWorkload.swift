internal import MartletCheckers
internal import MartletController
internal import MartletKafkaWire
internal import MartletModel
internal import MartletStreams

/// Damages remote segments whose records are still on the disks, and accepts their loss.
///
/// Each must be replaced without losing a record. Once the faults end, the local copies are deleted and the
/// replacements are read back. With `readsBackUploads`, all records are read back instead, and none is damaged.
final class SalvageWorkload: SimulationComponent, Workload {
    private static let interval: UInt64 = 300_000_000

    let context: SimulationContext
    private let cluster: Cluster
    private let monitor: StreamMonitor
    private let tiering: TieringCheck
    private let kafka: KafkaClient
    private var random: SeededGenerator
    private var damaged: RemoteSegment?

    /// The offsets that must still be read back from the store.
    private var unverified = Offset.zero..<Offset.zero
    private var isFetching = false

    init(_ network: ClientNetwork, monitor: StreamMonitor, tiering: TieringCheck) {
        context = network.context
        cluster = network.cluster
        self.monitor = monitor
        self.tiering = tiering
        kafka = KafkaClient(network, name: "salvage operator")
        random = SeededGenerator(seed: context.options.seed, subsystem: "salvage")
    }

    var unfinishedWork: String? {
        if let damaged { return "the remote segment at \(damaged.baseOffset) stays damaged" }
        return unverified.isEmpty ? nil : "the uploaded offsets \(unverified) cannot be read"
    }

    func start() {
        let streams = options.streams
        guard streams.salvages || streams.readsBackUploads, clientsAreActive else { return }
        schedule(after: Self.interval) { [self] in
            if let partition = monitor.partitions.first { try advance(partition) }
            start()
        }
    }

    func faultsEnded() {
        guard options.streams.readsBackUploads, let partition = monitor.partitions.first else {
            return
        }
        unverified = .zero..<partition.log.endOffset
    }

    private func advance(_ partition: ObservedPartition) throws(Violation) {
        if let segment = damaged {
            if partition.remote.log.segments.contains(where: { $0.id == segment.id }) {
                let offsets = "\(segment.baseOffset)-\(segment.endOffset + -1)"
                return set(AcceptedLoss.setting, to: "0:\(offsets):\(now)", on: partition)
            }
            damaged = nil
            mark(.remoteSegmentSalvaged)
        } else if isFaulty {
            if options.streams.salvages { try damage(partition) }
        } else if partition.remote.localStart < unverified.upperBound {
            set("local.retention.ms", to: "0", on: partition)
        } else if !isFetching {
            verify(partition)
        }
    }

    private func damage(_ partition: ObservedPartition) throws(Violation) {
        guard let segment = partition.remote.log.segments.randomElement(using: &random),
            let key = try tiering.objects(of: segment, in: partition.group)
                .randomElement(using: &random),
            var bytes = tiering.store.objects[key]?.bytes.array
        else { return }
        log("\(key) is damaged")
        for index in bytes.count / 2..<bytes.count { bytes[index] ^= 0xff }
        tiering.store.put(key, ByteSlice(bytes))
        damaged = segment
        partition.isLossAccepted = true
        unverified = .zero..<max(unverified.upperBound, segment.endOffset)
    }

    private func set(_ name: String, to value: String, on partition: ObservedPartition) {
        guard let node = cluster.reachableNodes.randomElement(using: &random) else { return }
        let resource = IncrementalAlterConfigsRequest.Resource(
            resourceType: 2,
            resourceName: partition.place.topic.text,
            configs: [.init(name: name, configOperation: 0, value: value)]
        )
        kafka.send(IncrementalAlterConfigsRequest(resources: [resource]), to: node)
    }

    private func verify(_ partition: ObservedPartition) {
        guard !unverified.isEmpty else { return }
        isFetching = true
        let fetch = FetchCall(
            place: partition.place,
            offset: unverified.lowerBound,
            isolation: .readUncommitted,
            bytesMax: 100_000
        )
        kafka.send([StreamsCall(number: 0, request: .fetch(fetch), mayRepeat: false)]) {
            [self] _, answer in
            isFetching = false
            guard case .fetched(let fetched, _) = answer else { return }
            let batches = try ObservedBatch.all(in: fetched.records?.joined ?? .empty)
            try partition.log.checkRead(
                batches,
                for: fetch.offset,
                partition.compactionBounds(at: now)
            )
            guard let last = batches.last else { return }
            unverified = min(last.lastOffset.next, unverified.upperBound)..<unverified.upperBound
            verify(partition)
        }
    }
}
