internal import MartletController
internal import MartletGroups
internal import MartletKafkaWire
internal import MartletModel
internal import MartletNodeRuntime
internal import MartletStreams

/// The reason why a batch was not appended.
enum ProduceError: Error {
    case code(KafkaErrorCode)
    case explained(KafkaErrorCode, String)
    case batch(BatchError)
    case notLeader(GroupID)
    case lowDiskSpace(NodeID)
    case storageQuotaExceeded

    /// Whether the client merely has to send the batch to another node.
    var isRedirect: Bool {
        switch self {
        case .notLeader, .code(.notLeaderOrFollower): true
        default: false
        }
    }
}

/// The batches of one Produce request that belong to one shard.
final class AppendRequest {
    let options: AppendOptions
    private let results: ResultCollector<AppendResult>

    /// The producer of the request's transactional batches, which must all have the same.
    var producer: ProducerIdentity?

    /// The partitions about which the transaction coordinator has yet to be asked.
    var unverified: [(key: TransactionVerifier.Key, partition: TopicPartition)] = []

    init(_ options: AppendOptions, count: Int, completion: @escaping ([AppendResult]) -> Void) {
        self.options = options
        results = ResultCollector(count: count, completion: completion)
    }

    func complete(_ slot: Int, with response: ProduceResponse.Partition) {
        results.set(AppendResult(response: response), at: slot)
    }

    func fail(_ slot: Int, index: Int32, _ error: ProduceError, _ context: HandlerContext) {
        var result = AppendResult(response: ProduceResponse.Partition(index: index, baseOffset: -1))
        switch error {
        case .code(let code): result.response.errorCode = code
        case .explained(let code, let message):
            result.response.errorCode = code
            result.response.errorMessage = message
        case .batch(let error):
            result.response.errorCode = error.code
            result.response.errorMessage = error.sentence
            guard case .recordsInvalid(let records) = error else { break }
            if records.contains(where: \.fault.concernsSchemaID) {
                context.counters.schemaRejections &+= 1
            }
            result.response.recordErrors = records.map {
                ProduceResponse.RecordError(batchIndex: $0.index, errorMessage: $0.fault.sentence)
            }
        case .lowDiskSpace(let node):
            result.response.errorCode = .kafkaStorageError
            result.response.errorMessage =
                "broker \(context.metadata.brokers.number(of: node)) is low on disk space: "
                + "delete topics, shorten their retention or add space"
        case .storageQuotaExceeded:
            result.response.errorCode = .policyViolation
            result.response.errorMessage =
                "the tenant's storage quota is used up: delete data, or ask for a higher quota"
        case .notLeader(let group):
            result.response.errorCode = .notLeaderOrFollower
            result.leader = LeaderHint(of: group, listener: options.call.listener, context: context)
        }
        results.set(result, at: slot)
    }
}

/// A batch for an existing partition, from its first checks until its result is known.
///
/// Exactly one of ``propose(_:_:once:)`` and ``fail(_:)`` must be called.
struct PendingAppend {
    unowned let context: HandlerContext
    let request: AppendRequest
    let slot: Int
    let topic: TopicIndex.Entry
    let index: Int32
    let group: GroupID

    /// The number of replicas that must sync the batch, if a majority is not enough.
    let requiredReplicas: Int?

    /// Set if the batch may reuse a sequence number: it is 0, or the topic has been in the trash.
    var batchToCompare: RecordBatch?

    var version: Int16 { request.options.call.version }

    func fail(_ error: ProduceError) {
        if !error.isRedirect { context.traffic.update(group) { $0.errors &+= 1 } }
        request.fail(slot, index: index, error, context)
    }

