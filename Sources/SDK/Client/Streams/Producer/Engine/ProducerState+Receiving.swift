internal import DequeModule
internal import MartletClientCore
internal import MartletKafkaWire
internal import MartletModel
internal import NIOCore

extension ProducerState {
    /// Takes the outcome of each of a call's parts.
    mutating func receive(
        _ outcomes: [AttemptOutcome],
        of call: ProduceCall,
        throttle: TimeAmount = .zero,
        at now: NIODeadline
    ) {
        _ = nodes[call.node]?.sendTimes.popFirst()
        nodes[call.node]?.isDisconnecting = false
        if throttle > .zero {
            lastProgress = max(lastProgress, now + throttle)
            nodes[call.node]?.nextStallCheck = now + throttle + ProducerLimits.stallTime
        }
        // One delay for all partitions, so that they are retried in one request.
        var delay: TimeAmount?
        for (part, outcome) in zip(call.parts, outcomes) {
            let id = part.queue
            let mayBeWritten = outcome.error?.isOutcomeUnknown ?? false
            if let batch = accumulator.table[id].endAttempt(
                of: part.batchID,
                mayBeWritten: mayBeWritten
            ) {
                if delay == nil, outcome.error != nil {
                    delay = retry.delay(accumulator.table[id].failures + 1)
                }
                decide(batch, of: id, outcome, at: now, retryAt: now + (delay ?? .zero))
            }
            accumulator.table[id].settle()
        }
        noteProgress()
    }

    private mutating func decide(
        _ batch: PartitionQueue.Batch,
        of id: QueueID,
        _ outcome: AttemptOutcome,
        at now: NIODeadline,
        retryAt: NIODeadline
    ) {
        let topic = accumulator.table[id].partition.topic
        switch outcome {
        case .written(let offset):
            accumulator.table[id].acknowledge(batch.id, at: now)
            accumulator.complete(batch, of: id, with: .success(offset))
            lastProgress = max(lastProgress, now)
        case .outOfSequence(let error) where !batch.wasSentFirst:
            let cause = accumulator.table[id].lastError ?? error
            accumulator.table[id].retry(at: now, after: cause, needsBudget: false)
        case .outOfSequence(let error):
            // A broker that has forgotten the producer cannot recognize a duplicate.
            let mayDuplicate = batch.mayBeWritten && error.kafkaError?.code == .unknownProducerID
            guard !isTransactional, !mayDuplicate else { return reject(batch, of: id, with: error) }
            accumulator.table[id].noteGap()
            let time = batch.sequence == 0 ? retryAt : now
            accumulator.table[id].retry(at: time, after: error, needsBudget: false)
        case .notLeader(let error, let hint):
            let isNewer = hint.leaderID >= 0 && hint.leaderEpoch > accumulator.table[id].leaderEpoch
            if isNewer {
                accumulator.table[id].leader = hint.leaderID
                accumulator.table[id].leaderEpoch = hint.leaderEpoch
            }
            if error.code == .notFound { accumulator.table[id].forgetAcknowledgement() }
            let hasMoved = accumulator.table[id].leader != accumulator.table[id].inFlightNode
            accumulator.table[id].retry(
                at: hasMoved ? now : retryAt,
                after: error,
                needsBudget: false
            )
            metadata.markStale(topic)
        case .busy(let error):
            let delay = RetryControl.markerDelay(accumulator.table[id].failures + 1)
            accumulator.table[id].retry(at: now + delay, after: error, needsBudget: false)
        case .transient(let error):
            accumulator.table[id].retry(at: retryAt, after: error, needsBudget: error.wasSent)
            if error.kafkaError?.code?.refreshesMetadata != false || error.code == .timedOut {
                metadata.markStale(topic)
            }
        case .tooLarge
        where configuration.splitsBatches && batch.records.count > 1 && !batch.mayBeWritten:
            accumulator.split(batch, of: id)
        case .tooLarge(let error), .rejected(let error): reject(batch, of: id, with: error)
        }
    }

