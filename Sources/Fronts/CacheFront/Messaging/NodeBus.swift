internal import MartletCacheStore
internal import MartletController
internal import MartletEnvironment
internal import MartletGroups
internal import MartletModel
internal import MartletNodeRuntime
internal import MartletOperations

/// Carries subscription counts, published messages and questions between the nodes, on the home shard.
///
/// Each pair of nodes has one ordered stream, which the lower ID opens. It begins with each side's counts,
/// and with the tenants whose messages that side could not pass on. Their subscribers are then disconnected,
/// as they would have been from a single server.
final class NodeBus {
    typealias Topic = Audience.Topic
    typealias Answer = ([ByteSlice]) -> Void

    /// How long a link may stall, and how long commands wait for one to a node that is reachable.
    private static let patienceNanoseconds: UInt64 = 3_000_000_000

    private typealias Link = ServiceLink<State>

    private struct State {
        /// The peer's counts, until they are complete.
        var staged: [Topic: Int]? = [:]
        var questions: [UInt64: Answer] = [:]

        /// What the peer may lack, each with the `sentBytes` after it; only a published message has a tenant.
        var unacknowledged: [(end: Int, tenant: TenantID?, lease: BudgetLease)] = []
    }

    private final class Peer {
        let id: NodeID
        var link: Link?
        var hasBeenLinked = false

        /// Since when the node has been reachable, and its counts unknown.
        var awaitedSince: Instant?

        /// When a message of each tenant was last not passed on.
        var missed: [TenantID: Instant] = [:]

        init(_ id: NodeID) { self.id = id }
    }

    private let context: FrontContext
    private let node: CacheNode
    private let router: Router<CacheFront>
    private let links: LinkTable<State>

    /// The other nodes that have a bus, in order.
    private var peers: [Peer] = []
    private var followedVersion: UInt64?
    private var lastQuestion: UInt64 = 0
    private var shardAnswers: [UInt64: Answer] = [:]
    private var isUsed = false

    /// The memory of the topics that have subscribers on other nodes.
    private var charges: [TenantID: BudgetLease] = [:]

    /// When this node last reached a majority.
    private var connectedAt = Instant.zero

    private var audience: Audience { node.audience }
    private var now: Instant { node.now().instant }

    init(_ context: FrontContext, node: CacheNode, router: Router<CacheFront>) {
        (self.context, self.node, self.router) = (context, node, router)
        links = LinkTable(.firstSegment, over: context.peers) {
            CacheNote.bus(link: $1.id, $0.segment).encoded
        }
        links.isExclusive = true
        links.onEstablish = { [unowned self] in greet(on: $0) }
        links.onClose = { [unowned self] link, _ in forget(link) }
    }

    func tick() {
        followMetadata()
        guard isUsed else { return }
        let (now, monitor) = (now, context.shard.controlPlane.monitor)
        links.tick {
            context.host.isConnected(to: $0.key.peer)
                && !$0.hasStalled(for: Self.patienceNanoseconds)
        }
        for peer in peers {
            let (isConnected, isHeard) = (
                context.host.isConnected(to: peer.id), !monitor.isSilent(peer.id)
            )
            if peer.link == nil, isConnected, isHeard, context.shard.node < peer.id {
                links.open(to: peer.id, State())
            }
            let isSynced = peer.link != nil && peer.link?.state.staged == nil
            let isAwaited = !isSynced && isHeard && (isConnected || !peer.hasBeenLinked)
            peer.awaitedSince = isAwaited ? peer.awaitedSince ?? now : nil
        }
        let hasMajority = monitor.reachesMajority
        if hasMajority { connectedAt = now }
        audience.isCurrent =
            hasMajority
            && peers.allSatisfy {
                $0.awaitedSince.map { now >= $0 + Self.patienceNanoseconds } ?? true
            }
        guard now >= connectedAt + Limits.commandNanoseconds else { return }
        connectedAt = now
        disconnectSubscribers(of: nil, since: now)
    }

    func close() {
        for link in links.all { link.state = State() }
        (peers, shardAnswers) = ([], [:])
    }

