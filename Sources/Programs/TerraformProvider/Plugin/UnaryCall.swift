import MartletEtcdWire
import MartletModel
import MartletRemote

/// One gRPC call with a single request and response.
enum UnaryCall {
    /// Turns a request message into a response message.
    typealias Handler = @Sendable (ByteSlice) async throws -> ByteSlice

    /// Returns the handler of a method's path, or nil if the method is not implemented.
    typealias Responder = @Sendable (String) -> Handler?

    static func serve(
        _ request: GRPCRequest,
        _ response: GRPCResponse,
        _ respond: Responder
    ) async throws {
        // This does not wait for the body, because go-plugin's optional streams never end theirs.
        guard let handler = respond(request.path) else {
            throw GRPCStatus(.unimplemented, "unknown method")
        }
        guard let message = try await request.nextMessage(), try await request.nextMessage() == nil
        else { throw GRPCStatus(.invalidArgument, "expected one message") }
        guard let reply = try? await handler(message) else {
            throw GRPCStatus(.invalidArgument, "the request is invalid")
        }
        try await response.send(reply)
    }
}
