internal import Bytes
internal import Compression
internal import Controller
internal import Coordinators
internal import Environment
internal import Groups
internal import KafkaWire
internal import Model
internal import NIOCore
internal import Streams

/// A request to Produce, until each of its partitions has an outcome.
struct PendingProduce {
    var response = ProduceResponse()

    /// A proposed batch and its position in the response.
    struct Part {
        let topic: Int
        let partition: Int

        /// The replicas that must sync the batch, if a majority is not enough.
        let requiredReplicas: Int?
        var isAppended = false
    }

    var parts: [Part] = []
    var openCount = 0

    /// The client wants no answer, but a closed connection if something is wrong (acks=0).
    var isSilent = false
}

// Records in. Each partition's batch is a command of the partition's group; acks=1 and acks=all are
// answered alike, when a majority has it on disk, or in memory if the topic says so. Only acks=all
// waits for more, where `min.insync.replicas` is above a majority.
extension KafkaFront {
    func produce(_ request: ProduceRequest, _ call: Call) {
        guard (-1...1).contains(request.acks) else {
            return refuse(request, .invalidRequiredAcks, call)
        }
        connection(call.key.connection)?.isProducer = true
        if let loop = connection(call.key.connection)?.eventLoop { validations.loop = loop }
        var pending = PendingProduce()
        var joining = JoiningPartitions(request.transactionalID, call.version)
        pending.isSilent = request.acks == 0
        for topic in request.topics {
            let entry = entry(topic.name, topic.topicID, call.version, since: 13)
            var answers = ProduceResponse.Topic(name: topic.name, topicID: topic.topicID)
            for partition in topic.partitions {
                var answer = ProduceResponse.Partition(index: partition.index)
                let part = PartKey(call.key, part: pending.parts.count)
                do throws(ProduceFault) {
                    let required =
                        request.acks == -1 ? entry?.replicasAboveMajority(of: partition.index) : nil
                    try propose(partition, to: entry, requiring: required, as: part, &joining, call)
                    pending.parts.append(
                        PendingProduce.Part(
                            topic: pending.response.topics.count,
                            partition: answers.partitions.count,
                            requiredReplicas: required
                        )
                    )
                    pending.openCount += 1
                } catch {
                    describe(error, to: call, in: &answer, &pending.response)
                }
                answers.partitions.append(answer)
            }
            pending.response.topics.append(answers)
        }
        guard pending.openCount > 0 else { return conclude(pending, of: call) }
        calls[call.key] = .produce(call, pending)
        wantTurn(call)
        ask(for: joining)
        startValidations()
    }

    /// Acks=0: there is no answer, so nothing but the connection's end can say that a part failed.
    private func conclude(_ pending: PendingProduce, of call: Call) {
        guard pending.isSilent else { return reply(pending.response, to: call) }
        guard let connection = connection(call.key.connection) else { return }
        guard pending.response.hasFailed else { return connection.answer(call.key.request, nil) }
        dismiss(call, connection)
    }

    private func refuse(_ request: ProduceRequest, _ code: KafkaErrorCode, _ call: Call) {
        var response = ProduceResponse()
        for topic in request.topics {
            let partitions = topic.partitions.map {
                ProduceResponse.Partition(index: $0.index, errorCode: code, baseOffset: -1)
            }
            response.topics.append(
                ProduceResponse.Topic(
                    name: topic.name,
                    topicID: topic.topicID,
                    partitions: partitions
                )
            )
        }
        reply(response, to: call)
    }

