internal import MartletBytes
internal import MartletController
internal import MartletEtcdWire
internal import MartletGroups
internal import MartletModel
internal import MartletSessions
internal import MartletTraceWire

/// The holder's end of a link, which stands in for the session half of the calls that arrive on it.
final class InboundLink {
    fileprivate struct OpenCall {
        let id: SlotID

        /// Whether a unary call has its request, or a stream its last one.
        var isRequestComplete = false
        var isMoving = false
    }

    fileprivate let transport: ForwardingLink

    /// The calls that have not ended, by the origin's number for them.
    fileprivate var openCalls: [UInt64: OpenCall] = [:]

    fileprivate init(_ transport: ForwardingLink) { self.transport = transport }

    var origin: NodeID { transport.peer }
    var unread: UnreadBytes { transport.unread }

    func send(_ content: ForwardedResponse.Content, of number: UInt64) {
        transport.send(ForwardedResponse(call: number, content: content).encoded)
    }

    func announceMove(of number: UInt64) {
        guard openCalls[number]?.isMoving == false else { return }
        openCalls[number]?.isMoving = true
        send(.moving, of: number)
    }

    /// The call has ended on this node.
    func forget(_ number: UInt64) { openCalls[number] = nil }
}

/// Serves the calls that other nodes forward to this shard's keyspaces.
///
/// A call that cannot be served here is declined and never forwarded again, so there are no loops.
final class InboundLinks {
    private struct Key: Hashable {
        var origin: NodeID
        var group: GroupID
        var id: UInt64
    }

    private let dispatcher: CallDispatcher
    private let calls: ActiveCalls
    private let context: ShardContext
    private let sender: NoteSender
    private let locator: KeyspaceLocator
    private var byKey: [Key: InboundLink] = [:]

    /// All links in order of creation; closed ones stay until the next tick.
    private var ordered: [InboundLink] = []

    init(_ dispatcher: CallDispatcher, _ sender: NoteSender) {
        self.dispatcher = dispatcher
        self.sender = sender
        calls = dispatcher.calls
        context = sender.context
        locator = KeyspaceLocator(context)
    }

    var count: Int { byKey.count }

    /// The links with calls or unacknowledged responses, which a graceful shutdown waits for.
    var busyCount: Int {
        ordered.count { !$0.openCalls.isEmpty || $0.transport.bufferedBytes > 0 }
    }

    /// Handles an origin's note about a link.
    func receive(_ note: ForwardingMessage, from node: NodeID) {
        let key = Key(origin: node, group: note.group, id: note.id)
        let link = byKey[key]
        switch note.body {
        case .connect:
            let token = (link ?? accept(note, as: key))?.transport.token
            sender.reply(token.map { .accept(token: $0) } ?? .refuse, to: note, of: node)
        case .request(let token, let segment):
            // A late segment of a closed link has an old token, so it cannot execute a write again.
            guard let link, link.transport.token == token else {
                return sender.reply(.reset(token: token), to: note, of: node)
            }
            receive(segment, on: link)
        case .close(let token): if let link, link.transport.token == token { close(link) }
        case .accept, .refuse, .response, .reset, .query, .report, .released: return
        }
    }

    func tick() {
        guard !ordered.isEmpty else { return }
        for link in ordered {
            if link.transport.hasTimedOut { close(link) } else { link.transport.flush() }
        }
        ordered.removeAll { $0.transport.isClosed }
    }

    /// Tells the origins at once that this node takes no more calls.
    func beginShutdown() { for link in ordered { link.transport.sendHeartbeat() } }

    func finishShutdown() {
        for link in ordered {
            for call in activeCalls(on: link) { calls.end(call, ErrorMapping.stopped) }
        }
    }

    private func state(of group: GroupID) -> HolderState {
        context.shard.requestLeader(of: group)
        guard !context.isShuttingDown, context.pipeline.isReady,
            locator.hasUsableReplica(of: group), let replica = context.shard.readiness(of: group),
            replica.mayAnswer || replica == .halted
        else {
            return .draining
        }
        return context.hasLeader(group) ? .serving : .leaderless
    }

    private func accept(_ note: ForwardingMessage, as key: Key) -> InboundLink? {
        let group = note.group
        guard state(of: group) != .draining, byKey.count < Limits.inboundLinksMax else {
            return nil
        }
        let token = sender.makeID()
        let transport = ForwardingLink(
            to: key.origin,
            for: note,
            token: token,
            sender: sender,
            budget: context.budgets.responses
        ) { [unowned self] in .response(token: token, state(of: group), $0) }
        let link = InboundLink(transport)
        byKey[key] = link
        ordered.append(link)
        return link
    }

