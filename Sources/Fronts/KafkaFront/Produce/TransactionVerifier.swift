internal import MartletGroups
internal import MartletKafkaWire
internal import MartletModel
internal import MartletNodeRuntime
internal import MartletStreams

/// Holds transactional batches until their coordinator confirms that the partition is in the transaction.
///
/// A late batch could otherwise open a transaction after its marker. Nothing would end that transaction, and
/// it would block read-committed consumers forever (KIP-890). Transactional batches are always synced,
/// because a transaction must not be lost in part.
final class TransactionVerifier: RequestHandler {
    /// A producer's transaction in one partition.
    struct Key: Hashable {
        let group: GroupID
        let producer: ProducerID
        let epoch: ProducerEpoch
    }

    private struct Batch {
        let append: PendingAppend
        let bytes: ByteSlice

        /// The producer's last marker in the partition when the coordinator was asked.
        var lastMarker: Offset?
    }

    unowned let context: HandlerContext

    /// The batches of each pending verification, oldest first.
    private var held: [Key: [Batch]] = [:]
    private var account: BudgetAccount

    init(context: HandlerContext) {
        self.context = context
        account = BudgetAccount(context.shared.verificationBudget)
    }

    /// Proposes a batch if its transaction is open in the partition, and otherwise holds it.
    ///
    /// The caller must call ``sendVerification(for:)`` afterwards.
    func submit(_ validated: RecordBatch, for append: PendingAppend) throws(ProduceError) {
        let (header, request) = (validated.header, append.request)
        guard let id = request.options.transactionalID else {
            throw .code(.transactionalIDAuthorizationFailed)
        }
        // A new leader may not have applied the latest markers yet.
        guard shard.servingTerm(append.group) != nil else { throw .code(.notLeaderOrFollower) }
        let identity = ProducerIdentity(
            transactionalID: id,
            producer: header.producerID,
            epoch: header.producerEpoch
        )
        guard request.producer == nil || request.producer == identity else {
            throw .code(.invalidProducerIDMapping)
        }
        request.producer = identity
        let producer = shard.partition(append.group)?.producer(header.producerID)
        let key = Key(group: append.group, producer: header.producerID, epoch: header.producerEpoch)
        var batch = Batch(append: append, bytes: validated.bytes)
        batch.lastMarker = producer?.lastMarker?.offset
        let earlier = held[key]?.first
        let isOpen = producer?.transactionStart != nil && producer?.epoch == header.producerEpoch
        if isOpen, earlier == nil { return propose(batch) }
        guard account.available(to: append.holder) > 0 else { throw .code(.notEnoughReplicas) }
        // Once the partition is in the transaction, it gets a marker even if it rejects the batch.
        if append.version.addsPartitionsImplicitly,
            shard.partitions.reserve(header.producerID, in: append.group) == false
        {
            throw .code(.kafkaStorageError)
        }
        if let earlier {
            // It shares the earlier batch's verification, which says nothing about later markers.
            batch.lastMarker = earlier.lastMarker
        } else {
            let partition = TopicPartition(
                topic: append.topic.coordinatorKey,
                partition: append.index
            )
            request.unverified.append((key, partition))
        }
        held[key, default: []].append(batch)
        account.add(batch.bytes.count, for: batch.append.holder)
    }

    /// Asks the coordinator about all newly held partitions of a request at once, through the home shard.
    func sendVerification(for request: AppendRequest) {
        guard let identity = request.producer, !request.unverified.isEmpty else { return }
        let keys = request.unverified.map(\.key)
        let addsPartitions = request.options.call.version.addsPartitionsImplicitly
        let verification = TransactionPeerRequest(
            kind: addsPartitions ? .add : .verify,
            identity: identity,
            raisesEpoch: addsPartitions,
            partitions: request.unverified.map(\.partition)
        )
        request.unverified = []
        context.coordinators.peers.sendToCoordinator(verification) { [self] response in
            for (key, code) in zip(keys, response.codes) { release(key, code) }
        }
    }

    private func release(_ key: Key, _ code: KafkaErrorCode) {
        for (position, batch) in (held.removeValue(forKey: key) ?? []).enumerated() {
            account.add(-batch.bytes.count, for: batch.append.holder)
            if code == .none {
                do throws(ProduceError) {
                    try batch.append.readmit()
                    propose(batch)
                } catch {
                    batch.append.fail(error)
                }
            } else {
                if batch.append.version.addsPartitionsImplicitly {
                    shard.partitions.cancelReservation(of: key.producer, in: key.group)
                }
                // Later batches may belong to the next transaction, so they get a retriable error.
                let code =
                    position == 0 ? code.forProduce(batch.append.version) : .notEnoughReplicas
                batch.append.fail(.code(code))
            }
        }
    }

    /// A late batch is fenced by its epoch from version 12, and before that by an intervening marker.
    private func propose(_ batch: Batch) {
        guard !batch.append.version.addsPartitionsImplicitly else {
            return batch.append.propose(.append, batch.bytes)
        }
        let command = PartitionCommand.appendGuarded(
            batch: batch.bytes,
            lastMarker: batch.lastMarker
        )
        batch.append.propose(.changePartition, command.encoded)
    }
}

extension Int16 {
    /// Whether a Produce request of this version adds its partitions to the transaction (KIP-890).
    fileprivate var addsPartitionsImplicitly: Bool { self >= 12 }
}

extension KafkaErrorCode {
    /// Translates a coordinator's error for a producer of the given version, as Kafka does.
    fileprivate func forProduce(_ version: Int16) -> KafkaErrorCode {
        switch self {
        case .producerFenced: .invalidProducerEpoch
        case .transactionAbortable: version > 10 ? self : .invalidTxnState
        case .concurrentTransactions: version.addsPartitionsImplicitly ? self : .notEnoughReplicas
        // This makes every client retry without looking for another leader.
        case .networkException, .coordinatorLoadInProgress, .coordinatorNotAvailable,
            .notCoordinator:
            .notEnoughReplicas
        default: self
        }
    }
}
