internal import MartletEnvironment
internal import MartletFormats
internal import MartletGroups
internal import MartletModel
internal import MartletNodeRuntime

/// Collects the members' diagnostic reports, and answers other members' requests; it has no clients.
///
///     DiagnosticsService → MemberCollector ─ request ─→ ReportBuilder → each shard → a worker
///                                          ←─ acknowledgement, then the report ─┘
///
/// Only peer notes are used, so it works without a quorum. A note is sent once: if it is lost, the response
/// says that the member did not answer. All but `ShardInspection` runs on the home shard.
final class DiagnosticsFront: ProtocolFront {
    let context: FrontContext
    let router: Router<DiagnosticsFront>
    let builder: ReportBuilder
    let collector: MemberCollector
    private var sampler: TrafficSampler
    private let board: ConditionBoard
    private let workers: any Workers
    private var shedCount: UInt64 = 0

    /// Other members' collections for which a report is being built, so that duplicates are ignored.
    private var answering: [(node: NodeID, collection: UInt64)] = []

    init(_ context: FrontContext, _ sources: ReportSources) {
        self.context = context
        router = Router(context.routes)
        builder = ReportBuilder(context, router, sources)
        collector = MemberCollector(
            context: context,
            router: router,
            builder: builder,
            workers: sources.workers
        )
        sampler = TrafficSampler(context, sources)
        board = sources.board
        workers = sources.workers
        router.attach(self)
        context.peers.handle(DiagnosticsMessage.self) { [self] note, node in
            if case .request(let query) = note.body {
                return answer(query, in: note.collection, to: node)
            }
            collector.deliver(.received(note.body), from: node, to: note.collection)
        }
    }

    var isHome: Bool { router.shard == .home }

    var connectionCount: Int { 0 }

    func advance(to now: Instant) {
        sampler.advance(to: now)
        guard shedCount < context.quotas.shedCount else { return }
        shedCount = context.quotas.shedCount
        let fix = "find the busiest tenants with 'martlet top', and give them quotas or add nodes"
        let finding = "requests were shed in the last minute"
        board.raise(.shedding, Condition(.overload, .warning, finding, fix: fix), forMinutes: 1)
    }

    func deliver(_ effects: ShardEffects) {}

    func flush() {}

    func beginShutdown() {}

    func writeMetrics(into page: inout Exposition) {
        let counts = context.quotas.rejectedConnections.counts
        page.write(.connectionsRejected) { samples in
            for limit in RejectedConnections.Limit.allCases {
                samples.add(Exposition.labels([("limit", limit.rawValue)]), counts[limit] ?? 0)
            }
        }
    }

    /// Calls `step` on this shard until it returns true, and serves clients and peers between the calls.
    func runInSteps<State: Sendable>(
        _ start: State,
        step: @escaping @Sendable (inout State, FrontContext) -> Bool,
        completion: @escaping @Sendable (DiagnosticsFront, State) -> Void
    ) {
        var state = start
        while !step(&state, context) {
            // The detour through a worker lets the event loop poll its sockets.
            let ticket = router.offload(to: workers, as: .continuation, { [state] in state }) {
                $0.runInSteps($1, step: step, completion: completion)
            }
            if ticket != nil { return }
        }
        completion(self, state)
    }

    private func answer(_ query: ReportQuery, in collection: UInt64, to node: NodeID) {
        guard !answering.contains(where: { $0 == (node, collection) }) else { return }
        answering.append((node, collection))
        context.send(.acknowledgement(time: context.wallClock.milliseconds), collection, to: node)
        builder.build(query, isCompressed: true) { [unowned self] result in
            answering.removeAll { $0 == (node, collection) }
            switch result {
            case .success(let report): context.send(.report(report), collection, to: node)
            case .failure(let failure): context.send(.failure(failure), collection, to: node)
            }
        }
    }
}

extension FrontContext {
    func send(_ body: DiagnosticsMessage.Body, _ collection: UInt64, to node: NodeID) {
        peers.send(DiagnosticsMessage(collection: collection, body), to: node)
    }
}
