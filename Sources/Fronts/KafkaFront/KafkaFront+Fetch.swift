internal import Bytes
internal import Controller
internal import Environment
internal import Groups
internal import KafkaWire
internal import Model
internal import Streams

// Records out. A fetch that finds less than its client wants waits until one of its partitions goes
// on, or its time is up; nothing is polled. No answer says that a partition ends where it does not.
extension KafkaFront {
    /// The replica ID with which tools read from a follower, in Fetch and ListOffsets.
    static let debuggingReplicaID: Int32 = -2

    func fetch(_ request: FetchRequest, _ call: Call) {
        let session: FetchSession?
        do throws(FetchFault) {
            session = try self.session(of: request, call)
        } catch {
            return reply(FetchResponse(errorCode: error.code), to: call)
        }
        let wait = UInt64(max(0, min(request.maxWaitMs, Limits.fetchWaitMillisecondsMax)))
        let fetch = PendingFetch(
            request: request,
            session: session,
            deadline: now + wait * 1_000_000
        )
        let found = find(fetch, call)
        guard isAnswerable(found, fetch, isOverdue: wait == 0) else {
            return self.wait(fetch, found, call)
        }
        goOn(found, fetch, call)
    }

    /// Whether there is enough, or no time for more.
    private func isAnswerable(
        _ found: FetchFindings,
        _ fetch: PendingFetch,
        isOverdue: Bool
    ) -> Bool {
        guard found.unsure.isEmpty, !isStopped else { return isStopped }
        return isOverdue || !found.coldReads.isEmpty || found.isEnough(for: fetch.request)
    }

    private func goOn(_ found: FetchFindings, _ fetch: PendingFetch, _ call: Call) {
        guard found.coldReads.isEmpty else { return readCold(found, fetch, call) }
        answer(found, fetch.session, call)
    }

    func wait(_ fetch: PendingFetch, _ found: FetchFindings, _ call: Call) {
        var fetch = fetch
        if fetch.session == nil { fetch.groups = found.groups }
        if !found.unsure.isEmpty { inquire(found.unsure, for: &fetch, call) }
        fetch.session?.waiting = call.key
        waitingFetches.insert(call.key, fetch)
        calls[call.key] = .fetch(call, fetch)
    }

    func answer(_ found: FetchFindings, _ session: FetchSession?, _ call: Call) {
        counters.fetchedBytes &+= UInt64(found.bytes)
        session?.tell(found.response.topics)
        reply(found.response, to: call, files: found.files)
    }

    func wakeFetches(of groups: [GroupID]) {
        var woken: [CallKey] = []
        for group in groups {
            woken += waitingFetches.keys(of: group)
            for watcher in fetchSessions.watchers(of: group) {
                watcher.session.wake(watcher.name)
                if let key = watcher.session.waiting { woken.append(key) }
            }
        }
        // Each once, however many of its partitions have gone on.
        var seen: Set<CallKey> = []
        for key in woken where seen.insert(key).inserted {
            // What many wait for must not find the room full of what just has not been sent yet.
            if recordsRoom == 0 { flushAll() }
            reconsider(key, isOverdue: false)
        }
    }

    func answerOverdueFetches() {
        for key in waitingFetches.overdue(at: now) { reconsider(key, isOverdue: true) }
    }

    /// Answers go out in order, so whoever asks for something else would wait until there are records:
    /// librdkafka asks where a partition begins while it fetches from others.
    func answerFetches(before call: Call) {
        for key in waitingFetches.keys(of: call.key.connection) {
            reconsider(key, isOverdue: true)
        }
    }

    func answerAllFetches() {
        for key in waitingFetches.all { reconsider(key, isOverdue: true) }
    }

    func reconsider(_ key: CallKey, isOverdue: Bool) {
        guard case .fetch(let call, let fetch)? = calls[key] else { return }
        let found = find(fetch, call)
        if isAnswerable(found, fetch, isOverdue: isOverdue) {
            forget(key, fetch)
            goOn(found, fetch, call)
        } else if !found.unsure.isEmpty {
            forget(key, fetch)
            wait(fetch, found, call)
        }
    }

    /// It waits no longer.
    func forget(_ key: CallKey, _ pending: PendingFetch) {
        calls[key] = nil
        waitingFetches.remove(key, pending)
        if pending.session?.waiting == key { pending.session?.waiting = nil }
    }

