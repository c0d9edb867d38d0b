internal import MartletCacheStore
internal import MartletController
internal import MartletFormats
internal import MartletGroups
internal import MartletModel
internal import MartletNodeRuntime
internal import MartletOperations

/// The subscribers among one shard's connections.
///
/// A message is only queued here, and its session continues later, because it may be the one that publishes.
final class Subscribers {
    typealias Topic = Audience.Topic

    private let node: CacheNode
    private let id: NodeID
    private let router: Router<CacheFront>
    private var byTopic: [Topic: [UInt64: Subscriber]] = [:]
    private var woken: Set<UInt64> = []

    init(on id: NodeID, node: CacheNode, router: Router<CacheFront>) {
        (self.id, self.node, self.router) = (id, node, router)
    }

    func deliver(_ message: ByteSlice, on channel: ByteSlice, to topics: [Topic]) {
        for topic in topics {
            guard let subscribers = byTopic[topic] else { continue }
            let names = topic.kind == .pattern ? [topic.name, channel] : [channel]
            let words = [ByteSlice(topic.kind.letter + "message")] + names + [message]
            let (push, now) = (RESPWriter.encode { $0.bulks(words) }, node.now())
            for subscriber in subscribers.values {
                subscriber.receive(push, on: channel, at: now)
                wake(subscriber.session)
            }
        }
    }

    /// Ends the connections, of one tenant or of all, that may have missed a message at that time.
    func disconnect(of tenant: TenantID?, subscribedBy time: Instant) {
        for (topic, subscribers) in byTopic where topic.tenant == tenant ?? topic.tenant {
            for subscriber in subscribers.values where subscriber.since <= time {
                subscriber.hasMissed = true
                wake(subscriber.session)
            }
        }
    }

    fileprivate func set(_ subscriber: Subscriber, to topic: Topic, isSubscribed: Bool) {
        byTopic[topic, default: [:]][subscriber.session] = isSubscribed ? subscriber : nil
        if byTopic[topic]?.isEmpty == true { byTopic[topic] = nil }
        node.audience.update(topic, on: id) { $0 + (isSubscribed ? 1 : -1) }
    }

    /// The frames are charged until the other nodes have them, which may be after the connection's end.
    fileprivate func announce(_ topics: [Topic], for holder: BudgetHolder) {
        guard !topics.isEmpty else { return }
        let byteCount = topics.reduce(0) { $0 + $1.announcedBytes }
        let lease = BudgetLease(byteCount, of: node.buffers, for: holder)
        router.send(to: .home) { $0.bus?.announce(topics, holding: lease) }
    }

    private func wake(_ session: UInt64) {
        guard woken.insert(session).inserted, woken.count == 1 else { return }
        router.poster { front in
            for number in exchange(&front.subscribers.woken, with: []).sorted() {
                front.sessions[number]?.resume()
            }
        }
    }
}

/// One connection's subscriptions, and the messages that it has yet to be sent.
final class Subscriber {
    typealias Topic = Audience.Topic

    /// The messages that may wait for a client, beyond which it is disconnected.
    private static let queuedBytesMax = 32 << 20

    /// The memory of one connection's subscriptions.
    private static let topicBytesMax = 32 << 20

    let session: UInt64

    /// Whether the connection must end, because it cannot get all of its messages.
    fileprivate(set) var hasMissed = false
    fileprivate private(set) var since = Instant.zero
    private unowned let front: CacheFront
    private let access: SessionAccess
    private var topics: Set<Topic> = []

    /// Indexed by the kind of topic.
    private(set) var counts = [0, 0, 0]
    private var topicBytes = 0

    /// Encoded arrays, of which `writtenCount` have been emptied.
    private var pushes: [ByteSlice] = []
    private var writtenCount = 0
    private var pushBytes = 0

    init(session: UInt64, access: SessionAccess, on front: CacheFront) {
        (self.session, self.access, self.front) = (session, access, front)
    }

    var isSubscribed: Bool { !topics.isEmpty }
    var heldBytes: Int { topicBytes + pushBytes }

    /// Whether the client may still read every channel that it has named.
    var isPermitted: Bool {
        topics.isEmpty
            || access.rejection == nil
                && topics.allSatisfy {
                    $0.kind == .pattern ? access.mayListKeys : access.mayRead(channel: $0.name)
                }
    }