    private mutating func reject(
        _ batch: PartitionQueue.Batch,
        of id: QueueID,
        with error: MartletError
    ) {
        accumulator.table[id].remove(batch.id)
        fail(batch, of: id, with: error, isRejection: error.wasSent && error.serverCode != nil)
    }

    mutating func receive(
        metadata result: Result<MetadataResponse, MartletError>,
        at now: NIODeadline
    ) {
        switch result {
        case .failure(let error):
            for name in metadata.end(error: error, at: now, retry) {
                fail(topic: name, with: error)
            }
        case .success(let response):
            brokers = response.brokers.map(\.nodeID)
            let described = Dictionary(response.topics.map { ($0.name?.text ?? "", $0) }) { $1 }
            for name in metadata.end(error: nil, at: now, retry) {
                receive(described[name], named: name, at: now)
            }
        }
    }

    private mutating func receive(
        _ topic: MetadataResponse.Topic?,
        named name: String,
        at now: NIODeadline
    ) {
        guard let topic, topic.errorCode == KafkaErrorCode.none, !topic.partitions.isEmpty else {
            let reported = topic?.errorCode ?? KafkaErrorCode.none
            let code = reported == KafkaErrorCode.none ? .leaderNotAvailable : reported
            var error = MartletError(kafka: .refused(code, "topic '\(name)': \(code)"))
            if code == .unknownTopicOrPartition {
                let patience = TimeAmount(configuration.unknownTopicTimeout)
                error.isRetryable = metadata.unknown(name, at: now) < patience
                error.message = "there is no topic '\(name)'"
            }
            return fail(topic: name, with: error)
        }
        accumulator.table.update(
            name,
            from: topic,
            batchBytes: configuration.batchBytes,
            refreshAt: now + TimeAmount(configuration.metadataMaxAge)
        )
        complete(metadata.found(name), with: nil)
        guard let index = accumulator.table.index(of: name) else { return }
        // The topic may have been replaced by one with fewer partitions.
        let count = accumulator.table.topics[index].partitionCount
        for partition in count..<accumulator.table.topics[index].queues.count {
            let error = Self.noPartition(Int32(partition), of: name, count: count)
            failAll(in: QueueID(topic: index, partition: partition), with: error)
        }
    }

    /// Looks a topic up again after a transient error, or fails the records that need it.
    private mutating func fail(topic name: String, with error: MartletError) {
        let index = accumulator.table.index(of: name)
        let queues = accumulator.active.filter { $0.topic == index }
        guard !error.isRetryable else {
            guard metadata.lookups[name] == nil, queues.isEmpty else {
                return metadata.markStale(name)
            }
            _ = metadata.abandon(name)
            return
        }
        var unsent = error
        unsent.isOutcomeUnknown = false
        complete(metadata.abandon(name), with: unsent)
        for id in queues { failAll(in: id, with: error) }
        if let index, error.code == .notFound { accumulator.table.topics[index].partitionCount = 0 }
    }

    mutating func receive(
        identity result: Result<ProducerIdentity, MartletError>,
        at now: NIODeadline
    ) {
        identityRequest.isInFlight = false
        switch result {
        case .success(let identity):
            self.identity = identity
            identityRequest.failures = 0
        case .failure(let error):
            identityRequest.failures += 1
            identityRequest.notBefore = now + retry.delay(identityRequest.failures)
            for id in accumulator.active where accumulator.table[id].identity == nil {
                if error.isRetryable {
                    accumulator.table[id].lastError = error
                } else {
                    failAll(in: id, with: error)
                }
            }
        }
    }

    mutating func receive(_ addition: PartitionAddition, error: MartletError?) {
        endAddition(to: addition.transaction, error: error?.endingTransaction)
        guard transaction?.number == addition.transaction else { return }
        transaction?.isAdding = false
        if error == nil { transaction?.added.formUnion(addition.partitions.values) }
    }
}
