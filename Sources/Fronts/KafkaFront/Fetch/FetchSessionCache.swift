internal import MartletController
internal import MartletEnvironment
internal import MartletGroups
internal import MartletKafkaWire
internal import MartletModel
internal import MartletNodeRuntime

/// The fetch sessions of one shard's connections; it has an even share of the node's limits.
///
/// A consumer that reconnects to another shard gets FETCH_SESSION_ID_NOT_FOUND and opens a new session, as
/// it does after an eviction.
final class FetchSessionCache {
    private struct Watcher {
        let session: FetchSession
        let key: FetchSession.Key
    }

    private var slots: BudgetTally
    private var partitions: BudgetTally
    private let bytesMax: Int
    private let charge: PoolCharge
    private var sessionsByID: [Int32: FetchSession] = [:]
    private var watchers: [GroupID: [Watcher]] = [:]

    /// The number of partitions in all sessions.
    var partitionCount: Int { partitions.used }

    init(bytesMax: Int, shardCount: Int, in pool: MemoryPool = MemoryPools().caches) {
        self.bytesMax = bytesMax / shardCount
        charge = PoolCharge(to: pool)
        slots = BudgetTally(limit: Int(BrokerLimit.fetchSessions.defaultValue) / shardCount)
        partitions = BudgetTally(limit: bytesMax / Limits.fetchSessionPartitionBytes / shardCount)
    }

    var count: Int { sessionsByID.count }

    subscript(id: Int32, owner: Identity) -> FetchSession? {
        sessionsByID[id].flatMap { $0.owner == owner ? $0 : nil }
    }

    /// Opens, updates or closes the session that a request names; returns nil for a sessionless fetch.
    func session(
        for request: FetchRequest,
        _ call: Call,
        _ context: HandlerContext
    ) throws(PartitionError) -> FetchSession? {
        defer {
            let unit = Limits.fetchSessionPartitionBytes
            partitions.limit = charge.limit(upTo: bytesMax, holding: partitions.used * unit) / unit
        }
        let usesTopicIDs = call.version >= 13
        let existing = self[request.sessionID, call.context.identity]
        guard request.sessionEpoch > 0 else {
            if let existing { close(existing) }
            guard request.sessionEpoch == 0 else { return nil }
            let shards = context.router.shardCount
            slots.limit =
                (Int(context.metadata.clusterSettings[.fetchSessions]) + shards - 1) / shards
            let session = FetchSession(
                Int32(context.environment.random.next() >> 33),
                owner: call.context.identity,
                usesTopicIDs: usesTopicIDs,
                now: context.now
            )
            session.holder = call.scope.holder
            let count = request.topics.reduce(0) {
                $0 + $1.partitions.count * FetchSession.Key.weight(ofTopic: $1.name)
            }
            guard insert(session, partitionCount: count) else { return nil }
            update(session, from: request, Authorizer(context: context, call: call))
            return session
        }
        guard let session = existing else { throw PartitionError(.fetchSessionIDNotFound) }
        guard session.nextEpoch == request.sessionEpoch else {
            throw PartitionError(.invalidFetchSessionEpoch)
        }
        guard session.usesTopicIDs == usesTopicIDs else {
            throw PartitionError(.fetchSessionTopicIDError)
        }
        session.advanceEpoch()
        update(session, from: request, Authorizer(context: context, call: call))
        guard partitions.available(to: session.holder) >= 0 else {
            close(session)
            throw PartitionError(.fetchSessionIDNotFound)
        }
        return session
    }

    /// Adds a new session if there is room for it and its partitions, evicting those that are unused.
    func insert(_ session: FetchSession, partitionCount added: Int) -> Bool {
        guard session.id > 0, sessionsByID[session.id] == nil, added > 0, added <= partitions.limit
        else { return false }
        while slots.available(to: session.holder) <= 0
            || partitions.available(to: session.holder) < added
        {
            let oldest = sessionsByID.values.min { ($0.lastUsed, $0.id) < ($1.lastUsed, $1.id) }
            guard let oldest, oldest.lastUsed + Limits.fetchSessionNanoseconds <= session.lastUsed
            else { return false }
            close(oldest)
        }
        sessionsByID[session.id] = session
        slots.add(1, for: session.holder)
        return true
    }

    /// Marks a partition dirty in all sessions, and reports their waiting fetches.
    func markChanged(_ group: GroupID, waitingFetch report: (UInt64) -> Void) {
        for watcher in watchers[group] ?? [] {
            watcher.session.markDirty(watcher.key)
            if let id = watcher.session.waitingFetch { report(id) }
        }
    }

    /// Marks all of a session's partitions dirty if the metadata has changed or its rescan is due.
    func rescanIfDue(_ session: FetchSession, _ authorizer: Authorizer) {
        let context = authorizer.context
        let version = context.shard.metadataVersion
        let isOutdated = session.metadataVersion != version
        guard isOutdated || context.now >= session.nextRescan else { return }
        session.metadataVersion = version
        session.nextRescan = context.now + Limits.fetchSessionRescanNanoseconds
        for key in session.keys {
            if isOutdated { resolve(key, in: session, authorizer) }
            session.markDirty(key)
        }
    }

    private func update(
        _ session: FetchSession,
        from request: FetchRequest,
        _ authorizer: Authorizer
    ) {
        session.lastUsed = authorizer.context.now
        for topic in request.topics {
            let name = topic.name.compacted
            for partition in topic.partitions {
                let key = FetchSession.Key(
                    topic: name,
                    topicID: topic.topicID,
                    index: partition.index
                )
                let isNew = !session.contains(key)
                session.put(partition, as: key)
                guard isNew else { continue }
                partitions.add(key.weight, for: session.holder)
                resolve(key, in: session, authorizer)
            }
        }
        let forgotten = request.forgottenTopics.flatMap { topic in
            topic.partitions.map {
                FetchSession.Key(topic: topic.name, topicID: topic.topicID, index: $0)
            }
        }
        if !forgotten.isEmpty { remove(forgotten.once, from: session) }
    }

    /// Looks up a partition's group, and watches it.
    private func resolve(
        _ key: FetchSession.Key,
        in session: FetchSession,
        _ authorizer: Authorizer
    ) {
        let topic =
            session.usesTopicIDs
            ? authorizer.topic(withID: key.topicID) : authorizer.topic(named: key.topic)
        let (old, new) = (session.group(of: key), topic?.groupID(of: key.index))
        guard old != new else { return }
        session.setGroup(new, of: key)
        if let old { unwatch(old, session) }
        if let new { watchers[new, default: []].append(Watcher(session: session, key: key)) }
    }

    private func close(_ session: FetchSession) {
        sessionsByID[session.id] = nil
        slots.add(-1, for: session.holder)
        remove(session.keys, from: session)
    }

    private func remove(_ keys: [FetchSession.Key], from session: FetchSession) {
        for key in keys where session.contains(key) {
            partitions.add(-key.weight, for: session.holder)
            if let group = session.group(of: key) { unwatch(group, session) }
        }
        session.remove(keys)
    }

    private func unwatch(_ group: GroupID, _ session: FetchSession) {
        watchers[group]?.removeAll { $0.session === session }
        if watchers[group]?.isEmpty == true { watchers[group] = nil }
    }
}
