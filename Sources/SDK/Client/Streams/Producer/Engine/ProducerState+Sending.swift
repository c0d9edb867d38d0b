internal import DequeModule
internal import MartletClientCore
internal import NIOCore

/// What a producer's task is to do now.
struct ProducerPlan: Sendable {
    var calls: [ProduceCall] = []

    /// The topics to describe, and the broker to ask if the usual one may be frozen.
    var metadata: (topics: [String], node: Int32?)?

    /// Whether the last metadata did not help, so that another broker should be asked.
    var switchesBroker = false
    var requestsIdentity = false
    var addition: PartitionAddition?

    /// The brokers that neither respond nor lead the partitions that wait for them.
    var disconnect: [Int32] = []
    var completions: [Accumulator.Completion] = []
    var wakeUps: [@Sendable () -> Void] = []
    var bufferedBytes = 0

    /// When to poll again, unless something else happens first.
    var deadline = NIODeadline.distantFuture
    var isFinished = false

    mutating func poll(by time: NIODeadline?) { deadline = min(deadline, time ?? .distantFuture) }
}

/// The partitions to add to a transaction before their batches may be sent.
struct PartitionAddition: Sendable {
    let transaction: Int
    let identity: ProducerIdentity
    let partitions: [TopicPartition: QueueID]
}

extension ProducerState {
    mutating func poll(at now: NIODeadline) -> ProducerPlan {
        var plan = ProducerPlan()
        expire(at: now, &plan)
        if let error = transaction?.error { failAll(with: error) }
        accumulator.removeIdleQueues()
        planPrerequisites(at: now, &plan)
        while planRequests(at: now, &plan) {}
        detectStalls(at: now, &plan)
        if let topics = metadata.begin(at: now) {
            let stalled = nodes.filter { $0.value.isStalled(at: now) }
            let others = stalled.isEmpty ? [] : brokers.filter { stalled[$0] == nil }
            plan.metadata = (topics, others.randomElement())
            plan.switchesBroker =
                metadata.hasUnknownTopics
                || accumulator.active.contains {
                    accumulator.table[$0].leader < 0 || accumulator.table[$0].failures > 1
                }
        }
        plan.poll(by: metadata.nextRequest)
        plan.completions = accumulator.takeCompletions()
        plan.wakeUps = exchange(&wakeUps, with: [])
        plan.bufferedBytes = accumulator.byteCount
        plan.isFinished = phase != .running && accumulator.active.isEmpty
        return plan
    }

    private mutating func expire(at now: NIODeadline, _ plan: inout ProducerPlan) {
        let floor = configuration.extendsTimeoutOnProgress ? lastProgress : .distantPast
        for id in accumulator.active {
            while let readyAt = accumulator.table[id].oldestReadyAt {
                let deadline = max(readyAt, floor) + deliveryTimeout
                guard deadline <= now, let batch = accumulator.table[id].removeOldest() else {
                    plan.poll(by: deadline)
                    break
                }
                let subject = "a record for \(accumulator.table[id].partition) was not acknowledged"
                let reason = accumulator.table[id].lastError ?? metadata.lastError
                fail(batch, of: id, with: timeout(subject, after: reason))
            }
        }
        for (name, lookup) in metadata.lookups {
            guard lookup.deadline <= now else {
                plan.poll(by: lookup.deadline)
                continue
            }
            let error = timeout("topic '\(name)' could not be looked up", after: metadata.lastError)
            complete(metadata.abandon(name), with: error)
        }
    }

    private func timeout(_ subject: String, after reason: MartletError?) -> MartletError {
        let message = "\(subject) within the delivery timeout of \(configuration.deliveryTimeout)"
        var cause = KafkaClientError.timedOut
        if case .connectionFailed(let failures)? = reason?.kafkaError {
            cause = .connectionFailed(failures)
        }
        return MartletError(
            .timedOut,
            message + (reason.map { "; last error: \($0.message)" } ?? ""),
            isRetryable: true,
            cause: cause
        )
    }

