internal import MartletController
public import NIOCore

/// Keeps a lagging node from serving a tenant's certificate in `default`.
///
/// Until a cluster has tenants, `acme/alice` is a user of `default`. The input of such a certificate
/// therefore waits for a linearizable read of the metadata, and its connection closes if that fails.
/// The gate follows the ``ConnectionTracker``, and leaves the pipeline once it has opened.
public final class CertificateNameGate: ChannelDuplexHandler, RemovableChannelHandler {
    public typealias InboundIn = ByteBuffer
    public typealias OutboundIn = ByteBuffer

    private let connection: TrackedConnection
    private let front: ConnectionFront
    private var held: [NIOAny] = []
    private var isEndHeld = false

    public init(_ connection: TrackedConnection, _ front: ConnectionFront) {
        self.connection = connection
        self.front = front
    }

    public func channelRead(context: ChannelHandlerContext, data: NIOAny) {
        guard held.isEmpty else { return held.append(data) }
        guard let name = connection.certificate?.commonName,
            front.metadata.mayLackTenant(ofLogin: name)
        else {
            context.fireChannelRead(data)
            return leave(context)
        }
        held = [data]
        front.confirmMetadata { [self] isCurrent in
            // The other fronts see the new metadata only when the shard's turn has ended.
            context.eventLoop.assumeIsolated().execute {
                if isCurrent { self.open(context) } else { self.connection.close() }
            }
        }
    }

    public func userInboundEventTriggered(context: ChannelHandlerContext, event: Any) {
        if case ChannelEvent.inputClosed = event, !held.isEmpty {
            isEndHeld = true
        } else {
            context.fireUserInboundEventTriggered(event)
        }
    }

    public func read(context: ChannelHandlerContext) { if held.isEmpty { context.read() } }

    private func open(_ context: ChannelHandlerContext) {
        guard context.channel.isActive else { return }
        for data in held { context.fireChannelRead(data) }
        context.fireChannelReadComplete()
        if isEndHeld { context.fireUserInboundEventTriggered(ChannelEvent.inputClosed) }
        leave(context)
        context.channel.read()
    }

    private func leave(_ context: ChannelHandlerContext) {
        guard context.channel.isActive else { return }
        context.pipeline.syncOperations.removeHandler(context: context, promise: nil)
    }
}
