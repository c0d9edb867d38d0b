internal import MartletBytes
internal import MartletEnvironment
internal import MartletGroups
internal import MartletModel
internal import MartletSessions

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
        router.attach(self)
        context.peers.handle(DiagnosticsNote.self) { [self] note, node in
            if case .request(let query) = note.body {
                return answer(query, in: note.collection, to: node)
            }
            collector.deliver(.received(note.body), from: node, to: note.collection)
        }
    }

    var isHome: Bool { router.shard == .home }

    var connectionCount: Int { 0 }

    func advance(to now: Instant) {}

    func deliver(_ effects: ShardEffects) {}

    func flush() {}

    func beginShutdown() {}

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
    func send(_ body: DiagnosticsNote.Body, _ collection: UInt64, to node: NodeID) {
        peers.send(DiagnosticsNote(collection: collection, body), to: node)
    }
}
