internal import MartletController
internal import MartletEnvironment
internal import MartletGroups
internal import MartletKafkaWire
internal import MartletModel
internal import MartletNodeRuntime
internal import MartletOperations
internal import MartletStreams

/// A fetch from its arrival until its response.
private final class FetchOperation {
    enum State {
        /// A pass over the partitions is under way; `isStale` means that another must follow it.
        case reading(isStale: Bool)

        /// It waits for records, for a confirmation or for its deadline.
        case waiting
        case readingDisk
        case finished
    }

    let id: UInt64
    let request: FetchRequest
    let session: FetchSession?
    let deadline: Instant
    var options: FetchOptions
    var state = State.waiting

    /// Whether it must be answered without waiting for more records.
    var isExpired = false

    /// The partitions whose linearizable reads are under way.
    var confirming: Set<GroupID> = []

    init(
        id: UInt64,
        _ request: FetchRequest,
        session: FetchSession?,
        deadline: Instant,
        options: FetchOptions
    ) {
        self.id = id
        self.request = request
        self.session = session
        self.deadline = deadline
        self.options = options
    }

    var call: Call { options.call }
}

/// Serves Fetch on the connection's shard.
///
/// A fetch makes passes over its partitions, each read by the ``PartitionReader`` of its shard. If a pass
/// finds too little, the fetch waits until an owning shard reports that a partition has advanced, or until
/// its deadline; nothing is polled. No response places a partition's end before what another replica has
/// reported: a replica that may be behind is confirmed by a linearizable read first.
final class FetchHandler: RequestHandler {
    /// The partitions of one pass.
    private struct Pass {
        var partitions: [PartitionFetch] = []

        /// For an incremental fetch, each partition's key and version in the session.
        var marks: [FetchSession.Mark] = []
    }

    unowned let context: HandlerContext
    let sessionCache: FetchSessionCache

    /// The operations that can be woken, which are exactly those in `waiting`.
    private var operations: [UInt64: FetchOperation] = [:]
    private var waiting = WaitingFetches()
    private var lastID: UInt64 = 0

    /// Whether a pass has left out records until the node has caught up.
    private var hasDeferred = false

    /// The record bytes per partition in the response that was assembled last; the buffer is reused.
    private var assembledBytes: [(group: GroupID, byteCount: Int)] = []

    init(context: HandlerContext) {
        self.context = context
        sessionCache = FetchSessionCache(
            bytesMax: context.shared.settings.fetchSessionBytesMax,
            shardCount: context.router.shardCount,
            in: context.shared.settings.pools.caches
        )
    }

    var waitingCount: Int { operations.count }

    func fetch(_ request: FetchRequest, _ call: Call) {
        let session: FetchSession?
        do throws(PartitionError) {
            session = try sessionCache.session(for: request, call, context)
        } catch {
            return reply(FetchResponse(errorCode: error.code), to: call)
        }
        let replica = call.version >= 15 ? request.replicaState.replicaID : request.replicaID
        let options = FetchOptions(
            call: call,
            isolation: request.isolationLevel == 1 ? .readCommitted : .readUncommitted,
            rack: request.rackID,
            mayFollow: !request.rackID.isEmpty || replica == LocalReplica.debuggingReplicaID,
            isIncremental: session != nil && request.sessionEpoch > 0
        )
        let latest = now + context.buffers.waitNanosecondsMax(of: call)
        let deadline = min(call.context.deadline ?? now, latest)
        lastID += 1
        read(
            FetchOperation(
                id: lastID,
                request,
                session: session,
                deadline: deadline,
                options: options
            )
        )
    }

    /// Wakes the fetches that wait for partitions, of any shard, that have advanced.
    func wake(_ groups: [GroupID]) {
        guard !operations.isEmpty || sessionCache.count > 0 else { return }
        var woken: [UInt64] = []
        for group in groups {
            woken += waiting.fetches(of: group)
            sessionCache.markChanged(group) { woken.append($0) }
        }
        for id in woken.count > 1 ? woken.once : woken {
            guard let call = operations[id]?.call else { continue }
            // Responses that are merely unflushed must not use up the budget of the other consumers.
            if context.buffers.recordAllowance(of: call) == 0 { context.sessions.flushAll() }
            if let operation = operations[id] { wake(operation) }
        }
    }

    func tick() {
        expire(waiting.takeOverdue(at: now))
        guard hasDeferred, context.pipeline.isReady else { return }
        hasDeferred = false
        for id in operations.keys.sorted() {
            if let operation = operations[id] { wake(operation) }
        }
    }

    /// Answers a connection's waiting fetches with what there is.
    func expire(_ client: ClientConnection) {
        if !operations.isEmpty { expire(waiting.fetches(ofConnection: client.id)) }
    }

    func expireAll() { expire(operations.keys.sorted()) }

    /// Ends a connection's waiting fetches without a response.
    func cancel(_ client: ClientConnection) {
        for id in waiting.fetches(ofConnection: client.id) {
            guard let operation = operations[id] else { continue }
            stopWaiting(operation, as: .finished)
            context.finish(operation.call, with: nil)
        }
    }