    /// What there is for a fetch now, with what was read from disk for it.
    func find(
        _ fetch: PendingFetch,
        _ call: Call,
        cold: [GroupID: Result<RecordsFound, FetchFault>]? = nil
    ) -> FetchFindings {
        refreshIndexes()
        let (request, session) = (fetch.request, fetch.session)
        var found = FetchFindings(
            bytesMax: min(max(0, Int(request.maxBytes)), Limits.fetchBytesMax, recordsRoom),
            isolation: request.isolationLevel == 1 ? .readCommitted : .readUncommitted,
            cold: cold,
            inquiries: fetch.inquiries,
            isEncrypted: connection(call.key.connection)?.listener.isEncrypted ?? false,
            rack: request.rackID,
            isInRack: !request.rackID.isEmpty && brokers.broker(of: node)?.rack == request.rackID
        )
        found.response.sessionID = session?.id ?? 0
        let replica = call.version >= 15 ? request.replicaState.replicaID : request.replicaID
        found.mayFollow = !request.rackID.isEmpty || replica == Self.debuggingReplicaID
        if let session, request.sessionEpoch > 0 {
            findNews(of: session, call, &found)
            return found
        }
        for topic in request.topics {
            let entry = entry(topic.name, topic.topicID, call.version, since: 13)
            var answers = FetchResponse.Topic(name: topic.name, topicID: topic.topicID)
            for partition in topic.partitions {
                answers.partitions.append(find(partition, of: entry, call, &found))
            }
            found.response.topics.append(answers)
        }
        return found
    }

    func find(
        _ wanted: FetchRequest.Partition,
        of entry: TopicIndex.Entry?,
        _ call: Call,
        _ found: inout FetchFindings
    ) -> FetchResponse.Partition {
        var answer = FetchResponse.Partition(index: wanted.index)
        answer.highWatermark = -1
        // What has no records has none, which is not the same as no field.
        answer.records = RecordsPayload()
        if found.isolation == .readUncommitted { answer.abortedTransactions = nil }
        do throws(FetchFault) {
            let (group, partition) = try partition(wanted, of: entry, call, &found)
            answer.highWatermark = partition.highWatermark.number
            answer.lastStableOffset = partition.lastStableOffset.number
            answer.logStartOffset = partition.logStartOffset.number
            if let near = replicaInRack(of: entry, wanted.index, found, call) {
                answer.preferredReadReplica = near.id.number
                found.mustAnswer = true
                return answer
            }
            try read(wanted, group, partition, into: &answer, &found)
        } catch .unsure(let group) {
            found.unsure.append(group)
            answer.errorCode = .notLeaderOrFollower
        } catch {
            found.mustAnswer = true
            answer.errorCode = error.code
            if error.code == .notLeaderOrFollower || error.code == .fencedLeaderEpoch,
                let group = entry?.group(of: wanted.index)?.group
            {
                tellLeader(
                    of: group,
                    to: call,
                    in: &answer.currentLeader,
                    &found.response.nodeEndpoints
                )
            }
        }
        return answer
    }

    /// Where the consumer should read instead: in its own rack.
    private func replicaInRack(
        of entry: TopicIndex.Entry?,
        _ index: Int32,
        _ found: FetchFindings,
        _ call: Call
    ) -> BrokerIndex.Broker? {
        guard !found.rack.isEmpty, !found.isInRack else { return nil }
        return entry?.group(of: index).flatMap {
            nearestReplica(to: found.rack, of: $0, on: listenerName(of: call))
        }
    }

    private func read(
        _ wanted: FetchRequest.Partition,
        _ group: GroupID,
        _ partition: Partition,
        into answer: inout FetchResponse.Partition,
        _ found: inout FetchFindings
    ) throws(FetchFault) {
        let room = min(max(0, Int(wanted.partitionMaxBytes)), found.bytesMax - found.bytes)
        // The first partition with records gives a batch, however large (KIP-74); the others what fits.
        let isFirst = found.bytes == 0
        // Nothing more is read while others do not take what they asked for: as if it came later.
        guard room > 0 || isFirst, recordsRoom > 0 else { return }
        let read: PartitionRead
        do throws(PartitionReadError) {
            read = try partition.read(
                from: Offset(wanted.fetchOffset),
                bytesMax: room,
                isolation: found.isolation
            )
        } catch .notInMemory {
            return takeCold(
                from: Offset(wanted.fetchOffset),
                of: group,
                partition,
                room: room,
                into: &answer,
                &found
            )
        } catch {
            throw .code(.offsetOutOfRange)
        }
        guard isFirst || read.byteCount <= room else { return }
        var records = RecordsPayload()
        for batch in read.batches {
            records.append(batch.stamp)
            records.append(batch.unstamped)
        }
        found.bytes += records.count
        answer.records = records
        guard found.isolation == .readCommitted else { return }
        answer.abortedTransactions = read.abortedTransactions.map {
            FetchResponse.AbortedTransaction($0)
        }
    }

