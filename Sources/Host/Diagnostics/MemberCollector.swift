internal import MartletBytes
internal import MartletCompression
internal import MartletEnvironment
internal import MartletGroups
internal import MartletKeyspaceModel
internal import MartletModel
internal import MartletSessions
internal import MartletStreams

/// Runs the collections that this node's clients have asked for.
final class MemberCollector {
    typealias Reply = @Sendable (CollectReportsResponse?) -> Void

    private let context: FrontContext
    private let router: Router<DiagnosticsFront>
    private let builder: ReportBuilder
    private let workers: any Workers
    private var running: [UInt64: (collection: ReportCollection, reply: Reply)] = [:]

    init(
        _ context: FrontContext,
        _ router: Router<DiagnosticsFront>,
        _ builder: ReportBuilder,
        workers: any Workers
    ) {
        self.context = context
        self.router = router
        self.builder = builder
        self.workers = workers
    }

    func begin(_ query: ReportQuery, reply: @escaping Reply) {
        guard running.count < query.share(of: Limits.collectionsMax) else { return reply(nil) }
        let own = context.shard.node
        var id = context.random.next()
        while running[id] != nil { id &+= 1 }
        var collection = ReportCollection(
            query,
            source: own,
            at: context.clock.now,
            timeMilliseconds: context.wallClock.milliseconds
        )
        for member in context.host.members {
            let isReachable = member.id == own || context.host.isConnected(to: member.id)
            collection.add(member.id, name: member.name, isConnected: isReachable)
            if isReachable, member.id != own { context.send(.request(query), id, to: member.id) }
        }
        running[id] = (collection, reply)
        builder.build(query, isCompressed: false) { [unowned self, id] result in
            update(id) { $0.finish(own, with: result) }
        }
    }

    func receive(_ note: DiagnosticsNote, from node: NodeID) {
        let id = note.collection
        switch note.body {
        case .request: return
        case .acknowledgement(let time):
            let now = context.clock.now
            update(id) { $0.acknowledge(from: node, timeMilliseconds: time, at: now) }
        case .failure(let failure): update(id) { $0.finish(node, with: .failure(failure)) }
        case .report(let compressed):
            guard running[id]?.collection.beginUnpacking(from: node) == true else { return }
            let ticket = router.offload(to: workers) {
                try? CompressionCodec.zstd.decompressed(compressed, limit: Limits.reportBytesMax)
            } completion: { (front: DiagnosticsFront, json: ByteSlice?) in
                front.collector.update(id) {
                    $0.finish(node, with: json.map { .success($0) } ?? .failure(.unreadable))
                }
            }
            if ticket == nil { update(id) { $0.finish(node, with: .failure(.busy)) } }
        }
    }

    func tick(at now: Instant) {
        for id in running.keys.sorted() { update(id) { $0.expire(at: now) } }
    }

    /// Changes a collection that is still running, and replies if that completes it.
    private func update(_ id: UInt64, _ change: (inout ReportCollection) -> Void) {
        guard var entry = running.removeValue(forKey: id) else { return }
        change(&entry.collection)
        if let response = entry.collection.response { return entry.reply(response) }
        running[id] = entry
    }
}