    private func expire(_ ids: [UInt64]) {
        for id in ids {
            guard let operation = operations[id] else { continue }
            operation.isExpired = true
            wake(operation)
        }
    }

    private func wake(_ operation: FetchOperation) {
        switch operation.state {
        case .waiting: read(operation)
        case .reading: operation.state = .reading(isStale: true)
        case .readingDisk, .finished: break
        }
    }

    /// Starts a pass, which ends before this returns unless a partition is on another shard.
    private func read(_ operation: FetchOperation) {
        let pass = plan(operation)
        guard context.pipeline.isReady else { return awaitReadiness(operation, pass) }
        operation.options.bytesMax = min(
            max(0, Int(operation.request.maxBytes)),
            context.metadata.limits.fetchBytes,
            // A larger response would cause a pause of more than a second.
            context.quotas.readRate(
                of: operation.call.context.identity,
                client: operation.call.quotaClient
            )
        )
        operation.options.mayReturnRecords = true
        limitToAllowance(&operation.options)
        let options = operation.options
        operation.options.diskReads = nil
        operation.state = .reading(isStale: false)
        var isRemote = false
        context.router.scatter(pass.partitions) { front, partitions, completion in
            completion(front.reader.read(partitions, options))
        } completion: { [self] (results: [PartitionFetchResult]) in
            if isRemote, context.buffers.recordAllowance(of: operation.call) == 0 {
                context.sessions.flushAll()
            }
            finishPass(operation, pass, options, results)
        }
        isRemote = true
        // A partition that advances while another shard is still reading must not be missed.
        if case .reading = operation.state { startWaiting(operation, pass) }
    }

    /// Holds a fetch until the node has caught up, and fails it with a retriable error at its deadline.
    ///
    /// The node may have missed the consumer's revocation, so it reveals neither records nor offsets.
    private func awaitReadiness(_ operation: FetchOperation, _ pass: Pass) {
        operation.options.diskReads = nil
        guard isDue(operation) else {
            hasDeferred = true
            operation.state = .waiting
            return startWaiting(operation, pass)
        }
        let results = pass.partitions.map { PartitionFetchResult($0, error: .notLeaderOrFollower) }
        stopWaiting(operation, as: .finished)
        respond(with: assemble(results, of: pass, for: operation, operation.options), to: operation)
    }

    private func isDue(_ operation: FetchOperation) -> Bool {
        context.isShuttingDown || operation.isExpired || now >= operation.deadline
    }

    private func limitToAllowance(_ options: inout FetchOptions) {
        let allowance = context.buffers.recordAllowance(of: options.call)
        options.bytesMax = min(options.bytesMax, allowance)
        if allowance == 0 { options.mayReturnRecords = false }
    }

    private func plan(_ operation: FetchOperation) -> Pass {
        var pass = Pass()
        let byID = operation.call.version >= 13
        // An ACL may have been removed while the fetch was waiting.
        let authorizer = authorizer(context.reauthorized(operation.call))
        guard let session = operation.session, operation.options.isIncremental else {
            for topic in operation.request.topics {
                let lookup = authorizer.topic(topic.name, topic.topicID, byID: byID, for: .read)
                pass.partitions += topic.partitions.lazy.map { PartitionFetch($0, of: lookup) }
            }
            return pass
        }
        sessionCache.rescanIfDue(session, authorizer)
        session.forEachDirty { mark, wanted in
            let lookup = authorizer.topic(mark.key.topic, mark.key.topicID, byID: byID, for: .read)
            pass.partitions.append(PartitionFetch(wanted, of: lookup))
            pass.marks.append(mark)
        }
        return pass
    }

    private func finishPass(
        _ operation: FetchOperation,
        _ pass: Pass,
        _ options: FetchOptions,
        _ results: [PartitionFetchResult]
    ) {
        guard case .reading(let isStale) = operation.state else { return }
        var options = options
        limitToAllowance(&options)
        let assembled = assemble(results, of: pass, for: operation, options)
        if !assembled.unconfirmed.isEmpty, !context.isShuttingDown {
            startWaiting(operation, pass)
            confirm(assembled.unconfirmed, for: operation)
        } else if !assembled.diskReads.isEmpty {
            return readDisk(assembled, for: operation)
        } else if isDue(operation) || options.diskReads != nil
            || assembled.satisfies(minBytes: operation.request.minBytes)
        {
            stopWaiting(operation, as: .finished)
            return respond(with: assembled, to: operation)
        } else {
            startWaiting(operation, pass)
        }
        operation.state = .waiting
        if isStale { read(operation) }
    }

    private func respond(with assembled: FetchAssembler, to operation: FetchOperation) {
        var call = operation.call
        context.counters.fetchedBytes &+= UInt64(assembled.byteCount)
        for (group, byteCount) in assembledBytes {
            context.traffic.update(group) { $0.bytesOut &+= UInt64(byteCount) }
        }
        context.pipeline.charge(
            call.context.identity,
            client: call.quotaClient,
            readBytes: assembled.byteCount
        )
        call.throttleMilliseconds = context.quotas.throttleMilliseconds(of: call, .bulk, .read)
        operation.session?.recordSent(assembled.response.topics)
        context.reply(assembled.response, to: call, files: assembled.files)
    }