    /// Tells the other nodes this node's counts of some topics.
    func announce(_ topics: [Topic], holding lease: BudgetLease) {
        let frames = topics.map(countFrame)
        for link in peers.compactMap(\.link) {
            for frame in frames { link.send(frame) }
            link.state.unacknowledged.append((link.sentBytes, nil, lease))
        }
    }

    /// Passes a `publish` frame to the shards and nodes with subscribers; `lease` ends when all nodes have it.
    func publish(_ frame: BusFrame, holding lease: BudgetLease) {
        let matches = deliver(frame)
        var encoded: ByteSlice?
        for peer in peers {
            guard let link = peer.link else {
                peer.missed[frame.tenant] = now
                continue
            }
            guard link.state.staged != nil || matches.contains(where: { $0[peer.id] != nil }) else {
                continue
            }
            encoded = encoded ?? frame.encoded
            link.send(encoded ?? .empty)
            link.state.unacknowledged.append((link.sentBytes, frame.tenant, lease))
        }
    }

    /// Gathers the answers of every shard of every node that is reachable.
    func ask(_ question: BusFrame, completion: @escaping Answer) {
        let linked = peers.compactMap(\.link)
        let collector = ResultCollector<[ByteSlice]>(count: linked.count + 1) {
            completion(Array($0.joined()))
        }
        var question = question
        lastQuestion += 1
        question.number = lastQuestion
        for (index, link) in linked.enumerated() {
            link.state.questions[question.number] = { collector.set($0, at: index + 1) }
            link.send(question.encoded)
        }
        askShards(question) { collector.set($0, at: 0) }
    }

    func receive(_ segment: ReliableStream.Segment?, on id: UInt64, from sender: NodeID) {
        followMetadata()
        guard peers.contains(where: { $0.id == sender }) else { return }
        let key = LinkKey(peer: sender, id: id, isOrigin: context.shard.node < sender)
        links.receive(LinkSignal(segment), on: key) {
            State()
        } deliver: { messages, link in
            for bytes in messages { receive(try BusFrame(decoding: bytes), on: link, from: sender) }
            let count = link.state.unacknowledged.prefix { $0.end <= link.releasedBytes }.count
            link.state.unacknowledged.removeFirst(count)
        }
    }

    private func receive(_ frame: BusFrame, on link: Link, from peer: NodeID) {
        switch frame.verb {
        case .count:
            guard let topic = frame.topic else { return }
            let count = Int(UInt32(clamping: frame.number >> 2))
            if link.state.staged == nil { setCount(count, of: topic, on: peer) }
            link.state.staged?[topic] = count
        case .synced:
            for (topic, count) in link.state.staged.take() ?? [:] {
                setCount(count, of: topic, on: peer)
            }
        case .missed:
            let now = now.number
            disconnectSubscribers(of: frame.tenant, since: Instant(now - min(now, frame.number)))
        case .publish: _ = deliver(frame)
        case .answer: link.state.questions.removeValue(forKey: frame.number)?(frame.words)
        case .barrier, .clients, .release, .replicas, .endpoint:
            askShards(frame) {
                link.send(BusFrame(verb: .answer, number: frame.number, words: $0).encoded)
            }
        }
    }

    private func setCount(_ count: Int, of topic: Topic, on id: NodeID) {
        var isRemote: Bool { audience.counts(of: topic).keys.contains { $0 != context.shard.node } }
        let wasRemote = isRemote
        audience.update(topic, on: id) { _ in count }
        guard isRemote != wasRemote else { return }
        let held = charges.removeValue(forKey: topic.tenant)?.amount ?? 0
        let total = held + (wasRemote ? -topic.heldBytes : topic.heldBytes)
        guard total > 0 else { return }
        let holder = context.shard.metadata?.tenancy.holder(of: topic.tenant) ?? .soleTenant
        charges[topic.tenant] = BudgetLease(total, of: node.buffers, for: holder)
    }

