internal import FoundationEssentials
public import MartletController
public import NIOCore
public import NIOSSL
internal import Synchronization

/// Lists a connection in its node's directory, and keeps a revoked certificate's input from the front.
///
/// It must directly follow the TLS handler, if there is one.
public final class ConnectionTracker: ChannelInboundHandler {
    public typealias InboundIn = ByteBuffer

    /// A connection's place in the directory, which it keeps when it moves to another channel.
    public final class Listing: Sendable {
        private final class Target: Sendable {
            let state = Mutex<(channel: (any Channel)?, isAborted: Bool)>((nil, false))
        }

        fileprivate let connection: TrackedConnection
        private let directory: ConnectionDirectory
        private let target = Target()

        fileprivate init(
            service: String,
            host: String,
            policy: ConnectionPolicy,
            in directory: ConnectionDirectory
        ) {
            self.directory = directory
            let now = Int64(Date().timeIntervalSince1970 * 1_000)
            connection = directory.add(service: service, host: host, policy: policy, at: now) {
                [target] in
                let channel = target.state.withLock { state in
                    state.isAborted = true
                    return state.channel
                }
                guard let channel else { return }
                if channel.eventLoop.inEventLoop { return ConnectionTracker.abort(channel) }
                channel.eventLoop.execute { ConnectionTracker.abort(channel) }
            }
        }

        deinit {
            target.state.withLock { $0.channel = nil }
            directory.remove(connection)
        }

        /// Returns false if the connection has been closed through the directory.
        fileprivate func attach(_ channel: any Channel) -> Bool {
            target.state.withLock { state in
                state.channel = channel
                return !state.isAborted
            }
        }
    }

    public let connection: TrackedConnection

    /// Nil once the channel has closed.
    public private(set) var listing: Listing?
    private let metadata: () -> MetadataImage?

    /// Nil once the first input has arrived, and with it the client's certificate.
    private var unchecked: NIOSSLServerHandler?
    private var isRejected = false

    public init(
        _ channel: any Channel,
        service: String,
        policy: ConnectionPolicy = ConnectionPolicy(),
        tls: NIOSSLServerHandler?,
        in directory: ConnectionDirectory,
        metadata: @escaping () -> MetadataImage?
    ) {
        self.metadata = metadata
        unchecked = tls
        let listing = Listing(
            service: service,
            host: channel.remoteAddress?.ipAddress ?? "",
            policy: policy,
            in: directory
        )
        (self.listing, connection) = (listing, listing.connection)
        isRejected = !listing.attach(channel)
    }

    /// Continues a plaintext connection on a new channel; throws if it was closed on the way.
    public init(_ channel: any Channel, continuing listing: Listing) throws {
        guard listing.attach(channel) else { throw ChannelError.ioOnClosedChannel }
        (self.listing, connection) = (listing, listing.connection)
        metadata = { nil }
    }

    /// The entry of a channel that has a tracker.
    public static func connection(of channel: any Channel) -> TrackedConnection? {
        try? channel.pipeline.syncOperations.handler(type: Self.self).connection
    }

    public func handlerRemoved(context: ChannelHandlerContext) { listing = nil }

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
            commonName: certificate.subjectName.first { $0.type == .commonName }?.value ?? "",
            issuedAt: Self.issueTime(of: certificate)
        )
    }

    /// The validity may be backdated, so `CertificateAuthority` puts the time into the serial number.
    private static func issueTime(of certificate: NIOSSLCertificate) -> Int64 {
        let serial = certificate.serialNumber
        guard serial.count == 20, serial.starts(with: "MRTL".utf8) else {
            return Int64(certificate.notValidBefore) * 1_000
        }
        return serial[4..<10].reduce(0) { $0 << 8 | Int64($1) }
    }
}
