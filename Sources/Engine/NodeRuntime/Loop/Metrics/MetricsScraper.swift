internal import MartletEnvironment
internal import MartletGroups
internal import MartletModel

/// On the home shard, runs the node's scrapes one at a time, and answers other nodes' requests for offsets.
///
///     sample the shards → ask peers for end offsets → render on a worker
///
/// Requests that arrive during a scrape share the next one, so scrapers never occupy more than one worker.
final class MetricsScraper {
    /// A request for the page; `reply` is called on a worker.
    struct Request: Sendable {
        let audience: MetricsAudience
        let reply: @Sendable (String) -> Void
    }

    private enum State {
        case idle

        /// The shards or a worker have the scrape.
        case working
        case awaitingOffsets(Scrape)
    }

    private let shard: Shard
    private let node: NodeRuntime
    private let peers: PeerRPC
    private let workers: any Workers
    private var state = State.idle
    private var waiting: [Request] = []
    private var serving: [Request] = []
    private var poll = EndOffsetPoll()

    /// The worker that renders has it meanwhile.
    private var history = ScrapeHistory()

    init(_ shard: Shard, of node: NodeRuntime, peers: PeerRPC, workers: any Workers) {
        self.shard = shard
        self.node = node
        self.peers = peers
        self.workers = workers
        peers.handle(EndOffsetMessage.self, receive)
    }

    func add(_ request: Request) {
        waiting.append(request)
        startIfIdle()
    }

    func tick() {
        poll.tick()
        renderIfReady()
    }

    private func receive(_ note: EndOffsetMessage, from peer: NodeID) {
        switch note {
        case .request(let scrape, let groups): answer(scrape, groups, to: peer)
        case .answer(let scrape, let examined, let entries):
            poll.receive(entries, examined: examined, scrape: scrape)
            renderIfReady()
        }
    }

    private func startIfIdle() {
        guard case .idle = state, !waiting.isEmpty else { return }
        (state, serving, waiting) = (.working, waiting, [])
        let (number, settings, mailbox) = (
            peers.pending.makeID(), node.settings.metrics, node.mailbox(of: .home)
        )
        SampleCollector.collect(from: node, includingMetrics: true) { sample in
            let scrape = Scrape(sample, settings: settings)
            let requests = scrape.requests(scrape: number)
            mailbox.post(.task { $0.scraper?.send(requests, for: scrape) })
        }
    }

    private func send(_ requests: EndOffsetRequests, for scrape: Scrape) {
        for (peer, bytes) in requests.notes { peers.send(note: bytes, to: peer) }
        poll.begin(requests)
        state = .awaitingOffsets(scrape)
        renderIfReady()
    }

    private func renderIfReady() {
        guard case .awaitingOffsets(let scrape) = state, poll.isFinished else { return }
        let (requests, answers, previous) = (serving, poll.take(), history)
        (state, serving, history) = (.working, [], ScrapeHistory())
        let mailbox = node.mailbox(of: .home)
        _ = workers.submit(.continuation) {
            var history = previous
            let audiences = requests.map(\.audience)
            let pages = scrape.render(for: audiences, answers: answers, history: &history)
            mailbox.post(.task { [history] in $0.scraper?.finish(with: history) })
            for (request, page) in zip(requests, pages) { request.reply(page) }
        }
    }

    private func finish(with history: ScrapeHistory) {
        (state, self.history) = (.idle, history)
        startIfIdle()
    }

    private func answer(_ scrape: UInt64, _ groups: [GroupID], to peer: NodeID) {
        var parts = [[GroupID]](repeating: [], count: node.shardCount)
        for group in groups { parts[shard.owner(of: group).number].append(group) }
        for (mailbox, part) in zip(node.mailboxes, parts) where !part.isEmpty {
            mailbox.post(
                .task {
                    let answer = EndOffsetMessage(answering: scrape, for: part, on: $0.shard)
                    $0.peers.send(answer, to: peer)
                }
            )
        }
    }
}
