internal import Bytes
internal import Coordinators
internal import Groups
internal import KafkaWire
internal import Model
internal import Streams

/// Batches that wait until their transaction's coordinator has said that the partition is in it.
///
/// Else a batch that comes late would open a transaction behind its end, which nobody would ever end, and
/// which would hold back everybody who reads what is committed (KIP-890).
struct TransactionGate {
    /// A producer's transaction in one partition.
    struct Key: Hashable {
        let group: GroupID
        let producer: ProducerID
        let epoch: ProducerEpoch
    }

    struct Batch {
        let part: PartKey
        let bytes: ByteSlice

        /// Of the request that brought it.
        let version: Int16

        /// The producer's last marker in the partition when the coordinator was asked.
        var lastMarker: Offset?
    }

    private var waiting: [Key: [Batch]] = [:]
    private var byteCount = 0

    var isFull: Bool { byteCount >= Limits.gateBytesMax }

    func isWaitedAt(_ key: Key) -> Bool { waiting[key] != nil }

    /// Who joins others goes by their question, whose answer says nothing of what has ended since.
    mutating func append(_ batch: Batch, to key: Key) {
        var batch = batch
        if let first = waiting[key]?.first { batch.lastMarker = first.lastMarker }
        waiting[key, default: []].append(batch)
        byteCount += batch.bytes.count
    }

    /// In the order in which they came.
    mutating func takeAll(_ key: Key) -> [Batch] {
        let batches = waiting.removeValue(forKey: key) ?? []
        for batch in batches { byteCount -= batch.bytes.count }
        return batches
    }
}

/// The partitions that a request wants to write to in a transaction that may not know of them yet.
struct JoiningPartitions {
    let transactionalID: ByteSlice?
    let version: Int16
    var identity: ProducerIdentity?
    var keys: [TransactionGate.Key] = []
    var places: [TopicPartition] = []

    init(_ transactionalID: ByteSlice?, _ version: Int16) {
        self.transactionalID = transactionalID
        self.version = version
    }
}

extension KafkaFront {
    /// Proposes a batch that the topic takes.
    ///
    /// One of a transaction waits until the partition has that open, and always for the disks: what is
    /// committed together must not be lost in part.
    func propose(
        _ bytes: ByteSlice,
        _ header: RecordBatchHeader,
        for place: TopicPartition,
        in group: GroupID,
        as part: PartKey,
        once durability: Durability,
        _ joining: inout JoiningPartitions
    ) throws(ProduceFault) {
        guard header.attributes.isTransactional else {
            return shard.propose(
                .append,
                body: bytes,
                to: group,
                for: part.waiter,
                once: durability
            )
        }
        guard let id = joining.transactionalID else {
            throw .code(.transactionalIDAuthorizationFailed)
        }
        // Who has just begun to lead may not know yet what has ended.
        guard shard.servingTerm(group) != nil else { throw .code(.notLeaderOrFollower) }
        let identity = ProducerIdentity(
            transactionalID: id,
            producer: header.producerID,
            epoch: header.producerEpoch
        )
        guard joining.identity == nil || joining.identity == identity else {
            throw .code(.invalidProducerIDMapping)
        }
        joining.identity = identity
        let producer = shard.partition(group)?.producer(header.producerID)
        let batch = TransactionGate.Batch(
            part: part,
            bytes: bytes,
            version: joining.version,
            lastMarker: producer?.lastMarker?.offset
        )
        let key = TransactionGate.Key(
            group: group,
            producer: header.producerID,
            epoch: header.producerEpoch
        )
        let isWaitedAt = gate.isWaitedAt(key)
        let isOpen = producer?.transactionStart != nil && producer?.epoch == header.producerEpoch
        if isOpen, !isWaitedAt { return propose(batch, to: group) }
        guard !gate.isFull else { throw .code(.notEnoughReplicas) }
        gate.append(batch, to: key)
        guard !isWaitedAt else { return }
        joining.keys.append(key)
        joining.places.append(place)
    }

    /// With an epoch to each transaction a batch that comes late is fenced by that; before, by the marker
    /// that came in between.
    private func propose(_ batch: TransactionGate.Batch, to group: GroupID) {
        guard !batch.version.joinsByWriting else {
            return shard.propose(.append, body: batch.bytes, to: group, for: batch.part.waiter)
        }
        let command = PartitionCommand.appendGuarded(
            batch: batch.bytes,
            lastMarker: batch.lastMarker
        )
        shard.propose(
            .changePartition,
            body: command.encoded,
            to: group,
            for: batch.part.waiter
        )
    }

    /// Asks the transaction's coordinator to have the partitions in it, or whether they are.
    func ask(for joining: JoiningPartitions) {
        guard let identity = joining.identity, !joining.keys.isEmpty else { return }
        let question = TransactionQuestion(
            verb: joining.version.joinsByWriting ? .add : .verify,
            identity: identity,
            raisesEpoch: joining.version.joinsByWriting,
            partitions: joining.places
        )
        ask(question, of: coordinator(of: identity.transactionalID)) { [weak self] reply in
            for (key, code) in zip(joining.keys, reply.codes) { self?.open(key, code) }
        }
    }

    /// The node that leads the coordinator of a transactional ID or a consumers' group.
    func coordinator(of key: ByteSlice) -> NodeID? {
        coordinatorGroup(of: key).flatMap { shard.leader(of: $0)?.node }
    }

    private func open(_ key: TransactionGate.Key, _ code: KafkaErrorCode) {
        for (place, batch) in gate.takeAll(key).enumerated() {
            if code == .none {
                propose(batch, to: key.group)
            } else {
                // Those that came after the question may be of the next transaction: they try again.
                let code = place == 0 ? code.ofProduce(batch.version) : .notEnoughReplicas
                completeProduce(batch.part, .failure(.code(code)))
            }
        }
        requestTurn()
    }
}

extension Int16 {
    /// Of Produce: whether its clients leave it to us to add partitions to their transactions.
    fileprivate var joinsByWriting: Bool { self >= 12 }
}

extension KafkaErrorCode {
    /// What producers of a version understand of a coordinator's refusal, as Kafka says it.
    fileprivate func ofProduce(_ version: Int16) -> KafkaErrorCode {
        switch self {
        case .producerFenced: .invalidProducerEpoch
        case .transactionAbortable: version > 10 ? self : .invalidTxnState
        case .concurrentTransactions: version.joinsByWriting ? self : .notEnoughReplicas
        // Makes all of them try again, and none look for another leader.
        case .networkException, .coordinatorLoadInProgress, .coordinatorNotAvailable,
            .notCoordinator:
            .notEnoughReplicas
        default: self
        }
    }
}
