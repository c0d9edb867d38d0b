internal import MartletCompression
internal import MartletController
internal import MartletEnvironment
internal import MartletGroups
internal import MartletKafkaWire
internal import MartletModel
internal import MartletNodeRuntime
internal import MartletStreams
internal import Synchronization

/// Appends produced batches to the partitions of one shard.
///
/// A batch is checked, validated (on a worker if that needs a codec), held for unknown schema IDs, verified if
/// it is transactional, and proposed.
///
/// Each stage keeps the order of a partition's batches. Both acks=1 and acks=all are answered
/// once a majority has the batch; acks=all waits for more if `min.insync.replicas` is above a majority.
final class PartitionAppender: RequestHandler {
    unowned let context: HandlerContext
    private var validations: ValidationQueue
    private let schemas: SchemaGate
    private let verifier: TransactionVerifier

    /// What `KafkaNodeState.congestedJournals` has for this shard.
    private var publishedCongestion: JournalCongestion?

    init(context: HandlerContext) {
        self.context = context
        validations = ValidationQueue(budget: context.shared.validationBudget)
        schemas = SchemaGate(context: context)
        verifier = TransactionVerifier(context: context)
    }

    /// Appends one request's batches, and reports a result for each, in order.
    func append(
        _ appends: [PartitionAppend],
        _ options: AppendOptions,
        completion: @escaping ([AppendResult]) -> Void
    ) {
        let request = AppendRequest(options, count: appends.count, completion: completion)
        for (slot, append) in appends.enumerated() {
            do throws(ProduceError) {
                let records = append.records?.joined
                let parsed = records.flatMap { try? RecordBatch($0) }
                let dropped = parsed == nil ? records.flatMap(DroppedBatch.init) : nil
                let header = parsed?.header ?? dropped?.header
                try noteArrival(of: header, for: append.group, from: options.call.client)
                let admitted = try admit(append, as: slot, of: request)
                if let dropped { throw dropped.error }
                try validate(records, parsed, for: admitted)
            } catch {
                if let group = append.group, !error.isRedirect {
                    context.traffic.update(group) { $0.errors &+= 1 }
                }
                request.fail(slot, index: append.index, error, context)
            }
        }
        verifier.sendVerification(for: request)
        startValidations()
    }

    /// Whether the holder's records fill their share of a journal's queue, of memory or of validation.
    func shouldPauseProducers(of holder: BudgetHolder) -> Bool {
        congestion?.pauses(holder) == true
            || context.shared.congestedJournals.pause(holder, besides: shard.id)
            || shard.isRecordMemoryShort
                && BudgetDelay.records.note(if: !shard.partitions.memory.hasShare(for: holder))
            || BudgetDelay.validation.note(if: validations.isBacklogged(for: holder))
    }

    /// Tells the other shards whether their producers must pause for this one.
    func publishCongestion() {
        guard context.router.shardCount > 1, congestion != publishedCongestion else { return }
        publishedCongestion = congestion
        context.shared.congestedJournals.publish(publishedCongestion, of: shard.id)
    }

    /// Resumes validations that waited for record memory.
    func tick() { startValidations() }

    private var congestion: JournalCongestion? { shard.partitions.memory.journalCongestion }

    /// Must precede every check that a client retries, or a later batch could overtake the rejected one.
    private func noteArrival(
        of header: RecordBatchHeader?,
        for group: GroupID?,
        from client: ClientConnection
    ) throws(ProduceError) {
        guard let group, let header, header.producerID != .none,
            !shard.partitions.receive(header, from: client.id, for: group)
        else { return }
        throw .code(.notEnoughReplicas)
    }

    /// Checks that the partition can take a batch now.
    private func admit(
        _ append: PartitionAppend,
        as slot: Int,
        of request: AppendRequest
    ) throws(ProduceError) -> PendingAppend {
        if let rejection = append.rejection { throw rejection }
        guard let topic = append.topic, let record = topic.group(of: append.index) else {
            let isUnknownID = request.options.call.version >= 13 && append.topic == nil
            throw .code(isUnknownID ? .unknownTopicID : .unknownTopicOrPartition)
        }
        let group = record.group
        guard shard.status(group)?.isLeader == true else { throw .notLeader(group) }
        let required =
            request.options.requiresAllReplicas
            ? topic.settings.replicasAboveMajority(of: record) : nil
        if let required, shard.inSyncReplicas(of: record).count < required {
            throw .code(.notEnoughReplicas)
        }
        if let full = shard.nodeLackingDiskSpace(for: group) { throw .lowDiskSpace(full) }
        guard !shard.isRecordMemoryFull else { throw .code(.kafkaStorageError) }
        return PendingAppend(
            context: context,
            request: request,
            slot: slot,
            topic: topic,
            index: append.index,
            group: group,
            requiredReplicas: required
        )
    }

