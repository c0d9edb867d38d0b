internal import MartletCompression
internal import MartletEnvironment
internal import MartletGroups
internal import MartletModel
internal import MartletNodeRuntime
internal import MartletStreams

/// Runs the collections that this node's clients have asked for.
struct MemberCollector {
    enum Event {
        case received(DiagnosticsMessage.Body)
        case finished(Result<ByteSlice, ReportFailure>)
    }

    let context: FrontContext
    let router: Router<DiagnosticsFront>
    let builder: ReportBuilder
    let workers: any Workers

    /// Asks this node for `query`, and the other members for `peerQuery`.
    func begin(
        _ query: ReportQuery,
        peerQuery: ReportQuery,
        reply: @escaping @Sendable (CollectReportsResponse?) -> Void
    ) {
        let own = context.shard.node
        var collection = ReportCollection(
            query,
            source: own,
            at: context.clock.now,
            timeMilliseconds: context.wallClock.milliseconds
        )
        var asked: [NodeID] = []
        for member in context.host.members {
            let isReachable = member.id == own || context.host.isConnected(to: member.id)
            collection.add(member.id, name: member.name, isConnected: isReachable)
            if isReachable, member.id != own { asked.append(member.id) }
        }
        let limit = query.share(of: DiagnosticsLimits.collectionsMax)
        let id = context.peers.pending.begin(Event.self, limit: limit) { id, input in
            if let input {
                apply(input.event, from: input.node, to: &collection, id: id)
            } else {
                collection.expire(at: context.clock.now)
            }
            guard let response = collection.response else { return context.clock.now }
            reply(response)
            return nil
        }
        guard let id else { return reply(nil) }
        for node in asked { context.send(.request(peerQuery), id, to: node) }
        builder.build(query, isCompressed: false) { deliver(.finished($0), from: own, to: id) }
    }

    func deliver(_ event: Event, from node: NodeID, to id: UInt64) {
        context.peers.pending.deliver(event, from: node, to: id)
    }

    private func apply(
        _ event: Event,
        from node: NodeID,
        to collection: inout ReportCollection,
        id: UInt64
    ) {
        switch event {
        case .finished(let result): collection.finish(node, with: result)
        case .received(.request): return
        case .received(.acknowledgement(let time)):
            collection.acknowledge(from: node, timeMilliseconds: time, at: context.clock.now)
        case .received(.failure(let failure)): collection.finish(node, with: .failure(failure))
        case .received(.report(let compressed)):
            guard collection.beginUnpacking(from: node) else { return }
            let ticket = router.offload(to: workers) {
                try? CompressionCodec.zstd.decompressed(
                    compressed,
                    limit: DiagnosticsLimits.reportBytesMax
                )
            } completion: { (front: DiagnosticsFront, json: ByteSlice?) in
                let event = Event.finished(json.map { .success($0) } ?? .failure(.unreadable))
                front.collector.deliver(event, from: node, to: id)
            }
            if ticket == nil { collection.finish(node, with: .failure(.busy)) }
        }
    }
}