    private func propose(
        _ partition: ProduceRequest.Partition,
        to entry: TopicIndex.Entry?,
        requiring replicas: Int?,
        as part: PartKey,
        _ joining: inout JoiningPartitions,
        _ call: Call
    ) throws(ProduceFault) {
        guard let entry, let record = entry.group(of: partition.index) else {
            throw call.version >= 13 && entry == nil
                ? .code(.unknownTopicID) : .code(.unknownTopicOrPartition)
        }
        let group = record.group
        guard shard.status(group)?.isLeader == true else { throw .notLeader(group) }
        if let replicas, shard.inSyncReplicas(of: record).count < replicas {
            throw .code(.notEnoughReplicas)
        }
        if let full = shard.nodeLackingDiskSpace(for: group) { throw .lowDiskSpace(full) }
        guard !shard.isRecordMemoryFull else { throw .code(.kafkaStorageError) }
        guard let bytes = partition.records?.joined else { throw .code(.invalidRecord) }
        let rules = entry.rules(call)
        let batch: RecordBatch
        do throws(BatchError) {
            batch = try RecordBatch.produced(bytes, under: rules)
        } catch {
            throw .batch(error)
        }
        let produced = ProducedBatch(
            part: part,
            batch: batch,
            rules: rules,
            receivedAt: wallTime,
            place: TopicPartition(topic: entry.name, partition: partition.index),
            group: group,
            transactionalID: joining.transactionalID,
            durability: entry.settings.durability,
            version: call.version
        )
        // An uncompressed batch must not overtake compressed ones of its partition.
        if batch.needsCodec(under: rules) || validations.hasBatches(for: group),
            validations.loop != nil
        {
            guard !validations.isFull else { throw .code(.kafkaStorageError) }
            return validations.append(produced)
        }
        let outcome = ValidationJob.Outcome { () throws(BatchError) in
            try batch.normalized(under: rules, now: produced.receivedAt)
        }
        try propose(produced, outcome, &joining)
    }

    private func propose(
        _ produced: ProducedBatch,
        _ outcome: ValidationJob.Outcome,
        _ joining: inout JoiningPartitions
    ) throws(ProduceFault) {
        let batch = try outcome.mapError { ProduceFault.batch($0) }.get()
        counters.producedBytes &+= UInt64(produced.batch.bytes.count)
        heldRecordBytes += batch.bytes.count
        try propose(
            batch.bytes,
            batch.header,
            for: produced.place,
            in: produced.group,
            as: produced.part,
            once: produced.durability,
            &joining
        )
    }

    /// Whether records arrive faster than they are validated or flushed, so that reading should pause.
    var shouldPauseProducers: Bool { shard.isRecordMemoryShort || validations.isBacklogged }

    /// Hands waiting batches to workers, unless memory is full: decompression may enlarge them.
    func startValidations() {
        while let loop = validations.loop, !shard.isRecordMemoryFull,
            let job = validations.nextJob()
        {
            let bound = NIOLoopBound(self, eventLoop: loop)
            let ticket = codecWorkers.submit(.continuation) {
                let outcomes = job.run()
                loop.execute { bound.value.completeValidation(job, outcomes) }
            }
            guard ticket == nil else { continue }
            validations.finish(job, count: job.batches.count)
            for produced in job.batches {
                completeProduce(produced.part, .failure(.code(.kafkaStorageError)))
            }
        }
    }

    private func completeValidation(_ job: ValidationJob, _ outcomes: [ValidationJob.Outcome]) {
        // The partitions of one request join their transaction in one call to the coordinator.
        var joinings: [JoiningPartitions] = []
        var numbers: [CallKey: Int] = [:]
        for (produced, outcome) in zip(job.batches, outcomes) {
            let number = numbers[produced.part.call] ?? joinings.count
            if number == joinings.count {
                numbers[produced.part.call] = number
                joinings.append(JoiningPartitions(produced.transactionalID, produced.version))
            }
            do throws(ProduceFault) {
                guard shard.status(produced.group)?.isLeader == true else {
                    throw .notLeader(produced.group)
                }
                try propose(produced, outcome, &joinings[number])
            } catch {
                completeProduce(produced.part, .failure(error))
            }
        }
        validations.finish(job, count: outcomes.count)
        for joining in joinings { ask(for: joining) }
        startValidations()
        requestTurn()
        flushAll()
    }

