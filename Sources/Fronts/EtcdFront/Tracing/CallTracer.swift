internal import MartletController
internal import MartletEtcdWire
internal import MartletFormats
internal import MartletGroups
internal import MartletModel
internal import MartletNodeRuntime

/// Records the stages of the sampled calls that execute on one shard.
///
/// Every method does nothing for a call that is not sampled.
final class CallTracer {
    /// A child span that lasts until the call gets its next result.
    private struct Wait {
        let name: String
        let kind: TraceSpan.Kind
        let id: SpanID
        let start: Instant
        let attributes: [SpanAttribute]
    }

    private struct Sampled {
        let span: ServerSpan
        var isAdmitted: Bool
        var wait: Wait?
    }

    private let context: ShardContext
    private let tracer: RequestTracer
    private var calls = SlotMap<Sampled>()

    init(_ context: ShardContext) {
        self.context = context
        tracer = context.tracer
    }

    func isSampled(_ call: Call) -> Bool { calls.contains(call.id) }

    func begin(_ call: Call, _ span: ServerSpan) {
        // A stream's first request comes whenever its client likes, so it has no admission span.
        calls.insert(Sampled(span: span, isAdmitted: call.method.streamsRequests), for: call.id)
    }

    /// The request has passed authentication, authorization and the quotas.
    func didAdmit(_ call: Call) {
        guard !calls.isEmpty, let sampled = calls[call.id], !sampled.isAdmitted else { return }
        calls[call.id]?.isAdmitted = true
        tracer.record("admission", of: sampled.span, from: sampled.span.start)
    }

    /// A command was just proposed for the call, with its own waiter unless another is given.
    func didPropose(_ call: Call, to group: GroupID, for waiter: Waiter? = nil) {
        guard !calls.isEmpty, let span = calls[call.id]?.span, span.admitsOperation() else {
            return
        }
        tracer.recordStages(of: waiter ?? call.waiter, in: group, for: span)
    }

    func didRequestRead(_ call: Call, of group: GroupID) {
        guard !calls.isEmpty, calls[call.id]?.span.admitsOperation() == true else { return }
        beginWait(of: call, "read index", .internal, tracer.raftAttributes(of: group))
    }

    /// The call's proposal or read has completed.
    func didComplete(_ call: Call, _ result: CompletionResult) {
        guard !calls.isEmpty else { return }
        if case .refused = result { return endWait(of: call, isError: true) }
        endWait(of: call, isError: false)
    }

    /// Returns the context in which the node that executes the call continues its trace.
    func willForward(_ call: Call) -> ForwardedTrace? {
        guard let span = calls[call.id]?.span else { return nil }
        didAdmit(call)
        let id = beginWait(of: call, "forward", .client, [])
        let parent = TraceParent(trace: span.trace, span: id, isSampled: true)
        return ForwardedTrace(parent: parent, state: span.state)
    }

    func end(_ call: Call, _ code: GRPCStatusCode) {
        guard !calls.isEmpty else { return }
        endWait(of: call, isError: code.isServerError)
        guard let span = calls.remove(call.id)?.span, case .serving = call.role else { return }
        var caller = call.caller
        caller.identity = call.request.identity
        endServed(span, call.method, by: caller, in: call.group, code)
    }

    /// Ends the span of a call from another node, which has no session half here to do so.
    func endServed(
        _ span: ServerSpan,
        _ method: EtcdMethod,
        by caller: Caller,
        in group: GroupID,
        _ code: GRPCStatusCode
    ) {
        tracer.end(RequestTrace(span), slowNanoseconds: nil) {
            let stored = context.shard.metadata?.keyspace(of: group)?.name
            let keyspace = stored.map { String(TenantName.localName(of: $0)) }
            return RequestSummary(
                method,
                by: caller.identity,
                from: caller.host,
                keyspace: keyspace,
                code
            )
        }
    }

    @discardableResult
    private func beginWait(
        of call: Call,
        _ name: String,
        _ kind: TraceSpan.Kind,
        _ attributes: [SpanAttribute]
    ) -> SpanID {
        let id = tracer.makeSpanID()
        let wait = Wait(name: name, kind: kind, id: id, start: tracer.now, attributes: attributes)
        calls[call.id]?.wait = wait
        return id
    }

    private func endWait(of call: Call, isError: Bool) {
        guard let sampled = calls[call.id], let wait = sampled.wait else { return }
        calls[call.id]?.wait = nil
        tracer.record(
            wait.name,
            of: sampled.span,
            from: wait.start,
            kind: wait.kind,
            id: wait.id,
            attributes: wait.attributes,
            isError: isError
        )
    }
}