    /// A partition that is read here, once this node knows all of it that its consumers were told elsewhere.
    private func partition(
        _ wanted: FetchRequest.Partition,
        of entry: TopicIndex.Entry?,
        _ call: Call,
        _ found: inout FetchFindings
    ) throws(FetchFault) -> (GroupID, Partition) {
        guard let group = entry?.group(of: wanted.index)?.group else {
            throw .code(
                call.version >= 13 && entry == nil ? .unknownTopicID : .unknownTopicOrPartition
            )
        }
        // Of whatever rack, as in Kafka: librdkafka may take a former leader for its replica, and stay
        // with it however often it is refused.
        guard let standing = shard.standing(of: group, mayFollow: found.mayFollow),
            let partition = shard.partition(group)
        else { throw .notLeader(group) }
        try check(wanted.currentLeaderEpoch, in: standing.term)
        found.groups.append(group)
        // Who leads may have been replaced without knowing, and the consumer have read from the next one.
        let isAhead = Offset(wanted.fetchOffset) > partition.highWatermark
        if case .serves = standing, !isAhead { return (group, partition) }
        switch found.inquiries[group] {
        case .answered: return (group, partition)
        case .refused: throw .notLeader(group)
        case .open, nil: throw .unsure(group)
        }
    }

    /// A partition that this node serves, for whoever knows its leader's epoch; −1 if he does not.
    func partition(
        _ index: Int32,
        of entry: TopicIndex.Entry?,
        epoch: Int32,
        _ call: Call
    ) throws(FetchFault) -> (GroupID, Partition) {
        guard let group = entry?.group(of: index)?.group else {
            throw .code(.unknownTopicOrPartition)
        }
        guard let term = shard.servingTerm(group), let partition = shard.partition(group) else {
            throw .notLeader(group)
        }
        try check(epoch, in: term)
        return (group, partition)
    }

    /// This node's replica of a partition, leader or follower, for requests that inspect a chosen broker.
    func localReplica(
        _ index: Int32,
        of entry: TopicIndex.Entry?,
        epoch: Int32
    ) throws(FetchFault) -> (GroupID, Partition) {
        guard let group = entry?.group(of: index)?.group else {
            throw .code(.unknownTopicOrPartition)
        }
        guard let standing = shard.standing(of: group, mayFollow: true),
            let partition = shard.partition(group)
        else { throw .notLeader(group) }
        try check(epoch, in: standing.term)
        return (group, partition)
    }

    private func check(_ epoch: Int32, in term: Term) throws(FetchFault) {
        guard epoch >= 0 else { return }
        let current = Int32(clamping: term.number)
        guard epoch >= current else { throw .code(.fencedLeaderEpoch) }
        guard epoch <= current else { throw .code(.unknownLeaderEpoch) }
    }
}

extension FetchResponse.AbortedTransaction {
    init(_ aborted: AbortedTransaction) {
        self.init(producerID: aborted.producerID.number, firstOffset: aborted.firstOffset.number)
    }
}

/// What a fetch has found so far.
struct FetchFindings {
    let bytesMax: Int
    let isolation: Isolation

    /// What was read from disk, by partition; nil if nothing has been yet.
    let cold: [GroupID: Result<RecordsFound, FetchFault>]?

    /// What was asked so far, and whose leaders are to be asked before there is an answer.
    let inquiries: EndInquiries
    var unsure: [GroupID] = []

    /// Whether its client has to have the bytes from us.
    let isEncrypted: Bool

    /// What is to be read there before there is an answer.
    var coldReads: [(group: GroupID, query: RecordQuery)] = []

    /// Those of the response's records that were left in files, in its order.
    var files: [FileBytes] = []

    /// Where the consumer is; empty if it does not say.
    let rack: String
    let isInRack: Bool

    /// Whether a follower may serve the fetch.
    var mayFollow = false
    var response = FetchResponse()
    var bytes = 0
    var groups: [GroupID] = []

    /// An error does not wait for records.
    var mustAnswer = false

    /// Whether its client need not wait for more.
    ///
    /// Who wants more at once than there is room for gets what has found some.
    func isEnough(for request: FetchRequest) -> Bool {
        mustAnswer || bytes >= min(Int(request.minBytes), max(1, bytesMax / 2))
    }

    /// The first batch has room, however large it is.
    var hasRoom: Bool { bytes == 0 || bytes < bytesMax }

    /// Behind what the consumer may read.
    func end(of partition: FetchResponse.Partition) -> Int64 {
        isolation == .readCommitted ? partition.lastStableOffset : partition.highWatermark
    }
}

/// Why a partition cannot be read here.
enum FetchFault: Error {
    case code(KafkaErrorCode)
    case notLeader(GroupID)

    /// Its leader is to be asked first how far it goes.
    case unsure(GroupID)

    var code: KafkaErrorCode {
        switch self {
        case .code(let code): code
        case .notLeader, .unsure: .notLeaderOrFollower
        }
    }
}
