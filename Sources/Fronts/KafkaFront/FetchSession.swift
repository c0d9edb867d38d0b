internal import Bytes
internal import KafkaWire
internal import Model

/// A partition as a consumer names it: by its topic's name or, in newer versions, ID.
struct FetchedName: Hashable {
    let topic: ByteSlice
    let id: KafkaUUID
    let index: Int32
}

/// What a consumer reads, remembered so that it need not say it again, and is told only what is new
/// (KIP-227).
///
/// A fetch looks at the partitions that are `due`: that have gone on since they were last looked at, or
/// hold more than the consumer has read. So one of thousands of partitions costs what has changed.
final class FetchSession {
    let id: Int32
    let namesTopicsByID: Bool

    /// Who had logged in when it was opened; for others it is not there.
    let user: String?

    /// What the next request is to have.
    private(set) var nextEpoch: Int32 = 1
    var usedAt: Instant

    /// Its fetch that waits for records.
    var waiting: CallKey?

    /// The metadata by which its groups were found.
    var metadataVersion: UInt64 = 0

    /// When all partitions are due again: another node may lead one, of which nothing is heard.
    var nextLook = Instant.zero

    private(set) var partitions: [FetchedName: SessionPartition] = [:]

    /// In the order in which they came.
    private(set) var names: [FetchedName] = []

    /// In the order in which they are looked at; whoever was served goes behind the others.
    private(set) var due: [FetchedName] = []

    init(_ id: Int32, of user: String?, namesTopicsByID: Bool, now: Instant) {
        self.id = id
        self.user = user
        self.namesTopicsByID = namesTopicsByID
        usedAt = now
    }

    func advance() { nextEpoch = nextEpoch == .max ? 1 : nextEpoch + 1 }

    func put(_ wanted: FetchRequest.Partition, _ group: GroupID?, as name: FetchedName) {
        if partitions[name] == nil { names.append(name) }
        partitions[name, default: SessionPartition(wanted)].wanted = wanted
        partitions[name]?.group = group
        wake(name)
    }

    func remove(_ forgotten: Set<FetchedName>) {
        for name in forgotten { partitions[name] = nil }
        names.removeAll { forgotten.contains($0) }
        due.removeAll { forgotten.contains($0) }
    }

    func wake(_ name: FetchedName) {
        guard partitions[name]?.isDue == false else { return }
        partitions[name]?.isDue = true
        due.append(name)
    }

    func wakeAll() { for name in names { wake(name) } }

    /// There is nothing to say of them until they go on.
    func rest(_ resting: Set<FetchedName>) {
        guard !resting.isEmpty else { return }
        for name in resting { partitions[name]?.isDue = false }
        due.removeAll { resting.contains($0) }
    }

    /// The consumer is told this.
    func tell(_ topics: [FetchResponse.Topic]) {
        var served: Set<FetchedName> = []
        for topic in topics {
            for partition in topic.partitions {
                let name = FetchedName(topic: topic.name, id: topic.topicID, index: partition.index)
                partitions[name]?.told = SessionPartition.Told(partition)
                if partition.records?.isEmpty == false { served.insert(name) }
            }
        }
        guard !served.isEmpty else { return }
        due = due.filter { !served.contains($0) } + due.filter { served.contains($0) }
    }
}

/// A partition of a session.
struct SessionPartition {
    var wanted: FetchRequest.Partition
    var group: GroupID?
    var isDue = false
    var told: Told?

    /// What the consumer last heard of it.
    struct Told: Equatable {
        let errorCode: KafkaErrorCode
        let highWatermark: Int64
        let logStartOffset: Int64

        init(_ answer: FetchResponse.Partition) {
            errorCode = answer.errorCode
            highWatermark = answer.highWatermark
            logStartOffset = answer.logStartOffset
        }
    }

    init(_ wanted: FetchRequest.Partition) { self.wanted = wanted }

    /// Errors are told until they are over.
    func isNews(_ answer: FetchResponse.Partition) -> Bool {
        answer.errorCode != .none || answer.records?.isEmpty == false
            || answer.preferredReadReplica >= 0 || told != Told(answer)
    }
}

/// The sessions of a node's consumers.
struct FetchSessions {
    struct Watcher {
        let session: FetchSession
        let name: FetchedName
    }

    private var sessions: [Int32: FetchSession] = [:]
    private var watchers: [GroupID: [Watcher]] = [:]

    /// Of all sessions.
    private(set) var partitionCount = 0

    var count: Int { sessions.count }

    subscript(id: Int32, of user: String?) -> FetchSession? {
        sessions[id].flatMap { $0.user == user ? $0 : nil }
    }

    func watchers(of group: GroupID) -> [Watcher] { watchers[group] ?? [] }

    /// A session for a consumer of so many partitions; nil if there is no room for one, which does no
    /// harm: the consumer then says everything each time.
    mutating func open(
        _ id: Int32,
        of user: String?,
        namesTopicsByID: Bool,
        partitions: Int,
        now: Instant
    ) -> FetchSession? {
        if sessions.count >= Limits.fetchSessionsMax { closeUnused(at: now) }
        guard id > 0, sessions[id] == nil, partitions > 0,
            sessions.count < Limits.fetchSessionsMax,
            partitionCount + partitions <= Limits.fetchSessionPartitionsMax
        else { return nil }
        let session = FetchSession(id, of: user, namesTopicsByID: namesTopicsByID, now: now)
        sessions[id] = session
        return session
    }

    /// The one that was used longest ago, if that is long enough.
    private mutating func closeUnused(at now: Instant) {
        let oldest = sessions.values.min { ($0.usedAt, $0.id) < ($1.usedAt, $1.id) }
        guard let oldest, oldest.usedAt + Limits.fetchSessionNanoseconds <= now else { return }
        close(oldest.id)
    }

    mutating func close(_ id: Int32) {
        guard let session = sessions.removeValue(forKey: id) else { return }
        remove(Set(session.names), from: session)
    }

    mutating func put(
        _ wanted: FetchRequest.Partition,
        _ group: GroupID?,
        as name: FetchedName,
        in session: FetchSession
    ) {
        let former = session.partitions[name]
        if former == nil { partitionCount += 1 }
        session.put(wanted, group, as: name)
        guard former?.group != group else { return }
        if let former = former?.group { unwatch(former, session) }
        if let group { watchers[group, default: []].append(Watcher(session: session, name: name)) }
    }

    mutating func remove(_ names: Set<FetchedName>, from session: FetchSession) {
        for name in names {
            guard let partition = session.partitions[name] else { continue }
            partitionCount -= 1
            if let group = partition.group { unwatch(group, session) }
        }
        session.remove(names)
    }

    private mutating func unwatch(_ group: GroupID, _ session: FetchSession) {
        watchers[group]?.removeAll { $0.session === session }
        if watchers[group]?.isEmpty ?? false { watchers[group] = nil }
    }
}
