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

    /// A write returns once it is queued, so only in pieces does a long message wait for its client.
    private static let pieceBytes = 16 << 10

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
        if !hasSentHead.exchange(true, ordering: .relaxed) {
            try await write(.headers(.init(headers: Self.head)))
        }
        while data.readableBytes > 0 {
            let count = min(data.readableBytes, Self.pieceBytes)
            let piece = ByteBuffer(bytes: data.readableBytesView.prefix(count))
            data.moveReaderIndex(forwardBy: count)
            try await write(.data(.init(data: .byteBuffer(piece))))
        }
    }

    private func write(_ frame: HTTP2Frame.FramePayload) async throws {
        guard (try? await outbound.write(frame)) != nil else { throw CancellationError() }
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
