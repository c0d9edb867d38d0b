internal import MartletHost
public import NIOCore
public import NIOSSL
internal import Synchronization

/// Limits the connections of one or more client listeners, and reports the ones that are rejected.
public final class ConnectionGate: Sendable {
    /// A connection that exceeded the limit or failed its TLS handshake.
    public struct Rejection: Sendable {
        public let listener: String
        public let source: SocketAddress?
        public let reason: String
    }

    private let limit: @Sendable () -> Int
    private let report: @Sendable (Rejection) -> Void
    private let openCount = Atomic(0)
    private let recent = Mutex(RecentRefusals())

    /// `limit` is read for every connection; `report` is called once a minute per listener and reason.
    public init(
        limit: @escaping @Sendable () -> Int,
        report: @escaping @Sendable (Rejection) -> Void
    ) {
        self.limit = limit
        self.report = report
    }

    /// Whether the next connection would be rejected.
    public var isFull: Bool { openCount.load(ordering: .relaxed) >= limit() }

    /// Counts an accepted connection until it closes; throws, which closes it, if it exceeds the limit.
    public func admit(_ channel: any Channel, on listener: String) throws {
        let limit = limit()
        guard openCount.add(1, ordering: .relaxed).newValue <= limit else {
            openCount.subtract(1, ordering: .relaxed)
            let reason =
                "too many connections: the open file limit and --memory allow \(limit); "
                + "close idle clients, or raise whichever allows fewer (LimitNOFILE, --memory)"
            reject(Rejection(listener: listener, source: channel.remoteAddress, reason: reason))
            throw TooManyConnections()
        }
        channel.closeFuture.whenComplete { _ in self.openCount.subtract(1, ordering: .relaxed) }
    }

    /// Counts the channel on which an admitted connection continues, whatever the limit.
    public func readmit(_ channel: any Channel) {
        openCount.add(1, ordering: .relaxed)
        channel.closeFuture.whenComplete { _ in self.openCount.subtract(1, ordering: .relaxed) }
    }

    /// Adds TLS to an accepted connection, and reports it if the handshake fails.
    @discardableResult
    public func secure(
        _ channel: any Channel,
        on listener: String,
        with context: NIOSSLContext,
        filter: CertificateFilter?
    ) throws -> NIOSSLServerHandler {
        let source = channel.remoteAddress
        let tls = filter?.acceptingHandler(context) ?? NIOSSLServerHandler(context: context)
        let limiter = TLSBufferLimiter()
        try channel.pipeline.syncOperations.addHandlers(
            limiter,
            tls,
            TLSBufferLimiter.Writer(limiter)
        )
        try channel.pipeline.syncOperations.addHandler(
            HandshakeFailureHandler {
                self.reject(Rejection(listener: listener, source: source, reason: $0))
            }
        )
        return tls
    }

    private func reject(_ rejection: Rejection) {
        let key = "\(rejection.listener) \(rejection.reason)"
        if recent.withLock({ $0.isNews(key, at: .now()) }) { report(rejection) }
    }
}

/// Observes the errors of the TLS handler before it in the pipeline.
private final class HandshakeFailureHandler: ChannelInboundHandler {
    typealias InboundIn = ByteBuffer

    private let report: (String) -> Void

    init(report: @escaping (String) -> Void) { self.report = report }

    func errorCaught(context: ChannelHandlerContext, error: any Error) {
        // TCP health checks connect and close without a handshake.
        if case NIOSSLError.handshakeFailed(let cause) = error,
            cause != .sslError([.eofDuringHandshake])
        {
            report(NetworkErrorText.sentence(of: error))
        }
        if let rejection = error as? CertificateFilter.Rejection { report(rejection.description) }
        context.fireErrorCaught(error)
    }
}