    /// Executes one of the six commands that change subscriptions, and returns its confirmations.
    func execute(
        _ command: Command,
        _ request: Request,
        in version: RESPVersion
    ) throws(CommandError) -> [ByteSlice] {
        let kind: Topic.Kind =
            [.psubscribe, .punsubscribe].contains(command)
            ? .pattern : [.ssubscribe, .sunsubscribe].contains(command) ? .shard : .channel
        let adds = [.subscribe, .psubscribe, .ssubscribe].contains(command)
        var named = request.arguments.dropFirst().map {
            Topic(kind, $0.compacted, of: access.identity.tenant)
        }
        if adds { try checkRoom(for: named) }
        if topics.isEmpty { since = front.node.now().instant }
        if named.isEmpty { named = topics.filter { $0.kind == kind }.sorted() }
        let changed = named.filter { topics.contains($0) != adds }
        defer { front.subscribers.announce(changed, for: access.holder) }
        return (named.isEmpty ? [nil] : named.map(Optional.some)).map { topic in
            if let topic { set(topic, isSubscribed: adds) }
            return RESPWriter.encode(version) { reply in
                reply.array(3)
                reply.bulk(command.encodedName)
                reply.bulk(topic?.name)
                reply.integer(kind == .shard ? counts[2] : counts[0] + counts[1])
            }
        }
    }

    func unsubscribeAll() {
        let former = topics.sorted()
        for topic in former { set(topic, isSubscribed: false) }
        front.subscribers.announce(former, for: access.holder)
        (pushes, writtenCount, pushBytes) = ([], 0, 0)
    }

    func queue(_ push: ByteSlice) {
        pushes.append(push)
        pushBytes += push.count + MemoryLayout<ByteSlice>.stride
    }

    /// Writes the first queued messages, and returns whether there were any.
    func write(into output: inout RESPWriter) -> Bool {
        guard !pushes.isEmpty else { return false }
        while writtenCount < pushes.count, output.count < Limits.outputBytes {
            let push = exchange(&pushes[writtenCount], with: .empty)
            output.push(push)
            pushBytes -= push.count + MemoryLayout<ByteSlice>.stride
            writtenCount += 1
        }
        if 2 * writtenCount >= pushes.count {
            (pushes, writtenCount) = (Array(pushes[writtenCount...]), 0)
        }
        return true
    }

    fileprivate func receive(_ push: ByteSlice, on channel: ByteSlice, at now: Moment) {
        if !access.refresh(at: now) || access.rejection != nil || pushBytes > Self.queuedBytesMax {
            hasMissed = true
        }
        if !hasMissed, access.mayRead(channel: channel) { queue(push) }
    }

    private func checkRoom(for named: [Topic]) throws(CommandError) {
        var total = topicBytes
        for topic in named where !topics.contains(topic) {
            if topic.kind == .pattern { _ = try ScanOptions.pattern(topic.name) }
            guard topic.name.count <= CacheKey.bytesMax else { throw .channelTooLarge }
            total += topic.heldBytes
        }
        guard total <= Self.topicBytesMax else {
            throw CommandError(
                "ERR the subscriptions of a connection can take at most \(Self.topicBytesMax) bytes"
            )
        }
        // Half is left for requests and messages, because no node can shed another's subscriptions.
        let (buffers, holder) = (front.node.buffers, access.holder)
        let smallest = front.context.shard.metadata?.smallestMemoryBytes ?? .max
        let room = holder.available(
            limit: min(buffers.limit / 2, smallest / 8),
            used: buffers.used,
            held: buffers.held(by: holder)
        )
        guard total <= front.buffers.smallBytes || total - topicBytes <= max(0, room) else {
            front.node.noteShortageOfBuffers()
            throw CommandError("OOM the node has no memory for more subscriptions: try again later")
        }
    }

    private func set(_ topic: Topic, isSubscribed: Bool) {
        guard isSubscribed ? topics.insert(topic).inserted : topics.remove(topic) != nil else {
            return
        }
        counts[Int(topic.kind.rawValue)] += isSubscribed ? 1 : -1
        topicBytes += isSubscribed ? topic.heldBytes : -topic.heldBytes
        front.subscribers.set(self, to: topic, isSubscribed: isSubscribed)
    }
}

extension Audience.Topic {
    /// Its count's frame, in the queues of the links.
    fileprivate var announcedBytes: Int { 128 + name.count }

    /// A pattern is compiled to 2 KiB for every 64 bytes.
    var heldBytes: Int {
        384 + name.count + (kind == .pattern ? 2_048 * (name.count / 64 + 1) : 0)
    }
}

extension Audience.Topic.Kind {
    fileprivate var letter: String { self == .pattern ? "p" : self == .shard ? "s" : "" }
}

extension CommandError {
    static let channelTooLarge = CommandError(
        "ERR a channel's name has at most \(CacheKey.bytesMax) bytes"
    )
}

extension RESPWriter {
    /// Writes an encoded array as a push.
    mutating func push(_ array: ByteSlice) {
        encoded(version == .three ? ">" : "*")
        encoded(array[1..<array.count])
    }
}
