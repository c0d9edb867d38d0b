internal import MartletController
internal import MartletEtcdWire
internal import MartletFormats
internal import MartletNodeRuntime

/// Ends the server spans of one connection's calls, and reports the slow ones.
struct ConnectionTracer {
    private struct Details {
        var trace = RequestTrace.none
        var keyspace: String?
        var identity = Identity.anonymous
    }

    private let tracer: RequestTracer

    /// An anonymous call of the default keyspace without a trace has no entry.
    private var details = SlotMap<Details>()

    init(_ tracer: RequestTracer) { self.tracer = tracer }

    mutating func begin(_ call: SlotID, _ trace: RequestTrace, keyspace: String?) {
        guard trace.id != nil || keyspace != nil else { return }
        details.insert(Details(trace: trace, keyspace: keyspace), for: call)
    }

    /// Notes the caller of a call that has not ended.
    mutating func identify(_ call: SlotID, as identity: Identity) {
        guard !identity.isAnonymous || identity.tenant != .default else { return }
        if details.contains(call) {
            details[call]?.identity = identity
        } else {
            details.insert(Details(identity: identity), for: call)
        }
    }

    /// The call's span, if it is sampled.
    func span(of call: SlotID) -> ServerSpan? { details[call]?.trace.span }

    mutating func end(
        _ call: SlotID,
        _ method: EtcdMethod,
        _ code: GRPCStatusCode,
        after nanoseconds: UInt64,
        host: String
    ) {
        let known = details.remove(call)
        let isSlow = nanoseconds >= tracer.slowNanoseconds && !method.waitsByDesign
        guard isSlow || known?.trace.span != nil else { return }
        let details = known ?? Details()
        tracer.end(details.trace, slowNanoseconds: isSlow ? nanoseconds : nil) {
            RequestSummary(
                method,
                by: details.identity,
                from: host,
                keyspace: details.keyspace,
                code
            )
        }
    }
}

extension EtcdMethod {
    /// Whether the duration depends on other clients, or on how long this one keeps its stream.
    fileprivate var waitsByDesign: Bool { waitsIndefinitely || streamsRequests || streamsResponses }
}
