internal import MartletController
internal import MartletKafkaWire
internal import MartletModel

/// One member's conversation with this node: its partitions, and the epoch of its next request.
final class ShareSession {
    struct Key: Hashable {
        /// The group's stored ID.
        let group: ByteSlice
        let member: ByteSlice
    }

    let key: Key

    /// The connection that opened the session; requests may also come on others.
    fileprivate let connection: UInt64
    fileprivate let holder: BudgetHolder

    /// The slots that the session has taken in its table.
    fileprivate var slotCount = 0
    fileprivate var nextEpoch: Int32 = 1

    /// Sorted.
    private var partitions: [SharePartitionKey] = []

    /// The partition that was served last, after which the next fetch starts.
    var lastServed: SharePartitionKey?

    /// The partitions in which the member may hold records.
    var lockedPartitions: Set<GroupID> = []

    /// The session's latest fetch, which may be waiting for records.
    var latestFetch: UInt64?

    fileprivate init(_ key: Key, connection: UInt64, holder: BudgetHolder) {
        self.holder = holder
        self.key = Key(group: key.group.compacted, member: key.member.compacted)
        self.connection = connection
    }

    /// The slots that it needs: one more for every 64 partitions.
    fileprivate var weight: Int { weight(of: partitions.count) }

    private func weight(of partitionCount: Int) -> Int { 1 + partitionCount / 64 }

    /// The partitions in the order in which a fetch tries them, so that none starves.
    var fetchOrder: [SharePartitionKey] {
        guard let lastServed, let next = partitions.firstIndex(where: { $0 > lastServed }) else {
            return partitions
        }
        return Array(partitions[next...] + partitions[..<next])
    }

    fileprivate func update(from request: ShareRequest, slotsMax: Int = .max) throws(ShareError) {
        guard let forgotten = request.fetch?.forgotten,
            !request.partitions.isEmpty || !forgotten.isEmpty
        else { return }
        let updated = Set(partitions + request.partitions.map(\.key)).subtracting(forgotten)
        let limit = Limits.shareSessionPartitionsMax
        guard updated.count <= limit else {
            throw ShareError(
                .invalidRequest,
                "a share session can have at most \(limit) partitions"
            )
        }
        guard weight(of: updated.count) <= slotsMax else {
            throw ShareError(.shareSessionLimitReached)
        }
        partitions = updated.sorted()
    }
}

/// The share sessions of one shard; each ends with its final request or with its connection.
struct ShareSessionTable {
    private var slots: BudgetTally
    private var sessionsByKey: [ShareSession.Key: ShareSession] = [:]
    private var keysByConnection: [UInt64: [ShareSession.Key]] = [:]

    init(shardCount: Int) { slots = BudgetTally(limit: Limits.shareSessionsMax / shardCount) }

    var count: Int { sessionsByKey.count }

    /// Opens or continues the session of a request; a final request's session is removed.
    mutating func session(
        for request: ShareRequest,
        of caller: ShareCaller
    ) throws(ShareError) -> ShareSession {
        let key = ShareSession.Key(group: caller.group, member: caller.member)
        guard request.epoch != ShareRequest.initialEpoch else {
            return try open(
                key,
                for: request,
                on: caller.call.client.id,
                by: caller.call.scope.holder
            )
        }
        guard let session = sessionsByKey[key] else { throw ShareError(.shareSessionNotFound) }
        guard request.epoch != ShareRequest.finalEpoch else {
            remove(session)
            return session
        }
        guard request.epoch == session.nextEpoch else {
            throw ShareError(.invalidShareSessionEpoch)
        }
        session.nextEpoch = request.epoch == .max ? 1 : request.epoch + 1
        try session.update(
            from: request,
            slotsMax: session.slotCount + max(0, slots.available(to: session.holder))
        )
        charge(session, session.weight)
        return session
    }

    mutating func removeSessions(ofConnection connection: UInt64) -> [ShareSession] {
        let sessions = (keysByConnection[connection] ?? []).compactMap { sessionsByKey[$0] }
        for session in sessions { remove(session) }
        return sessions
    }

    private mutating func charge(_ session: ShareSession, _ slotCount: Int) {
        guard slotCount != session.slotCount else { return }
        slots.add(slotCount - session.slotCount, for: session.holder)
        session.slotCount = slotCount
    }

    /// A member that replaces its session keeps its records.
    private mutating func open(
        _ key: ShareSession.Key,
        for request: ShareRequest,
        on connection: UInt64,
        by holder: BudgetHolder
    ) throws(ShareError) -> ShareSession {
        guard request.fetch != nil else { throw ShareError(.invalidShareSessionEpoch) }
        guard !request.hasAcknowledgements else {
            throw ShareError(.invalidRequest, "the first request of a session cannot acknowledge")
        }
        let session = ShareSession(key, connection: connection, holder: holder)
        try session.update(from: request)
        let former = sessionsByKey[key]
        let ofConnection = keysByConnection[connection]?.count { $0 != key } ?? 0
        guard session.weight - (former?.slotCount ?? 0) <= max(0, slots.available(to: holder)),
            ofConnection < Limits.shareSessionsPerConnectionMax
        else { throw ShareError(.shareSessionLimitReached) }
        if let former {
            remove(former)
            session.lockedPartitions = former.lockedPartitions
            session.latestFetch = former.latestFetch
        }
        sessionsByKey[session.key] = session
        charge(session, session.weight)
        keysByConnection[connection, default: []].append(session.key)
        return session
    }

    private mutating func remove(_ session: ShareSession) {
        sessionsByKey[session.key] = nil
        charge(session, 0)
        keysByConnection[session.connection]?.removeAll { $0 == session.key }
        if keysByConnection[session.connection]?.isEmpty == true {
            keysByConnection[session.connection] = nil
        }
    }
}