    /// Checks the leadership, the topic and the producer's ACLs again for a batch that has waited.
    func readmit() throws(ProduceError) {
        guard context.shard.status(group)?.isLeader == true else { throw .notLeader(group) }
        let rejection = context.recheck(request.options.call) {
            $0.authorize(.write, .topic(topic.name))
        }
        switch rejection {
        case nil: break
        // The producer retries, after a new login if its password has changed.
        case .notReady, .loginEnded(.revoked): throw .notLeader(group)
        default: throw .code(.topicAuthorizationFailed)
        }
        // After a deletion, it would pass for the start of the producer's new sequence.
        guard let current = context.metadata.topics[topic.topic.id],
            current.topic.renameCount <= topic.topic.renameCount
        else { throw .notLeader(group) }
    }

    /// Proposes the command that appends the batch, and completes the partition with its outcome.
    func propose(_ kind: CommandKind, _ body: ByteSlice, once durability: Durability = .synced) {
        let byteCount = body.count
        let waiter = context.waiter { complete($0, kind, byteCount: byteCount) }
        context.shard.propose(kind, body: body, to: group, for: waiter, once: durability)
        context.tracer.didPropose(self, for: waiter)
    }

    private func complete(_ result: CompletionResult, _ kind: CommandKind, byteCount: Int) {
        if case .streams(.partition(.failure(.readOnly))) = result { return fail(.readOnly) }
        if case .streams(.partition(.failure(.offsetsExhausted))) = result {
            let message = "the partition has reached offset 2^60: produce to a new topic"
            return fail(.explained(.policyViolation, message))
        }
        // Clients take this refusal for a success, but there is no original to compare the batch with.
        if case .streams(.partition(.failure(.duplicateSequence))) = result,
            batchToCompare != nil
        {
            return fail(.reusedSequence)
        }
        var response = ProduceResponse.Partition(index: index, baseOffset: -1)
        response.logStartOffset = context.shard.partition(group)?.logStartOffset.number ?? -1
        switch result.partitionResponse {
        case .success(.appended(let appended)):
            // The offsets of a gap are not records.
            if byteCount > ImportCommand.gapByteCount { count(appended, byteCount: byteCount) }
            response.baseOffset = appended.baseOffset.number
            if topic.settings.stampsAppendTime { response.logAppendTimeMs = appended.maxTimestamp }
            if kind.isRecordImport { response.baseOffset = appended.lastOffset.next.number }
            guard appended.isDuplicate, let batch = batchToCompare else {
                return acknowledge(response)
            }
            return confirm(batch, repeats: appended) { [response] in
                acknowledge(response)
            }
        case .success: response.errorCode = .unknownServerError
        case .failure(let error): response.errorCode = error.code
        }
        if response.errorCode != .none, response.errorCode != .notLeaderOrFollower {
            context.traffic.update(group) { $0.errors &+= 1 }
        }
        request.complete(slot, with: response)
    }

    private func count(_ appended: Appended, byteCount: Int) {
        let nanoseconds = context.nanoseconds(since: request.options.call.startedAt)
        context.traffic.update(group) {
            $0.observe(nanoseconds: nanoseconds)
            guard !appended.isDuplicate else { return }
            $0.writes &+= UInt64(
                clamping: appended.lastOffset.number - appended.baseOffset.number + 1
            )
            $0.bytesIn &+= UInt64(byteCount)
        }
    }

    private func acknowledge(_ appended: ProduceResponse.Partition) {
        if let header = batchToCompare?.header, header.baseSequence == 0 {
            let connection = request.options.call.client.id
            context.shard.partitions.didAcknowledge(first: header, on: connection, for: group)
        }
        guard let count = requiredReplicas else { return request.complete(slot, with: appended) }
        let waiter = context.waiter { result in
            guard case .streams(.replicated) = result else {
                return fail(.code(.notEnoughReplicasAfterAppend))
            }
            request.complete(slot, with: appended)
        }
        context.shard.awaitReplication(of: group, on: count, for: waiter)
    }
}

extension PendingAppend {
    /// Who pays for the batch while it waits.
    var holder: BudgetHolder { request.options.call.scope.holder }
}
