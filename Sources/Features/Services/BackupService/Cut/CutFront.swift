internal import MartletEnvironment
public import MartletGroups
public import MartletModel
public import MartletNodeRuntime

/// One shard's side of the cuts that backups take: it holds its leaders, and then serves their states.
///
/// A hold ends by itself, and a cut is freed once its backup has been silent for a while.
public final class CutFront: ProtocolFront {
    private typealias Response = CutRequest.Response
    private typealias Reply = (Response) -> Void

    /// The backup renews its cut several times as often.
    private static let lifetimeNanoseconds: UInt64 = 60_000_000_000
    private static let holdMillisecondsMax: UInt16 = 2_000

    /// Beyond this, the oldest cut is freed, and its backup takes another.
    private static let cutsMax = 8

    private static let unknown = Response.failed("its leader has restarted since the cut")
    private static let unreadable = Response.failed("its leader cannot read one of its values")

    private struct Reader {
        /// Nil while a worker has it.
        var export: GroupExport?
        var nextBlock: UInt64 = 0
        var lastResponse = Response.pending
    }

    private final class Cut {
        let token: UInt64
        let marks: LogCut<GroupAtCut>
        var report: CutReport
        var isReleased = false
        var holdEnd: Instant?
        var expiry = Instant.zero
        var readers: [GroupID: Reader] = [:]

        init(_ token: UInt64, marks: LogCut<GroupAtCut>, nonce: UInt64) {
            (self.token, self.marks, report) = (token, marks, CutReport(nonce: nonce))
        }
    }

    private let context: FrontContext
    private let router: Router<CutFront>
    private var cuts: [Cut] = []

    /// The replies that wait for another shard or a worker.
    private var replies = ReplyTable<Reply>()

    public init(_ context: FrontContext) {
        self.context = context
        router = Router(context.routes)
        router.attach(self)
        guard router.shard == .home else { return }
        context.peers.serve(CutRequest.self) { [unowned self] in serve($0, reply: $1) }
    }

    public var connectionCount: Int { 0 }
    public func deliver(_ effects: ShardEffects) {}
    public func flush() {}

    public func advance(to now: Instant) {
        for cut in cuts {
            if cut.holdEnd.map({ $0 <= now }) == true {
                cut.holdEnd = nil
                cut.marks.resume()
            }
            if cut.expiry <= now { remove(cut) }
        }
    }

    public func beginShutdown() {}

    public func close() {
        cuts = []
        replies.removeAll()
    }

    /// Passes a request to the shard of its group, or to all.
    private func serve(_ request: CutRequest, reply: @escaping Reply) {
        switch request.step {
        case .describe(let group, _), .read(let group, _, _):
            call(request, on: context.shard.owner(of: group), reply: reply)
        case .renew, .hold, .release, .discard, .close:
            let results = ResultCollector<Response>(count: router.shardCount) {
                reply(Self.merged($0))
            }
            for shard in router.shards {
                call(request, on: shard) { results.set($0, at: shard.number) }
            }
        }
    }

    /// Joins encoded `CutReport`s, whose witnesses follow an 8-byte nonce.
    private static func merged(_ responses: [Response]) -> Response {
        var (nonce, witnesses) = (UInt64(0), [ByteSlice]())
        for response in responses {
            guard case .done(let body) = response else { return response }
            var reader = ByteReader(body)
            guard let own = try? reader.integer(UInt64.self) else { continue }
            nonce &+= own
            witnesses.append(body[8..<body.count])
        }
        var writer = ByteWriter()
        writer.integer(nonce)
        for part in witnesses { writer.slice(part) }
        return .done(writer.slice)
    }

    private func call(_ request: CutRequest, on shard: ShardID, reply: @escaping Reply) {
        let number = replies.add(reply)
        router.send(to: shard) { front in
            front.execute(request) { response in
                front.router.send(to: .home) { $0.replies.take(number)?(response) }
            }
            front.context.host.requestTurn()
        }
    }