    private func validate(
        _ records: ByteSlice?,
        _ parsed: RecordBatch?,
        for append: PendingAppend
    ) throws(ProduceError) {
        guard let bytes = records else { throw .code(.invalidRecord) }
        let rules = append.topic.settings.produceRules(version: append.version)
        if ImportEnvelope.isEnvelope(bytes) {
            let batch = try ImportAdmission.envelope(bytes, for: append.topic.settings)
            guard !validations.isFull(for: append.holder) else { throw .code(.kafkaStorageError) }
            let imported = ProducedBatch(batch: batch, rules: rules, receivedAt: context.wallTime)
            return validations.append(ValidationQueue.Entry(append: append, produced: imported))
        }
        guard append.topic.settings.importSource == nil else { throw .readOnly }
        let produced: ProducedBatch
        do throws(BatchError) {
            let batch: RecordBatch = if let parsed { parsed } else { try RecordBatch(bytes) }
            try batch.checkProduced(under: rules)
            produced = ProducedBatch(batch: batch, rules: rules, receivedAt: context.wallTime)
        } catch {
            throw .batch(error)
        }
        // An uncompressed batch must not overtake compressed ones of its partition.
        if produced.batch.needsCodec(under: rules) || validations.hasBatches(for: append.group) {
            // Nobody would repeat a batch with acks=0, and its session has already waited for room.
            if append.request.options.expectsResponse, validations.isFull(for: append.holder) {
                throw .code(.kafkaStorageError)
            }
            return validations.append(ValidationQueue.Entry(append: append, produced: produced))
        }
        let outcome = ProducedBatch.Outcome { () throws(BatchError) in
            var decodedBytes = 0
            return try produced.validated(&decodedBytes)
        }
        try checkSchemaIDs(outcome, for: append)
    }

    private func checkSchemaIDs(
        _ outcome: ProducedBatch.Outcome,
        for append: PendingAppend
    ) throws(ProduceError) {
        let validated = try outcome.mapError { ProduceError.batch($0) }.get()
        if schemas.admits(validated, for: append) { return try propose(validated, for: append) }
        try schemas.hold(validated, for: append) { [unowned self] in release($0, for: $1) }
    }

    /// Continues a batch that has waited for the schema registry.
    private func release(_ validated: ValidatedBatch, for append: PendingAppend) {
        do throws(ProduceError) {
            try append.readmit()
            try propose(validated, for: append)
        } catch {
            append.fail(error)
        }
        verifier.sendVerification(for: append.request)
    }

    private func propose(
        _ validated: ValidatedBatch,
        for append: PendingAppend
    ) throws(ProduceError) {
        let batch = validated.batch
        var append = append
        if batch.header.producerID.number >= 0,
            batch.header.baseSequence == 0 || append.topic.topic.renameCount > 0
        {
            try append.announceRename(before: batch.header)
            append.batchToCompare = batch
        }
        context.counters.producedBytes &+= UInt64(validated.producedByteCount)
        context.counters.storedRecordBytes += batch.bytes.count
        // The topic's codec can make a batch far larger than it was sent.
        if case let growth = batch.bytes.count - validated.producedByteCount, growth > 0 {
            let call = append.request.options.call
            context.pipeline.charge(
                call.context.identity,
                client: call.quotaClient,
                storedBytes: growth
            )
        }
        // No other control batch passes validation.
        if batch.header.attributes.isControl {
            guard let envelope = try? ImportEnvelope(batch),
                let command = try? ImportCommand(decoding: envelope.command)
            else { throw .code(.invalidRecord) }
            return append.propose(command.commandKind, envelope.command)
        }
        if batch.header.attributes.isTransactional {
            return try verifier.submit(batch, for: append)
        }
        append.propose(.append, batch.bytes, once: append.topic.settings.durability)
    }

    /// Hands waiting batches to workers, unless memory is full: decompression may enlarge them.
    private func startValidations() {
        while validations.canStartJob, !shard.isRecordMemoryFull {
            let job = validations.startJob()
            let batches = job.entries.map(\.produced)
            let workers = context.environment.codecWorkers
            let bytesMax = ProducedBatch.decompressedBytesMax(in: context.shard.metadata)
            let isAccepted = context.router.offload(to: workers, as: .continuation) {
                ProducedBatch.validate(batches, expandingTo: bytesMax)
            } completion: { [self] in
                finish(job, $0)
            }
            guard !isAccepted else { continue }
            validations.finish(job, count: job.entries.count)
            for entry in job.entries { entry.append.fail(.code(.kafkaStorageError)) }
        }
    }

    private func finish(_ job: ValidationQueue.Job, _ outcomes: [ProducedBatch.Outcome]) {
        for (entry, outcome) in zip(job.entries, outcomes) {
            do throws(ProduceError) {
                try entry.append.readmit()
                try checkSchemaIDs(outcome, for: entry.append)
            } catch {
                entry.append.fail(error)
            }
        }
        validations.finish(job, count: outcomes.count)
        for entry in job.entries { verifier.sendVerification(for: entry.append.request) }
        startValidations()
    }
}

extension TopicSettings {
    fileprivate func produceRules(version: Int16) -> ProduceRules {
        ProduceRules(
            batchBytesMax: batchBytesMax,
            timestampAfterMillisecondsMax: timestampAfterMax,
            timestampBeforeMillisecondsMax: timestampBeforeMax,
            timestampType: stampsAppendTime ? .logAppendTime : .createTime,
            isCompacted: isCompacted,
            allowsZstd: version >= 7,
            codec: codec,
            compressionLevel: codec.flatMap { compressionLevels[$0] },
            keysNeedSchemaID: schemas.key.isValidated,
            valuesNeedSchemaID: schemas.value.isValidated
        )
    }
}
