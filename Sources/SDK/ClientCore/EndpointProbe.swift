public import NIOSSL
internal import NIOCore

/// Finds out what listens at an endpoint.
///
/// It never logs in.
public struct EndpointProbe: Sendable {
    public enum Service: Sendable { case etcd, kafka, http }

    private let endpoint: Endpoint
    private let timeoutSeconds: Int64

    public init(_ endpoint: Endpoint, timeoutSeconds: Int64) {
        self.endpoint = endpoint
        self.timeoutSeconds = timeoutSeconds
    }

    /// Whether the server presents a certificate.
    ///
    /// The probe trusts none, so the handshake ends there.
    public func usesTLS() async -> Bool {
        var configuration = TLSConfiguration.makeClientConfiguration()
        configuration.trustRoots = .certificates([])
        guard let tls = try? NIOSSLContext(configuration: configuration) else { return false }
        return await httpFailure(tls: tls) == .untrustedCertificate
    }

    /// The protocol that the server speaks, or nil if it is none of these.
    ///
    /// - Parameter tls: Nil for plaintext.
    /// - Returns: `.etcd` in preference to `.http`, because the etcd port serves both.
    public func service(tls: NIOSSLContext?) async -> Service? {
        async let http = httpFailure(tls: tls)
        if await servesEtcd(tls: tls) { return .etcd }
        guard let failure = await http else { return .http }
        // Last, because HTTP servers leave a Kafka request unanswered. A broker rejects HTTP at once.
        guard failure != .timedOut, await servesKafka(tls: tls) else { return nil }
        return .kafka
    }

    /// Whether the server completes an HTTP/2 handshake.
    public func servesEtcd(tls: NIOSSLContext?) async -> Bool {
        let access = ClientAccess(timeoutSeconds: timeoutSeconds, tls: tls)
        let client = try? await EtcdClient.connect(to: [endpoint], access)
        await client?.close()
        return client != nil
    }

    /// Whether the server answers ApiVersions.
    public func servesKafka(tls: NIOSSLContext?) async -> Bool {
        await isApacheKafka(tls: tls) != nil
    }

    /// Tells Apache Kafka from Martlet by its APIs; nil if the server does not answer ApiVersions.
    public func isApacheKafka(tls: NIOSSLContext?) async -> Bool? {
        let access = ClientAccess(timeoutSeconds: timeoutSeconds, tls: tls)
        let connection = try? await BrokerConnection.open(endpoint, access)
        await connection?.close()
        return connection?.hasDelegationTokens
    }

    /// Sends an HTTP/1.1 request.
    ///
    /// Returns nil if the response is HTTP.
    private func httpFailure(tls: NIOSSLContext?) async -> ConnectionFailure.Reason? {
        let request = "GET /version HTTP/1.1\r\nHost: \(endpoint)\r\nConnection: close\r\n\r\n"
        do throws(ConnectionFailure) {
            let opened = try await endpoint.open(
                timeoutSeconds: timeoutSeconds,
                tls: tls,
                handshake: Endpoint.Handshake(greeting: Array(request.utf8)) {
                    $0.starts(with: "HTTP/".utf8)
                }
            ) { Discard() }
            opened.channel.close(promise: nil)
            return nil
        } catch {
            return error.reason
        }
    }
}

private final class Discard: ChannelInboundHandler {
    typealias InboundIn = ByteBuffer

    func channelRead(context: ChannelHandlerContext, data: NIOAny) {}
}