    private func execute(_ request: CutRequest, reply: @escaping Reply) {
        let known = cuts.first { $0.token == request.token }
        known?.expiry = context.clock.now + Self.lifetimeNanoseconds
        switch (request.step, known) {
        case (.hold(let milliseconds), _):
            let cut = known ?? hold(request.token, for: milliseconds)
            return reply(Response(CutReport(nonce: cut.report.nonce)))
        case (.release, let cut?):
            if !cut.isReleased { cut.report.witnesses = cut.marks.end() }
            (cut.isReleased, cut.holdEnd) = (true, nil)
            return reply(Response(cut.report))
        case (.describe(let group, let role), let cut?):
            return describe(group, as: role, in: cut, reply: reply)
        case (.read(let group, let block, let committed), let cut?):
            return read(block, of: group, committed: committed, in: cut, reply: reply)
        case (.release, nil), (.describe, nil), (.read, nil): return reply(Self.unknown)
        case (.discard(let groups), let cut?):
            for group in groups {
                cut.marks.discard(group)
                cut.readers[group] = nil
            }
        case (.close, let cut?): remove(cut)
        case (.renew, _), (.discard, nil), (.close, nil): break
        }
        reply(.done(.empty))
    }

    private func hold(_ token: UInt64, for milliseconds: UInt16) -> Cut {
        if cuts.count == Self.cutsMax { remove(cuts[0]) }
        let (wallClock, now) = (context.wallClock, context.clock.now)
        let marks = LogCut(context.shard.engine) { [unowned shard = context.shard] in
            GroupAtCut($0.id, on: shard, wallTime: wallClock.milliseconds)
        }
        let cut = Cut(token, marks: marks, nonce: context.random.next())
        cut.holdEnd = now + UInt64(min(milliseconds, Self.holdMillisecondsMax)) * 1_000_000
        cut.expiry = now + Self.lifetimeNanoseconds
        cuts.append(cut)
        return cut
    }

    private func remove(_ cut: Cut) {
        cut.marks.discardAll()
        cuts.removeAll { $0 === cut }
    }

    /// Replies itself if there is no state.
    private func state(of group: GroupID, in cut: Cut, reply: Reply) -> GroupAtCut? {
        switch cut.marks.state(of: group) {
        case .reached(let state): return state
        case .pending: reply(.pending)
        case .lost: reply(.failed("its leader changed during the cut"))
        }
        return nil
    }

    private func describe(
        _ group: GroupID,
        as role: KeyspaceAtCut.Role,
        in cut: Cut,
        reply: @escaping Reply
    ) {
        switch state(of: group, in: cut, reply: reply) {
        case .partition(let partition): reply(Response(partition))
        case .keyspace(let keyspace, let isImporting):
            offload(reply) {
                KeyspaceAtCut(keyspace, isImporting: isImporting, as: role).map { Response($0) }
            }
        case .coordinator(let state): offload(reply) { Response(CoordinatorAtCut(state)) }
        case .other: reply(.failed("it has no data for a backup"))
        case nil: break
        }
    }

    /// `respond` returns nil if a value is unreadable.
    private func offload(_ reply: @escaping Reply, _ respond: @escaping @Sendable () -> Response?) {
        let number = replies.add(reply)
        let ticket = router.offload(to: context.readers, respond) {
            (front: CutFront, response: Response?) in
            front.replies.take(number)?(response ?? Self.unreadable)
        }
        if ticket == nil { replies.take(number)?(.pending) }
    }

    private func read(
        _ block: UInt64,
        of group: GroupID,
        committed: [ByteSlice]?,
        in cut: Cut,
        reply: @escaping Reply
    ) {
        guard let state = state(of: group, in: cut, reply: reply) else { return }
        let reader = cut.readers[group] ?? Reader(export: .unopened(state, committed: committed))
        guard block == reader.nextBlock, let export = reader.export else {
            return reply(block &+ 1 == reader.nextBlock ? reader.lastResponse : .pending)
        }
        let (number, token) = (replies.add(reply), cut.token)
        let ticket = router.offload(to: context.readers, as: block == 0 ? .fresh : .continuation) {
            () -> (GroupExport, ByteSlice?) in
            var export = export
            let bytes = export.next()
            return (export, bytes)
        } completion: { (front: CutFront, result: (export: GroupExport, bytes: ByteSlice?)) in
            let response = result.bytes.map(Response.done) ?? Self.unreadable
            let cut = front.cuts.first { $0.token == token }
            if cut?.readers[group] != nil {
                cut?.readers[group] = Reader(
                    export: result.export,
                    nextBlock: block + 1,
                    lastResponse: response
                )
            }
            front.replies.take(number)?(response)
        }
        guard ticket != nil else { return replies.take(number)?(.pending) ?? () }
        cut.readers[group] = Reader(
            export: nil,
            nextBlock: block,
            lastResponse: reader.lastResponse
        )
    }
}