    /// Requests what queues lack: a leader, a producer ID, or their place in the transaction.
    private mutating func planPrerequisites(at now: NIODeadline, _ plan: inout ProducerPlan) {
        var needsIdentity = false
        var missing: [TopicPartition: QueueID] = [:]
        for id in accumulator.active {
            let partition = accumulator.table[id].partition
            if accumulator.table[id].leader < 0 { metadata.markStale(partition.topic) }
            if accumulator.table[id].identity == nil, !isTransactional {
                if identity?.id == accumulator.table[id].exhaustedID { identity = nil }
                if identity == nil { needsIdentity = true }
            }
            if !isInTransaction(id) { missing[partition] = id }
        }
        if needsIdentity, !identityRequest.isInFlight {
            plan.requestsIdentity = identityRequest.notBefore <= now
            identityRequest.isInFlight = plan.requestsIdentity
            if !plan.requestsIdentity { plan.poll(by: identityRequest.notBefore) }
        }
        guard !missing.isEmpty, let identity, let number = transaction?.number,
            transaction?.isAdding == false
        else { return }
        transaction?.isAdding = true
        additionsInFlight += 1
        plan.addition = PartitionAddition(
            transaction: number,
            identity: identity,
            partitions: missing
        )
    }

    private func isInTransaction(_ id: QueueID) -> Bool {
        transaction?.addsPartitions != true || transaction?.added.contains(id) == true
    }

    /// Adds at most one request per broker to the plan, and returns whether to try for more.
    private mutating func planRequests(at now: NIODeadline, _ plan: inout ProducerPlan) -> Bool {
        var candidates: [QueueID] = []
        var calls: [Int32: ProduceCall] = [:]
        for id in accumulator.active {
            let leader = accumulator.table[id].leader
            guard leader >= 0, isInTransaction(id),
                accumulator.table[id].identity ?? identity != nil,
                nodes[leader]?.sendTimes.count ?? 0 < configuration.maxInFlightRequests,
                let (time, isLingering) = accumulator.table[id].nextSend(at: now)
            else { continue }
            if time <= now || isLingering { candidates.append(id) }
            if time > now {
                plan.poll(by: time)
            } else if calls[leader] == nil {
                let version: Int16 = transaction?.addsPartitions == true ? 11 : 12
                calls[leader] = ProduceCall(node: leader, createdAt: now, versionMax: version)
            }
        }
        guard !calls.isEmpty else { return false }
        // Batches that still linger go along with those that are due.
        var served: Set<QueueID> = []
        for id in candidates {
            let leader = accumulator.table[id].leader
            guard var call = calls.removeValue(forKey: leader) else { continue }
            if add(id, to: &call, at: now) { served.insert(id) }
            calls[leader] = call
        }
        accumulator.active =
            accumulator.active.filter { !served.contains($0) } + candidates.filter(served.contains)
        for call in calls.values where !call.parts.isEmpty {
            if !call.isRetry { retry.recordCall() }
            nodes[call.node, default: Node()].sendTimes.append(now)
            plan.calls.append(call)
        }
        return true
    }

    private mutating func add(
        _ id: QueueID,
        to call: inout ProduceCall,
        at now: NIODeadline
    ) -> Bool {
        guard call.byteCount < ProducerLimits.requestBytes else { return false }
        if accumulator.table[id].needsBudget, !call.isRetry {
            guard retry.acquire() else {
                let delay = retry.delay(accumulator.table[id].failures + 1)
                accumulator.table[id].retryAt = now + max(delay, .milliseconds(10))
                return false
            }
            call.isRetry = true
        }
        guard let (batch, identity) = accumulator.table[id].send(as: identity, at: now),
            let sequence = batch.sequence
        else { preconditionFailure("a queue that was ready has nothing to send") }
        call.byteCount += batch.records.byteCount
        call.parts.append(
            ProduceCall.Part(
                queue: id,
                partition: accumulator.table[id].partition,
                batchID: batch.id,
                records: batch.records,
                identity: identity,
                sequence: sequence
            )
        )
        return true
    }

    /// Looks for new leaders behind a frozen broker, which never closes its connections.
    private mutating func detectStalls(at now: NIODeadline, _ plan: inout ProducerPlan) {
        for (number, node) in nodes {
            guard let oldest = node.sendTimes.first else { continue }
            guard node.isStalled(at: now) else {
                plan.poll(by: oldest + ProducerLimits.stallTime)
                continue
            }
            let isDue = node.nextStallCheck <= now
            if isDue { nodes[number]?.nextStallCheck = now + ProducerLimits.stallTime }
            plan.poll(by: nodes[number]?.nextStallCheck)
            for id in accumulator.active
            where accumulator.table[id].inFlightCount > 0
                && accumulator.table[id].inFlightNode == number
            {
                if isDue { metadata.markStale(accumulator.table[id].partition.topic) }
                let leader = accumulator.table[id].leader
                guard leader >= 0, leader != number, nodes[number]?.isDisconnecting == false
                else { continue }
                nodes[number]?.isDisconnecting = true
                plan.disconnect.append(number)
            }
        }
    }
}
