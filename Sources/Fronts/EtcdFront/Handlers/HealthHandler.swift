internal import MartletBytes
internal import MartletEtcdWire
internal import MartletHTTP2Wire
internal import MartletKeyspaceModel

/// The gRPC health checking protocol.
///
/// Its only service is the whole server, with the empty name.
final class HealthHandler: CallHandler {
    private let calls: ActiveCalls

    init(_ calls: ActiveCalls) { self.calls = calls }

    func receive(_ call: Call, _ message: ByteSlice) {
        guard let request: HealthCheckRequest = calls.decode(call, message) else { return }
        let isKnown = request.service.isEmpty
        if call.method == .healthWatch {
            // The status changes only at shutdown.
            calls.sendHeaders(call)
            calls.send(call, HealthCheckResponse(status: isKnown ? .serving : .serviceUnknown))
        } else if isKnown {
            calls.reply(call, HealthCheckResponse(status: .serving))
        } else {
            calls.fail(call, GRPCStatus(.notFound, "unknown service"))
        }
    }

    func shutDown(_ call: Call) {
        guard call.method == .healthWatch else { return }
        calls.sendHeaders(call)
        calls.send(call, HealthCheckResponse(status: .notServing))
        calls.end(call, ErrorMapping.stopped)
    }
}
