import MartletEtcdFront
import MartletNode
import NIOCore
import NIOEmbedded

/// A client that sends bytes to the etcd port's NIO pipeline; tests use it for HTTP/1.
final class RawClient {
    let node: Node
    let channel = EmbeddedChannel()

    init(_ node: Node, certificate: String? = nil) throws {
        self.node = node
        try channel.pipeline.syncOperations.addHandler(EtcdPortHandler(node.front) { certificate })
        channel.connect(to: try SocketAddress(ipAddress: "127.0.0.1", port: 1), promise: nil)
    }

    deinit { _ = try? channel.finish(acceptAlreadyClosed: true) }

    var isConnected: Bool { channel.isActive }

    func close() throws {
        _ = try channel.finish(acceptAlreadyClosed: true)
        node.turn()
    }

    func send(_ bytes: [UInt8]) throws {
        guard channel.isActive else { return }
        try channel.writeInbound(channel.allocator.buffer(bytes: bytes))
    }

    /// Sends text, lets the node work and returns what came back.
    func ask(_ text: String) throws -> String {
        try send(Array(text.utf8))
        node.turn()
        return try takeText()
    }

    /// Changes whether the socket takes more output.
    func setWritable(_ isWritable: Bool) {
        channel.isWritable = isWritable
        channel.pipeline.fireChannelWritabilityChanged()
    }

    /// All that the server has sent since the last time.
    func takeText() throws -> String {
        channel.embeddedEventLoop.run()
        var text = ""
        while let buffer = try channel.readOutbound(as: ByteBuffer.self) {
            text += String(buffer: buffer)
        }
        return text
    }
}
