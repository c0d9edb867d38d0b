internal import MartletEtcdWire
public import MartletModel
internal import NIOCore
internal import NIOHPACK
internal import NIOHTTP2
internal import Synchronization

/// The response of one gRPC call; one task at a time may send.
public final class GRPCResponse: Sendable {
    private static let head: HPACKHeaders = [":status": "200", "content-type": "application/grpc"]

    /// Clients limit the size of trailers, typically to 8 KiB.
    private static let statusMessageBytesMax = 1_024

    private let outbound: NIOAsyncChannelOutboundWriter<HTTP2Frame.FramePayload>
    private let hasSentHead = Atomic(false)

    init(_ outbound: NIOAsyncChannelOutboundWriter<HTTP2Frame.FramePayload>) {
        self.outbound = outbound
    }

    /// Sends a message, and waits while the client is not reading.
    ///
    /// It throws `CancellationError` if the stream has closed.
    public func send(_ message: ByteSlice) async throws {
        var data = ByteBuffer()
        data.writeMultipleIntegers(UInt8(0), UInt32(message.count))
        data.writeBytes(message.array)
        var frames: [HTTP2Frame.FramePayload] = [.data(.init(data: .byteBuffer(data)))]
        if !hasSentHead.exchange(true, ordering: .relaxed) {
            frames.insert(.headers(.init(headers: Self.head)), at: 0)
        }
        guard (try? await outbound.write(contentsOf: frames)) != nil else {
            throw CancellationError()
        }
    }

    /// Sends the trailers, which also contain the head if the response has no message.
    func finish(_ status: GRPCStatus) async throws {
        var headers = hasSentHead.load(ordering: .relaxed) ? [:] : Self.head
        headers.add(name: "grpc-status", value: "\(status.code.rawValue)")
        // A message can quote the client's input, so it keeps only what needs no escaping.
        let text = status.message.utf8.prefix(Self.statusMessageBytesMax).map {
            (0x20..<0x7f).contains($0) && $0 != UInt8(ascii: "%") ? $0 : UInt8(ascii: "?")
        }
        if !text.isEmpty {
            headers.add(name: "grpc-message", value: String(decoding: text, as: UTF8.self))
        }
        try await outbound.write(.headers(.init(headers: headers, endStream: true)))
    }
}
