internal import Bytes
internal import HTTP2Wire

/// The Tenants service, which rejects every call until the controller has tenancy records.
final class TenantsHandler: CallHandler {
    private let calls: ActiveCalls

    init(_ calls: ActiveCalls, _ responses: ResponseWriter) { self.calls = calls }

    func receive(_ call: Call, _ message: ByteSlice) {
        calls.fail(call, GRPCStatus(.unimplemented, "martlet: tenants are not available"))
    }
}