    /// Hands a message to this node's subscribers, and returns the counts of the topics that match it.
    private func deliver(_ frame: BusFrame) -> [Audience.Counts] {
        guard let channel = frame.topic, let message = frame.words.last else { return [] }
        let matches = audience.matches(of: channel)
        let topics = matches.filter { $0.counts[context.shard.node] != nil }.map(\.topic)
        for shard in topics.isEmpty ? [] : router.shards {
            router.send(to: shard) { $0.subscribers.deliver(message, on: channel.name, to: topics) }
        }
        return matches.map(\.counts)
    }

    private func disconnectSubscribers(of tenant: TenantID?, since time: Instant) {
        for shard in router.shards {
            router.send(to: shard) { $0.subscribers.disconnect(of: tenant, subscribedBy: time) }
        }
    }

    private func askShards(_ question: BusFrame, completion: @escaping Answer) {
        let collector = ResultCollector<[ByteSlice]>(count: router.shardCount) {
            completion(Array($0.joined()))
        }
        for shard in router.shards {
            lastQuestion += 1
            let number = lastQuestion
            shardAnswers[number] = { collector.set($0, at: shard.number) }
            router.send(to: shard) { front in
                let words = front.answer(question)
                front.router.send(to: .home) {
                    $0.bus?.shardAnswers.removeValue(forKey: number)?(words)
                }
            }
        }
    }

    private func followMetadata() {
        let shard = context.shard
        guard followedVersion != shard.metadataVersion, let image = shard.metadata else { return }
        followedVersion = shard.metadataVersion
        isUsed = image.cache.epoch > 0
        let ids = shard.peers.sorted().filter { id in
            image.node(id).map { $0.level >= .safeDefaults } == true
        }
        for link in links.all where !ids.contains(link.key.peer) { links.close(link) }
        peers = ids.map { id in peers.first { $0.id == id } ?? Peer(id) }
        for peer in peers { peer.missed = peer.missed.filter { image.tenancy[$0.key] != nil } }
    }

    private func greet(on link: Link) {
        guard let peer = peers.first(where: { $0.id == link.key.peer }) else { return }
        let now = now.number
        (peer.link, peer.hasBeenLinked) = (link, true)
        for topic in audience.topics(on: context.shard.node) { link.send(countFrame(topic)) }
        for (tenant, time) in peer.missed.sorted(by: { $0.key < $1.key }) {
            link.send(BusFrame(verb: .missed, tenant: tenant, number: now - time.number).encoded)
        }
        link.send(BusFrame(verb: .synced).encoded)
    }

    private func forget(_ link: Link) {
        guard let peer = peers.first(where: { $0.link === link }) else { return }
        peer.link = nil
        for case (_, let tenant?, _) in exchange(&link.state.unacknowledged, with: []) {
            peer.missed[tenant] = now
        }
        for topic in audience.topics(on: peer.id) { setCount(0, of: topic, on: peer.id) }
        for answer in exchange(&link.state.questions, with: [:]).valuesByKey { answer([]) }
    }

    private func countFrame(_ topic: Topic) -> ByteSlice {
        BusFrame(.count, topic, count: audience.counts(of: topic)[context.shard.node] ?? 0).encoded
    }
}

extension CacheFront {
    /// Calls `completion` on this shard, never before returning, with the answers of all reachable nodes.
    func ask(_ question: BusFrame, completion: @escaping NodeBus.Answer) {
        let (number, origin) = (store { completion($0.separateReplies) }, router.shard)
        router.poster { front in
            front.router.send(to: .home) { home in
                home.bus?.ask(question) { [router = home.router] words in
                    router.send(to: origin) { $0.complete(number, BatchResult(joining: words)) }
                }
            }
        }
    }

    fileprivate func answer(_ question: BusFrame) -> [ByteSlice] {
        switch question.verb {
        case .clients: return ClientCommands.answer(question, on: self)
        case .replicas: return ReplicaWait.answer(question, on: context.shard)
        case .endpoint: return bus == nil ? [] : ClusterView.answer(question, on: self)
        case .release:
            guard bus != nil, let id = question.words.first.flatMap({ UInt64($0.text) }) else {
                return []
            }
            node.audience.blocked.leave(id, hasSucceeded: false)
            return []
        case .count, .missed, .synced, .publish, .answer, .barrier: return []
        }
    }
}
