internal import MartletCheckers
internal import MartletController
internal import MartletGroups
internal import MartletKafkaWire
internal import MartletModel
internal import MartletStreams

/// Writes to topics while they are moved to the trash, restored under either of two names, and purged.
///
/// In the end, a topic must have every acknowledged record unless its purge was requested or a
/// disk was full, and a purged one must have left no file. Every other topic has one idempotent
/// producer, whose batches must be stored once and without a gap.
final class TopicTrashWorkload: SimulationComponent, SimulatedFeature {
    private struct Topic {
        let id: TopicID
        let name: String
        let audit: RecordAudit
        /// Nil until a node was seen to have the topic.
        var group: GroupID?
        var wasDeleted = false
        var mayBePurged = false
        /// The idempotent producer's next sequence number, which is also the offset that it must get.
        var sequence: Int32 = 0
        /// Its unacknowledged batch, and the topic's count of renames when that was first sent.
        var pending: (source: UInt64, renameCount: UInt64)?
        /// The batch after `pending`, if that has been sent too.
        var pipelined: UInt64?
    }

    let context: SimulationContext
    private let network: ClientNetwork
    private let producer: KafkaClient
    private var random: SeededGenerator
    private var topics: [Topic] = []
    /// Each batch that was sent, by its source number; `topic` is an index in `topics`.
    private var batches: [(topic: Int, sequence: Int32)] = []

    init(_ host: NodeHost, network: ClientNetwork) {
        context = host.context
        self.network = network
        producer = KafkaClient(network, name: "trash producer")
        random = SeededGenerator(seed: context.options.seed, subsystem: "topic trash")
    }

    func start() {
        guard isFaulty else { return }
        schedule(after: random.heavyTailed(20_000_000)) { self.start() }
        guard let node = network.cluster.awakeNodes.randomElement(using: &random),
            let image = node.metadata, image.haveAllStarted, image.level == .newest
        else { return }
        if image.topics.count < 3, random.happens(permille: 100) { return create(on: node) }
        guard let record = image.topics.randomElement(using: &random),
            let index = topics.firstIndex(where: { $0.id == record.id })
        else { return }
        topics[index].group = record.partitions[0].group
        let item = image.trash.items.first { $0.storedName == record.name }
        switch (item, random.below(20)) {
        case (nil, 0...1):
            mark(.topicTrashed)
            topics[index].wasDeleted = true
            propose(.deleted(TrashItem.Deletion(.topic, record.name, at: 0, until: .max)), on: node)
        case (nil, _): produce(to: index, record)
        case (let item?, 0):
            topics[index].mayBePurged = true
            propose(.purged(item.id), on: node)
        case (let item?, 1...5):
            let name = topics[index].name + random.pick(["", "-restored"])
            propose(.restored(item.id, name: name, existingName: nil), on: node)
        default: return
        }
    }

    /// No name is used for two topics, so that a late acknowledgement belongs to a known one.
    private func create(on node: SimulatedNode) {
        let (id, name) = (TopicID(high: 1, low: UInt64(topics.count)), "topic-\(topics.count)")
        topics.append(Topic(id: id, name: name, audit: RecordAudit(network, name: name)))
        let creation = TopicCreation(name: name, id: id, partitionCount: 1, replicationFactor: 3)
        node.process?.home.call { $0.propose(.topicCreated(creation)) }
    }

    private func propose(_ change: TrashChange, on node: SimulatedNode) {
        network.cluster.propose(.trashChanged(change), on: node)
    }

    private func produce(to index: Int, _ record: TopicRecord) {
        let source = topics[index].pending?.source ?? addBatch(to: index)
        guard index.isMultiple(of: 2) else {
            // A producer that has started again reuses sequence 0 for other records.
            return send(
                [(source, batch(source, isSigned: random.happens(permille: 200)))],
                to: record
            )
        }
        let first = topics[index].pending?.renameCount ?? record.renameCount
        if first < record.renameCount { mark(.batchRetriedAcrossRestore) }
        topics[index].pending = (source, first)
        guard random.happens(permille: 400) else {
            return send([(source, batch(source))], to: record)
        }
        guard let next = topics[index].pipelined else {
            // As if the pending batch had been rejected, with the next one already on its way.
            let next = addBatch(to: index, ahead: 1)
            topics[index].pipelined = next
            return send([(next, batch(next))], to: record)
        }
        // Both are sent again, and a wrong checksum has the first one rejected before it is proposed.
        var corrupt = batch(source).array
        corrupt[corrupt.count - 1] ^= 1
        send([(source, ByteSlice(corrupt)), (next, batch(next))], to: record)
    }

