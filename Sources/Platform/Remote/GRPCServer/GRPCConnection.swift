internal import MartletEtcdWire
public import NIOCore
internal import NIOHTTP2

/// Serves gRPC calls on one accepted connection, each in its own task.
///
/// It is for services off the data path; the etcd port has its own HTTP/2 implementation.
public struct GRPCConnection: Sendable {
    /// Serves a call, and throws a ``GRPCStatus`` to fail it; it is cancelled if the stream closes.
    public typealias Handler = @Sendable (GRPCRequest, GRPCResponse) async throws -> Void

    private typealias Stream = NIOAsyncChannel<HTTP2Frame.FramePayload, HTTP2Frame.FramePayload>

    private static let closeTimeout = Duration.seconds(30)

    public let channel: any Channel
    private let streams: NIOHTTP2Handler.AsyncStreamMultiplexer<Stream>
    private let messageBytesMax: Int

    /// Adds HTTP/2 after any TLS handler; it must be called on the channel's event loop.
    public init(on channel: any Channel, callsMax: Int, messageBytesMax: Int) throws {
        var configuration = NIOHTTP2Handler.Configuration()
        configuration.connection.initialSettings =
            nioDefaultSettings.filter { $0.parameter != .maxConcurrentStreams }
            + [HTTP2Setting(parameter: .maxConcurrentStreams, value: callsMax)]
        let pipeline = channel.pipeline.syncOperations
        streams = try pipeline.configureAsyncHTTP2Pipeline(
            mode: .server,
            configuration: configuration
        ) { stream in
            stream.eventLoop.makeCompletedFuture {
                try Stream(wrappingChannelSynchronously: stream)
            }
        }
        try pipeline.addHandler(CloseOnConnectionError())
        self.channel = channel
        self.messageBytesMax = messageBytesMax
    }

    /// Serves calls until the connection closes; `afterCall` gets the path of each that was answered.
    public func serve(
        _ handler: @escaping Handler,
        afterCall: @escaping @Sendable (String) -> Void = { _ in }
    ) async {
        await withDiscardingTaskGroup { calls in
            var inbound = streams.inbound.makeAsyncIterator()
            while let stream = try? await inbound.next() {
                calls.addTask { await serve(stream, handler, afterCall) }
            }
        }
    }

    private func serve(
        _ stream: Stream,
        _ handler: @escaping Handler,
        _ afterCall: @escaping @Sendable (String) -> Void
    ) async {
        let (closed, close) = AsyncStream.makeStream(of: Never.self)
        stream.channel.closeFuture.whenComplete { _ in close.finish() }
        await withTaskGroup(of: Void.self) { tasks in
            tasks.addTask {
                if let path = try? await answer(stream, handler) { afterCall(path) }
            }
            for await _ in closed {}
            tasks.cancelAll()
        }
    }

    private func answer(_ stream: Stream, _ handler: Handler) async throws -> String? {
        try await stream.executeThenClose { inbound, outbound in
            guard let request = try await GRPCRequest(inbound, messageBytesMax: messageBytesMax)
            else { return nil }
            let response = GRPCResponse(outbound)
            var status = GRPCStatus(.ok, "")
            do {
                try await handler(request, response)
            } catch {
                status = error as? GRPCStatus ?? GRPCStatus(.internalError, "the call failed")
            }
            try await response.finish(status)
            // Closing an open stream resets it, and gRPC's C core then reports CANCELLED instead of the
            // status. The client closes it when it has the trailers, which cancels this wait.
            try? await Task.sleep(for: Self.closeTimeout)
            return request.path
        }
    }
}

/// Closes the connection after an error, unless the error concerns only one stream.
private final class CloseOnConnectionError: ChannelInboundHandler {
    typealias InboundIn = HTTP2Frame

    func errorCaught(context: ChannelHandlerContext, error: any Error) {
        if !(error is NIOHTTP2Errors.StreamError) { context.close(promise: nil) }
    }
}
