import MartletBytes
import MartletHTTP2Wire
import NIOCore
import NIOHPACK
import NIOHTTP2

/// One gRPC call with a single request and response, on one HTTP/2 stream.
enum UnaryCall {
    typealias Stream = NIOAsyncChannel<HTTP2Frame.FramePayload, HTTP2Frame.FramePayload>

    /// Turns a request message into a response message.
    typealias Handler = @Sendable (ByteSlice) async throws -> ByteSlice

    /// Returns the handler of a method's path, or nil if the method is not implemented.
    typealias Responder = @Sendable (String) -> Handler?

    /// A request contains one resource's configuration and state.
    private static let requestBytesMax = 16 << 20

    private static let head: HPACKHeaders = [":status": "200", "content-type": "application/grpc"]

    /// Answers the call, and returns its path.
    static func serve(_ stream: Stream, _ respond: Responder) async throws -> String? {
        try await stream.executeThenClose { inbound, outbound in
            var frames = inbound.makeAsyncIterator()
            guard case .headers(let request)? = try await frames.next(),
                let path = request.headers.first(name: ":path")
            else { return nil }
            // This does not wait for the body, because go-plugin's optional streams never end theirs.
            guard let handler = respond(path) else {
                try await outbound.write(end(.unimplemented, "unknown method", after: head))
                return path
            }
            var (body, isComplete) = (ByteBuffer(), request.endStream)
            while !isComplete, body.readableBytes <= requestBytesMax {
                guard let frame = try await frames.next() else { return path }
                guard case .data(let data) = frame, case .byteBuffer(let bytes) = data.data else {
                    continue
                }
                body.writeImmutableBuffer(bytes)
                isComplete = data.endStream
            }
            try await outbound.write(contentsOf: await response(to: body, by: handler))
            return path
        }
    }

    private static func response(
        to body: ByteBuffer,
        by handler: Handler
    ) async -> [HTTP2Frame.FramePayload] {
        var body = body
        guard body.readableBytes <= requestBytesMax else {
            return [end(.resourceExhausted, "the request is too large", after: head)]
        }
        guard body.readInteger(as: UInt8.self) == 0, let length = body.readInteger(as: UInt32.self),
            length == body.readableBytes
        else { return [end(.invalidArgument, "expected one uncompressed message", after: head)] }
        guard let message = try? await handler(ByteSlice(Array(body.readableBytesView))) else {
            return [end(.invalidArgument, "the request is invalid", after: head)]
        }
        var data = ByteBuffer()
        data.writeMultipleIntegers(UInt8(0), UInt32(message.count))
        data.writeBytes(message.array)
        return [
            .headers(.init(headers: head)), .data(.init(data: .byteBuffer(data))),
            end(.ok, nil, after: [:]),
        ]
    }

    /// The trailers, which also contain the head if the response has no message.
    private static func end(
        _ status: GRPCStatusCode,
        _ message: String?,
        after head: HPACKHeaders
    ) -> HTTP2Frame.FramePayload {
        var headers = head
        headers.add(name: "grpc-status", value: "\(status.rawValue)")
        if let message { headers.add(name: "grpc-message", value: message) }
        return .headers(.init(headers: headers, endStream: true))
    }
}