    /// One partition has its outcome, or was refused before its batch was proposed.
    func completeProduce(_ part: PartKey, _ result: Result<CompletionResult, ProduceFault>) {
        guard case .produce(let call, var pending)? = calls.removeValue(forKey: part.call),
            part.part < pending.parts.count
        else { return }
        let place = pending.parts[part.part]
        let name = pending.response.topics[place.topic].name
        let id = pending.response.topics[place.topic].topicID
        var answer = pending.response.topics[place.topic].partitions[place.partition]
        let entry = entry(name, id, call.version, since: 13)
        let group = entry?.group(of: answer.index)?.group
        if let group {
            answer.logStartOffset = shard.partition(group)?.logStartOffset.number ?? -1
        }
        switch result {
        case .success(.streams(.partition(.success(.appended(let appended))))):
            answer.baseOffset = appended.baseOffset.number
            if entry?.settings.stampsAppendTime ?? false {
                answer.logAppendTimeMs = appended.maxTimestamp
            }
            if let group, let count = place.requiredReplicas {
                // The part stays open for a second completion.
                pending.parts[part.part].isAppended = true
                pending.openCount += 1
                shard.awaitReplication(of: group, on: count, for: part.waiter)
                requestTurn()
            }
        case .success(.streams(.replicated)): break
        case .success(.refused) where place.isAppended:
            describe(.code(.notEnoughReplicasAfterAppend), to: call, in: &answer, &pending.response)
        case .success(.streams(.partition(.failure(let refusal)))):
            answer.errorCode = refusal.code
            answer.baseOffset = -1
        case .success(.refused(let refusal)):
            describe(.code(refusal.code), to: call, in: &answer, &pending.response)
        case .failure(let fault):
            describe(fault, to: call, in: &answer, &pending.response)
        default:
            answer.errorCode = .unknownServerError
            answer.baseOffset = -1
        }
        pending.response.topics[place.topic].partitions[place.partition] = answer
        pending.openCount -= 1
        guard pending.openCount == 0 else { return calls[part.call] = .produce(call, pending) }
        conclude(pending, of: call)
    }

    private func describe(
        _ fault: ProduceFault,
        to call: Call,
        in answer: inout ProduceResponse.Partition,
        _ response: inout ProduceResponse
    ) {
        answer.baseOffset = -1
        switch fault {
        case .code(let code): answer.errorCode = code
        case .batch(let error):
            answer.errorCode = error.code
            answer.errorMessage = error.sentence
            guard case .recordsInvalid(let records) = error else { return }
            answer.recordErrors = records.map {
                ProduceResponse.RecordError(batchIndex: $0.index, errorMessage: $0.fault.sentence)
            }
        case .lowDiskSpace(let node):
            answer.errorCode = .kafkaStorageError
            answer.errorMessage =
                "broker \(brokers.number(of: node)) is low on disk space: "
                + "delete topics, shorten their retention or add space"
        case .notLeader(let group):
            answer.errorCode = .notLeaderOrFollower
            tellLeader(of: group, to: call, in: &answer.currentLeader, &response.nodeEndpoints)
        }
    }
}

extension ProduceResponse {
    fileprivate var hasFailed: Bool {
        topics.contains { $0.partitions.contains { $0.errorCode != .none } }
    }
}

/// Why a partition's batch is not proposed.
enum ProduceFault: Error {
    case code(KafkaErrorCode)
    case batch(BatchError)
    case notLeader(GroupID)
    case lowDiskSpace(NodeID)
}

extension TopicIndex.Entry {
    /// `min.insync.replicas`, capped at the replication factor; nil if a commit already satisfies it.
    fileprivate func replicasAboveMajority(of partition: Int32) -> Int? {
        guard settings.minInSyncReplicas > 2, let group = group(of: partition) else { return nil }
        let factor = min(group.replicas.count, group.establishedReplicas.count)
        let required = min(settings.minInSyncReplicas, factor)
        return required > factor / 2 + 1 ? required : nil
    }

    fileprivate func rules(_ call: Call) -> ProduceRules {
        ProduceRules(
            batchBytesMax: settings.batchBytesMax,
            timestampAfterMillisecondsMax: settings.timestampAfterMax,
            timestampBeforeMillisecondsMax: settings.timestampBeforeMax,
            timestampType: settings.stampsAppendTime ? .logAppendTime : .createTime,
            isCompacted: settings.isCompacted,
            allowsZstd: call.version >= 7,
            codec: settings.codec,
            compressionLevel: settings.codec.flatMap { settings.compressionLevels[$0] }
        )
    }
}
