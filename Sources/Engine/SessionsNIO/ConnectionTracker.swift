internal import FoundationEssentials
public import MartletController
public import MartletSessions
public import NIOCore
public import NIOSSL

/// Lists a connection in its node's directory, and keeps a revoked certificate's input from the front.
///
/// It must directly follow the TLS handler, if there is one.
public final class ConnectionTracker: ChannelInboundHandler {
    public typealias InboundIn = ByteBuffer

    public let connection: TrackedConnection
    private let directory: ConnectionDirectory
    private let metadata: () -> MetadataImage?

    /// Nil once the first input has arrived, and with it the client's certificate.
    private var unchecked: NIOSSLServerHandler?
    private var isRejected = false

    public init(
        _ channel: any Channel,
        service: String,
        tls: NIOSSLServerHandler?,
        in directory: ConnectionDirectory,
        metadata: @escaping () -> MetadataImage?
    ) {
        self.directory = directory
        self.metadata = metadata
        unchecked = tls
        let (host, now) = (
            channel.remoteAddress?.ipAddress ?? "", Int64(Date().timeIntervalSince1970 * 1_000)
        )
        connection = directory.add(service: service, host: host, at: now) { [weak channel] in
            guard let channel else { return }
            if channel.eventLoop.inEventLoop { return Self.abort(channel) }
            channel.eventLoop.execute { Self.abort(channel) }
        }
    }

    /// The entry of a channel that has a tracker.
    public static func connection(of channel: any Channel) -> TrackedConnection? {
        try? channel.pipeline.syncOperations.handler(type: Self.self).connection
    }

    public func handlerRemoved(context: ChannelHandlerContext) { directory.remove(connection) }

    public func channelRead(context: ChannelHandlerContext, data: NIOAny) {
        if let certificate = unchecked.take()?.peerCertificate {
            connection.certificate = try? TrackedConnection.Certificate(certificate)
            isRejected =
                connection.certificate == nil
                || metadata().map(connection.hasRevokedCertificate) == true
        }
        if isRejected { connection.close() } else { context.fireChannelRead(data) }
    }

    /// Closes beneath TLS and the front, either of which would wait for the client.
    private static func abort(_ channel: any Channel) {
        let pipeline = channel.pipeline.syncOperations
        let context =
            (try? pipeline.context(handlerType: NIOSSLServerHandler.self))
            ?? (try? pipeline.context(handlerType: Self.self))
        (try? pipeline.handler(type: Self.self))?.isRejected = true
        context?.close(promise: nil)
    }
}

extension TrackedConnection.Certificate {
    /// The ID covers the key and the expiry; a fingerprint would change with an altered ECDSA signature.
    public init(_ certificate: NIOSSLCertificate) throws {
        let key = try certificate.extractPublicKey().toSPKIBytes()
        self.init(
            id: CredentialID(
                .certificate,
                expiresAt: Int64(certificate.notValidAfter) * 1_000,
                hashing: key
            ),
            commonName: certificate.subjectName.first { $0.type == .commonName }?.value ?? ""
        )
    }
}
