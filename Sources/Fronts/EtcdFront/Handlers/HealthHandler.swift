internal import MartletEtcdWire
internal import MartletModel

/// The gRPC health checking protocol.
///
/// Its only service is the whole server, with the empty name. It is serving while it would answer a read.
final class HealthHandler: CallHandler {
    private let calls: ActiveCalls

    /// What each watch of the server was last told.
    private var watches = SlotMap<Bool>()

    init(_ calls: ActiveCalls) { self.calls = calls }

    func receive(_ call: Call, _ message: ByteSlice) {
        guard let request: HealthCheckRequest = calls.decode(call, message) else { return }
        let isKnown = request.service.isEmpty
        if call.method == .healthWatch {
            calls.sendHeaders(call)
            guard isKnown else {
                return calls.send(call, HealthCheckResponse(status: .serviceUnknown))
            }
            report(to: call)
        } else if isKnown {
            calls.reply(call, HealthCheckResponse(status: isServing(call) ? .serving : .notServing))
        } else {
            calls.fail(call, GRPCStatus(.notFound, "unknown service"))
        }
    }

    /// Tells the watches of a change.
    func tick() {
        for id in watches.ids {
            if let call = calls[id], watches[id] != isServing(call) { report(to: call) }
        }
    }

    func release(_ call: Call) { watches.remove(call.id) }

    func shutDown(_ call: Call) {
        guard call.method == .healthWatch else { return }
        calls.sendHeaders(call)
        calls.send(call, HealthCheckResponse(status: .notServing))
        calls.end(call, ErrorMapping.stopped)
    }

    private func isServing(_ call: Call) -> Bool {
        calls.context.gate.admits(.init(method: .range, group: call.group))
    }

    private func report(to call: Call) {
        let isServing = isServing(call)
        watches.remove(call.id)
        watches.insert(isServing, for: call.id)
        calls.send(call, HealthCheckResponse(status: isServing ? .serving : .notServing))
    }
}