    private func batch(_ source: UInt64, isSigned: Bool = true) -> ByteSlice {
        var builder = BatchBuilder()
        if isSigned {
            let sequence = batches[Int(source)].sequence
            builder.sign(ProducerID(7), ProducerEpoch(0), baseSequence: sequence)
        }
        var label = ByteWriter(capacity: 16)
        label.integer(source)
        label.integer(UInt64(0))
        builder.add(key: nil, value: label.slice, timestamp: 1_000)
        return builder.batch
    }

    private func send(_ batches: [(source: UInt64, bytes: ByteSlice)], to record: TopicRecord) {
        let partition = Self.partition(of: record.name)
        let calls = batches.map {
            StreamsCall(number: $0.source, request: .produce(partition, $0.bytes), mayRepeat: false)
        }
        producer.send(calls) { [self] in
            guard case .produced(let result) = $1, result.errorCode == .none else { return }
            try acknowledge($0, at: Offset(result.baseOffset))
        }
    }

    private func addBatch(to index: Int, ahead: Int32 = 0) -> UInt64 {
        batches.append((index, topics[index].sequence + ahead))
        return UInt64(batches.count - 1)
    }

    private func acknowledge(_ source: UInt64, at offset: Offset) throws(Violation) {
        let (index, sequence) = batches[Int(source)]
        if index.isMultiple(of: 2) {
            // A client takes this for an acknowledgement of all earlier batches too.
            guard offset.number == sequence else {
                let batch = "batch \(sequence) of \(topics[index].name)"
                throw Violation(.recordDurability, "\(batch) is at offset \(offset)")
            }
            // Dropping some responses leaves written batches to be retried after a restore.
            guard let pending = topics[index].pending, pending.source == source,
                random.happens(permille: 600)
            else { return }
            topics[index].pending = topics[index].pipelined.take().map { ($0, pending.renameCount) }
            topics[index].sequence += 1
        }
        mark(.recordsAcknowledged)
        try topics[index].audit.expect(
            .records(source: source, first: 0, isTransactional: false),
            at: offset
        )
    }

    func assistRecovery() {
        guard let leader = network.cluster.leader(of: .control), let image = leader.metadata else {
            return
        }
        for item in image.trash.items {
            propose(.restored(item.id, name: item.deletion.name, existingName: nil), on: leader)
        }
        for record in image.topics where !record.isDeleted {
            if record.name.hasSuffix("-restored") { mark(.topicRestored) }
            topics.first { $0.id == record.id }?.audit.read(from: Self.partition(of: record.name))
        }
    }

    var unfinishedWork: String? {
        for topic in topics where !isPurged(topic) {
            if let offset = topic.audit.firstUnread {
                return "\(topic.name) lacks the record at \(offset)"
            }
        }
        return nil
    }

    func pendingConvergence() -> Violation? {
        let paths = network.cluster.healedMembers.flatMap(\.paths)
        for group in topics.filter(isPurged).compactMap(\.group) {
            mark(.topicPurged)
            guard let path = paths.first(where: { $0.hasPrefix("groups/\(group)/") }) else {
                continue
            }
            return Violation(.removal, "\(path) outlives its purged topic")
        }
        return nil
    }

    private func isPurged(_ topic: Topic) -> Bool {
        let fullDisk: [CoverageProbe] = [.diskPressureLow, .diskPressureExhausted]
        let wasFull = context.marks.contains { fullDisk.contains($0.mark) && $0.count > 0 }
        return (topic.mayBePurged || topic.wasDeleted && wasFull)
            && network.cluster.leaderMetadata?.topics.contains { $0.id == topic.id } == false
    }

    private static func partition(of topic: String) -> TopicPartition {
        TopicPartition(topic: ByteSlice(topic), partition: 0)
    }
}

extension SimulationOptions {
    /// Topics whose records reach segments quickly, and that pass through the trash.
    public init(trashSeed seed: UInt64) {
        self.init(shortCoreSeed: seed, nodes: [3], seconds: 8...14)
        features = [TopicTrashWorkload.self]
        faults.removeAll { $0 == .clockLeaps }
        shard.recordMemoryBytes = 4_000
        if seed.isMultiple(of: 3) { shard.diskReserveBytes = 200_000 }
        if seed.isMultiple(of: 2) { addReferences() }
    }
}
