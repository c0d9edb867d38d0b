public import NIOCore
internal import Synchronization

/// Lets a node's TLS ports serve plain text too, and counts the connections that use it.
///
/// A node has one only with `--allow-plaintext`, while its cluster moves to TLS.
public final class PlaintextFallback: Sendable {
    /// The plain-text connections of one service.
    public struct Usage: Sendable {
        public var openCount: UInt64 = 0
        public var acceptedCount: UInt64 = 0
    }

    private let usageByService: Mutex<[String: Usage]>

    /// `services` are reported even before their first connection.
    public init(services: [String]) {
        usageByService = Mutex(Dictionary(services.map { ($0, Usage()) }) { first, _ in first })
    }

    /// Sorted by service.
    public var usage: [(service: String, usage: Usage)] {
        usageByService.withLock { $0 }.sorted { $0.key < $1.key }.map { ($0.key, $0.value) }
    }

    /// Calls `serve` once the connection has shown whether it uses TLS; if that throws, it is closed.
    ///
    /// The handlers that follow in the pipeline, or that `serve` adds, then receive all input.
    public func detect(
        on channel: any Channel,
        service: String,
        _ serve: @escaping (_ usesTLS: Bool) throws -> Void
    ) throws {
        let detector = TLSDetector { usesTLS in
            if !usesTLS { self.count(channel, of: service) }
            try serve(usesTLS)
        }
        try channel.pipeline.syncOperations.addHandler(detector)
    }

    private func count(_ channel: any Channel, of service: String) {
        usageByService.withLock {
            $0[service, default: Usage()].openCount += 1
            $0[service, default: Usage()].acceptedCount += 1
        }
        channel.closeFuture.whenComplete { _ in
            self.usageByService.withLock { $0[service]?.openCount -= 1 }
        }
    }
}

/// Tells TLS from plain text by a connection's first byte, and then leaves the pipeline.
private final class TLSDetector: ChannelInboundHandler, RemovableChannelHandler {
    typealias InboundIn = ByteBuffer

    /// The content type of a TLS handshake record (RFC 8446, section 5.1).
    ///
    /// No plain protocol begins with it. HTTP, RESP and the peers' hello begin with printable ASCII, and
    /// as the first byte of a Kafka length it would announce 352 MiB, where a frame has at most 256.
    private static let handshakeRecord: UInt8 = 0x16

    /// Nil once it has been called.
    private var serve: ((_ usesTLS: Bool) throws -> Void)?
    private var timeout: Scheduled<Void>?

    init(_ serve: @escaping (_ usesTLS: Bool) throws -> Void) { self.serve = serve }

    func handlerAdded(context: ChannelHandlerContext) {
        let patience = TimeAmount.seconds(TransportLimits.firstByteSecondsMax)
        timeout = context.eventLoop.assumeIsolated().scheduleTask(in: patience) {
            self.decide(usesTLS: false, context)
            context.leavePipeline()
        }
    }

    func handlerRemoved(context: ChannelHandlerContext) {
        timeout.take()?.cancel()
        serve = nil
    }

    func channelRead(context: ChannelHandlerContext, data: NIOAny) {
        guard let first = unwrapInboundIn(data).readableBytesView.first else { return }
        decide(usesTLS: first == Self.handshakeRecord, context)
        guard context.channel.isActive else { return }
        context.fireChannelRead(data)
        context.leavePipeline()
    }

    private func decide(usesTLS: Bool, _ context: ChannelHandlerContext) {
        guard context.channel.isActive else { return }
        do {
            try serve.take()?(usesTLS)
        } catch {
            context.close(promise: nil)
        }
    }
}
