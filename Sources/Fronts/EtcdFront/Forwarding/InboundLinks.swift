internal import MartletController
internal import MartletEtcdWire
internal import MartletFormats
internal import MartletGroups
internal import MartletModel
internal import MartletNodeRuntime

/// The holder's end of a link, which stands in for the session half of the calls that arrive on it.
typealias InboundLink = ServiceLink<ServedCalls>

/// What the holder keeps for a link.
struct ServedCalls {
    fileprivate struct OpenCall {
        let id: SlotID

        /// Whether a unary call has its request, or a stream its last one.
        var isRequestComplete = false
        var isMoving = false
    }

    fileprivate let charge: LinkCharge

    /// The calls that have not ended, by the origin's number for them.
    fileprivate var openCalls: [UInt64: OpenCall] = [:]
    fileprivate var statesReasons = true
}

extension ServiceLink<ServedCalls> {
    var origin: NodeID { key.peer }
    var unread: UnreadBytes { state.charge.unread }

    func send(_ content: ForwardedResponse.Content, of number: UInt64) {
        guard phase != .closed else { return }
        let response = ForwardedResponse(
            call: number,
            content: content,
            statesReason: state.statesReasons
        )
        send(response.encoded)
        state.charge.settle(self)
    }

    func announceMove(of number: UInt64) {
        guard state.openCalls[number]?.isMoving == false else { return }
        state.openCalls[number]?.isMoving = true
        send(.moving, of: number)
    }

    /// The call has ended on this node.
    func forget(_ number: UInt64) { state.openCalls[number] = nil }
}

/// Serves the calls that other nodes forward to this shard's keyspaces.
///
/// A call that cannot be served here is declined and never forwarded again, so there are no loops.
final class InboundLinks {
    private let dispatcher: CallDispatcher
    private let calls: ActiveCalls
    private let context: ShardContext
    private let table: LinkTable<ServedCalls>

    init(_ dispatcher: CallDispatcher, _ sender: NoteSender) {
        self.dispatcher = dispatcher
        calls = dispatcher.calls
        context = sender.context
        table = sender.makeLinks()
        table.onClose = { [unowned self] link, _ in
            link.state.charge.settle(link)
            for call in activeCalls(on: link) { calls.cancel(call.id) }
        }
    }

    var count: Int { table.count }

    /// The links with calls or unacknowledged responses, which a graceful shutdown waits for.
    var busyCount: Int { table.all.count { !$0.state.openCalls.isEmpty || $0.bufferedBytes > 0 } }

    /// Handles an origin's signal.
    func receive(_ signal: LinkSignal, on key: LinkKey) {
        table.receive(signal, on: key) {
            let (group, budget) = (GroupID(key.channel), context.budgets.responses)
            guard context.holderState(of: group) != .draining else { return nil }
            return ServedCalls(
                charge: LinkCharge(budget: budget, holder: context.holder(of: group))
            )
        } deliver: { messages, link in
            link.state.charge.settle(link)
            context.requestTurn()
            for bytes in messages { try receive(ForwardedRequest(decoding: bytes), on: link) }
        }
    }

    func tick() { table.tick { !$0.hasTimedOut(in: context) } }

    /// Tells the origins at once that this node takes no more calls.
    func beginShutdown() { for link in table.all { link.sendHeartbeat() } }

    func finishShutdown() {
        for link in table.all {
            for call in activeCalls(on: link) { calls.end(call, ErrorMapping.abandoned) }
        }
    }

    private func receive(_ request: ForwardedRequest, on link: InboundLink) throws(DecodeError) {
        let number = request.call
        let known = link.state.openCalls[number]
        if case .open(let head) = request.content {
            guard known == nil else { throw .malformed("call \(number) is already open") }
            return open(head, as: number, on: link)
        }
        guard let known, let call = calls[known.id] else { return }
        switch request.content {
        case .open: return
        case .message(let message):
            guard !known.isRequestComplete else { return }
            link.state.openCalls[number]?.isRequestComplete = !call.method.streamsRequests
            dispatcher.receive(call, message)
        case .halfClose:
            guard !known.isRequestComplete, call.method.streamsRequests else { return }
            link.state.openCalls[number]?.isRequestComplete = true
            dispatcher.halfClose(call.id)
        case .credit(let count):
            if calls.credit(call, byteCount: count) { dispatcher.resume(call.id) }
        case .handOver:
            dispatcher.handOver(call)
            // If the call was in the middle of a step, its move is announced again.
            link.state.openCalls[number]?.isMoving = false
        case .cancel: calls.cancel(call.id)
        case .pause(let isPaused):
            calls.setPaused(call, isPaused)
            if calls.isWritable(call) { dispatcher.resume(call.id) }
        }
    }

    private func open(_ open: ForwardedRequest.Open, as number: UInt64, on link: InboundLink) {
        let group = link.group
        link.state.statesReasons = open.readsReasons
        guard context.holderState(of: group) != .draining else {
            return link.send(.declined, of: number)
        }
        guard let method = EtcdMethod(forwardedPath: open.path) else {
            let status = GRPCStatus.unknownMethod(open.path, services: EtcdMethod.services)
            return link.send(.output(.end(status)), of: number)
        }
        if let status = context.gate.rejection(of: .init(method: method, group: group)) {
            return link.send(.output(.end(status)), of: number)
        }
        guard link.state.openCalls.count < Limits.callsPerLinkMax else {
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
        link.state.openCalls[number] = ServedCalls.OpenCall(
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
        link.state.openCalls.keys.sorted().compactMap {
            link.state.openCalls[$0].flatMap { calls[$0.id] }
        }
    }
}

extension ShardContext {
    func holderState(of group: GroupID) -> HolderState {
        shard.requestLeader(of: group)
        guard !isShuttingDown, pipeline.isReady, KeyspaceLocator(self).hasUsableReplica(of: group),
            let replica = shard.readiness(of: group), replica.mayAnswer || replica == .halted
        else { return .draining }
        return hasLeader(group) ? .serving : .leaderless
    }
}
