internal import MartletEtcdWire
public import MartletModel
internal import NIOCore
internal import NIOHPACK
internal import NIOHTTP2

/// The request of one gRPC call, unary or streaming; one task at a time may receive.
public struct GRPCRequest: Sendable {
    /// The method, as `/package.Service/Method`.
    public let path: String
    private let headers: HPACKHeaders
    private let reader: RequestReader

    /// Waits for the request's headers; nil if the stream ends first.
    init?(
        _ inbound: NIOAsyncChannelInboundStream<HTTP2Frame.FramePayload>,
        messageBytesMax: Int
    ) async throws {
        let reader = RequestReader(inbound, messageBytesMax: messageBytesMax)
        guard let headers = try await reader.headers(), let path = headers.first(name: ":path")
        else { return nil }
        self.path = path
        self.headers = headers
        self.reader = reader
    }

    public func metadata(_ name: String) -> String? { headers.first(name: name) }

    /// Returns the next message, or nil once the client has sent all of them.
    ///
    /// It throws a ``GRPCStatus`` for invalid framing, and `CancellationError` if the stream has closed.
    /// `willBuffer` gets the size of each frame before it is buffered, and can throw to reject it.
    public func nextMessage(
        willBuffer: @Sendable (Int) throws -> Void = { _ in }
    ) async throws -> ByteSlice? {
        try await reader.nextMessage(willBuffer)
    }
}

/// Turns a stream's frames into messages, and reads no further than it is asked to.
private actor RequestReader {
    private var frames: NIOAsyncChannelInboundStream<HTTP2Frame.FramePayload>.AsyncIterator
    private var framing: GRPCMessageReader
    private var isComplete = false

    /// The messages of the last frame that have not been returned yet, the next one last.
    private var messages: [ByteSlice] = []

    init(_ inbound: NIOAsyncChannelInboundStream<HTTP2Frame.FramePayload>, messageBytesMax: Int) {
        frames = inbound.makeAsyncIterator()
        framing = GRPCMessageReader(limit: messageBytesMax)
    }

    func headers() async throws -> HPACKHeaders? {
        guard case .headers(let head) = try await nextFrame() else { return nil }
        isComplete = head.endStream
        return head.headers
    }

    func nextMessage(_ willBuffer: @Sendable (Int) throws -> Void) async throws -> ByteSlice? {
        while messages.isEmpty, !isComplete {
            guard case .data(let data) = try await nextFrame(),
                case .byteBuffer(let buffer) = data.data
            else { continue }
            try willBuffer(buffer.readableBytes)
            isComplete = data.endStream
            do {
                try buffer.withUnsafeReadableBytes { bytes in
                    try framing.receive(bytes) { messages.append(ByteSlice(Array($0))) }
                }
                if isComplete { try framing.finish() }
            } catch {
                guard let error = error as? GRPCFramingError else { throw error }
                throw GRPCStatus(error.status, error.message)
            }
            messages.reverse()
        }
        return messages.popLast()
    }

    private func nextFrame() async throws -> HTTP2Frame.FramePayload {
        var frames = self.frames
        defer { self.frames = frames }
        guard let frame = try? await frames.next(isolation: self) else { throw CancellationError() }
        return frame
    }
}