    private func receive(_ segment: ReliableStream.Segment, on link: InboundLink) {
        do throws(DecodeError) {
            for message in try link.transport.receive(segment) {
                try receive(try ForwardedRequest(decoding: message), on: link)
            }
        } catch {
            close(link)
        }
    }

    private func receive(_ request: ForwardedRequest, on link: InboundLink) throws(DecodeError) {
        let number = request.call
        let known = link.openCalls[number]
        if case .open(let head) = request.content {
            guard known == nil else { throw .malformed("call \(number) is already open") }
            return open(head, as: number, on: link)
        }
        guard let known, let call = calls[known.id] else { return }
        switch request.content {
        case .open: return
        case .message(let message):
            guard !known.isRequestComplete else { return }
            link.openCalls[number]?.isRequestComplete = !call.method.streamsRequests
            dispatcher.receive(call, message)
        case .halfClose:
            guard !known.isRequestComplete, call.method.streamsRequests else { return }
            link.openCalls[number]?.isRequestComplete = true
            dispatcher.halfClose(call.id)
        case .credit(let count):
            if calls.credit(call, byteCount: count) { dispatcher.resume(call.id) }
        case .handOver:
            dispatcher.handOver(call)
            // If the call was in the middle of a step, its move is announced again.
            link.openCalls[number]?.isMoving = false
        case .cancel: calls.cancel(call.id)
        case .pause(let isPaused):
            calls.setPaused(call, isPaused)
            if calls.isWritable(call) { dispatcher.resume(call.id) }
        }
    }

    private func open(_ open: ForwardedRequest.Open, as number: UInt64, on link: InboundLink) {
        let group = link.transport.group
        guard state(of: group) != .draining else { return link.send(.declined, of: number) }
        guard let method = EtcdMethod(forwardedPath: open.path) else {
            let status = GRPCStatus.unknownMethod(open.path, services: EtcdMethod.services)
            return link.send(.output(.end(status)), of: number)
        }
        if let status = context.gate.rejection(of: .init(method: method, group: group)) {
            return link.send(.output(.end(status)), of: number)
        }
        guard link.openCalls.count < Limits.callsPerLinkMax else {
            return link.send(
                .output(.end(method.failure(ErrorMapping.tooManyRequests))),
                of: number
            )
        }
        let head = CallHead(
            method: method,
            group: group,
            arrivedAt: context.moment,
            timeoutNanoseconds: open.timeoutNanoseconds,
            caller: open.caller,
            isProvisional: !context.gate.wasCurrent,
            span: open.trace.flatMap(beginSpan),
            isLarge: open.metadata.isLarge
        )
        guard
            let id = dispatcher.open(
                head,
                open.metadata,
                from: .peer(link, number),
                resuming: open.resumption
            ),
            let call = calls[id]
        else { return }
        link.openCalls[number] = InboundLink.OpenCall(
            id: id,
            isRequestComplete: open.resumption != nil && !method.streamsRequests
        )
        if call.isOfKeyspaceUser, let name = call.request.identity.user {
            link.send(.user(KeyspaceLogin(name, in: group).user.text), of: number)
        }
        if open.metadata.token != nil, !open.metadata.isTokenInUse, call.login > .ended,
            open.resumption?.login == nil
        {
            link.send(.tokenAccepted, of: number)
        }
    }

    /// Only the origin starts traces, so a call that it has not sampled is not sampled here either.
    private func beginSpan(_ trace: ForwardedTrace) -> ServerSpan? {
        let state = { ByteSlice(trace.state.text) }
        return context.tracer.begin(at: context.moment, parent: trace.parent, state: state).span
    }

    private func activeCalls(on link: InboundLink) -> [Call] {
        link.openCalls.keys.sorted().compactMap { link.openCalls[$0].flatMap { calls[$0.id] } }
    }

    private func close(_ link: InboundLink) {
        let transport = link.transport
        guard !transport.isClosed else { return }
        transport.close(sending: .reset(token: transport.token))
        byKey[Key(origin: transport.peer, group: transport.group, id: transport.id)] = nil
        for call in activeCalls(on: link) { calls.cancel(call.id) }
    }
}