    private func assemble(
        _ results: [PartitionFetchResult],
        of pass: Pass,
        for operation: FetchOperation,
        _ options: FetchOptions
    ) -> FetchAssembler {
        var assembler = FetchAssembler(options)
        assembledBytes.removeAll(keepingCapacity: true)
        assembler.response.sessionID = operation.session?.id ?? 0
        guard let session = operation.session, options.isIncremental else {
            let partitions = zip(results, pass.partitions).map { add($0, for: $1, to: &assembler) }
            assembler.response.topics = partitions.grouped(
                by: operation.request.topics,
                count: { $0.partitions.count }
            ) { FetchResponse.Topic(name: $0.name, topicID: $0.topicID, partitions: $1) }
            return assembler
        }
        var caughtUp: [FetchSession.Mark] = []
        for (index, mark) in pass.marks.enumerated() where !assembler.isFull {
            if case .skipped = results[index].content { continue }
            guard session.contains(mark.key) else { continue }
            let partition = add(results[index], for: pass.partitions[index], to: &assembler)
            let isCommitted = options.isolation == .readCommitted
            let end = isCommitted ? partition.lastStableOffset : partition.highWatermark
            if session.mustSend(partition, as: mark.key) {
                assembler.response.append(partition, as: mark.key)
            } else if pass.partitions[index].wanted.fetchOffset >= end {
                caughtUp.append(mark)
            }
        }
        session.markClean(caughtUp)
        return assembler
    }

    private func add(
        _ result: PartitionFetchResult,
        for fetch: PartitionFetch,
        to assembler: inout FetchAssembler
    ) -> FetchResponse.Partition {
        let before = assembler.byteCount
        let partition = assembler.add(result, for: fetch)
        if assembler.byteCount > before, let group = fetch.group {
            assembledBytes.append((group, assembler.byteCount - before))
        }
        return partition
    }

    /// Makes an operation wakeable, unless it already is.
    private func startWaiting(_ operation: FetchOperation, _ pass: Pass) {
        guard operations.updateValue(operation, forKey: operation.id) == nil else { return }
        // A session watches its partitions itself.
        let groups = operation.session == nil ? pass.partitions.compactMap(\.group).once : []
        operation.session?.waitingFetch = operation.id
        waiting.insert(
            operation.id,
            connection: operation.call.client.id,
            groups: groups,
            deadline: max(operation.deadline, now)
        )
    }

    private func stopWaiting(_ operation: FetchOperation, as state: FetchOperation.State) {
        operation.state = state
        guard operations.removeValue(forKey: operation.id) != nil else { return }
        waiting.remove(operation.id)
        if operation.session?.waitingFetch == operation.id { operation.session?.waitingFetch = nil }
    }

    /// Starts a linearizable read of each partition that has none yet.
    ///
    /// A new leader can complete it only after committing an entry of its own term. The fetch waits for it
    /// even beyond its deadline, for as long as the partition has a leader.
    private func confirm(_ groups: [GroupID], for operation: FetchOperation) {
        let recheck = now + Limits.confirmationCheckNanoseconds
        waiting.reschedule(operation.id, to: max(operation.deadline, recheck))
        for group in groups
        where operation.options.confirmations[group] == nil
            && operation.confirming.insert(group).inserted
        {
            context.router.call(context.router.owner(of: group)) { front, completion in
                let context = front.context
                context.shard.read(group, for: context.waiter { completion($0.isReadable) })
            } completion: { [self] (isConfirmed: Bool) in
                operation.options.confirmations[group] = isConfirmed
                operation.confirming.remove(group)
                if operation.confirming.isEmpty { wake(operation) }
            }
        }
    }

    /// Reads records from disk and then makes another pass, as the partitions may have changed meanwhile.
    private func readDisk(_ assembled: FetchAssembler, for operation: FetchOperation) {
        stopWaiting(operation, as: .readingDisk)
        let (client, reserved) = (operation.call.client, assembled.diskReadBytes)
        // A request can name a partition many times, and each read holds at least one batch.
        let reads = assembled.diskReads.once { $0.group }
        operation.options.segmentVersions = assembled.segmentVersions
        context.sessions[client]?.reserve(reserved)
        DiskRound(reads, context: context) { [self] readsByGroup in
            guard let session = context.sessions[client] else { return }
            session.reserve(-reserved)
            operation.options.diskReads = readsByGroup
            read(operation)
        }.start()
    }
}

extension FetchResponse {
    /// Appends a partition, to the last topic if that is its own.
    fileprivate mutating func append(_ partition: Partition, as key: FetchSession.Key) {
        if topics.last?.name != key.topic || topics.last?.topicID != key.topicID {
            topics.append(Topic(name: key.topic, topicID: key.topicID))
        }
        topics[topics.count - 1].partitions.append(partition)
    }
}
