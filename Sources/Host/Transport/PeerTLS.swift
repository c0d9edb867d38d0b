public import NIOSSL
internal import Synchronization

/// Mutual TLS between nodes: both sides present a certificate signed by the cluster's CA.
///
/// An update applies to the connections opened after it.
public final class PeerTLS: Sendable {
    private let contexts: Mutex<Contexts>

    private struct Contexts: Sendable {
        let client: NIOSSLContext
        let server: NIOSSLContext

        init(_ dialling: TLSConfiguration) throws {
            client = try NIOSSLContext(configuration: dialling)
            // With full verification NIOSSL would require the source IP address in the certificate.
            // Instead, `PeerReceiver` checks the names once the hello says which node is connecting.
            var accepting = dialling
            accepting.certificateVerification = .noHostnameVerification
            server = try NIOSSLContext(configuration: accepting)
        }
    }

    /// Takes the result of `configuration(chain:key:authorities:)`.
    public init(_ configuration: TLSConfiguration) throws {
        contexts = Mutex(try Contexts(configuration))
    }

    public func update(_ configuration: TLSConfiguration) throws {
        let fresh = try Contexts(configuration)
        contexts.withLock { $0 = fresh }
    }

    /// The context for dialling a peer, whose certificate must name the host that was dialled.
    public var client: NIOSSLContext { contexts.withLock { $0.client } }

    var server: NIOSSLContext { contexts.withLock { $0.server } }

    /// The configuration for dialling a peer.
    public static func configuration(
        chain: [NIOSSLCertificate],
        key: NIOSSLPrivateKey,
        authorities: [NIOSSLCertificate]
    ) throws -> TLSConfiguration {
        var configuration = TLSConfiguration.makeClientConfiguration()
        configuration.minimumTLSVersion = .tlsv13
        configuration.certificateChain = chain.map { .certificate($0) }
        configuration.privateKey = .privateKey(key)
        configuration.trustRoots = try TLSPolicy.trustRoots(authorities)
        TLSPolicy.enableKeyTypes(in: &configuration)
        configuration.certificateVerification = .fullVerification
        return configuration
    }
}
