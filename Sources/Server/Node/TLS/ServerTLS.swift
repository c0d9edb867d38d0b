internal import MartletHost
internal import MartletNodeSettings
internal import MartletSystemEnvironment
internal import NIOCore
internal import NIOSSL
internal import Synchronization

/// The TLS context of a client listener.
///
/// An update applies to the connections accepted after it.
final class ServerTLS: Sendable {
    private let current: Mutex<NIOSSLContext>
    let filter: CertificateFilter?

    init(_ configuration: TLSConfiguration, filter: CertificateFilter?) throws {
        self.filter = filter
        current = Mutex(try NIOSSLContext(configuration: configuration))
    }

    var context: NIOSSLContext { current.withLock { $0 } }

    func update(_ configuration: TLSConfiguration) throws {
        let context = try NIOSSLContext(configuration: configuration)
        current.withLock { $0 = context }
    }

    /// With `clientAuthorities`, a client's certificate must be signed by one of them.
    static func configuration(
        chain: [NIOSSLCertificate],
        key: NIOSSLPrivateKey,
        clientAuthorities: [NIOSSLCertificate]?,
        requiresCertificate: Bool,
        restrictions: TLSRestrictions,
        service: ListenerConfiguration.Service
    ) throws -> TLSConfiguration {
        var configuration = TLSConfiguration.makeServerConfiguration(
            certificateChain: chain.map { .certificate($0) },
            privateKey: .privateKey(key)
        )
        configuration.minimumTLSVersion = version(restrictions.minimum)
        configuration.maximumTLSVersion = version(restrictions.maximum)
        if let suites = restrictions.cipherSuites {
            configuration.cipherSuiteValues = suites.map { NIOTLSCipher(rawValue: $0) }
        }
        TLSPolicy.enableKeyTypes(in: &configuration)
        // A closed connection keeps its descriptor until the client answers, or for this long.
        configuration.shutdownTimeout = .milliseconds(250)
        // Proxies offer both protocols, and carry gRPC only over HTTP/2.
        let servesGRPC = service == .etcd || service == .xds
        configuration.applicationProtocols = servesGRPC ? ["h2", "http/1.1"] : ["http/1.1", "h2"]
        configuration.trustRoots = try TLSPolicy.trustRoots(clientAuthorities ?? [])
        if clientAuthorities != nil {
            configuration.certificateVerification =
                requiresCertificate ? .noHostnameVerification : .optionalVerification
        }
        return configuration
    }

    private static func version(_ version: TLSRestrictions.Version) -> TLSVersion {
        switch version {
        case .tls12: .tlsv12
        case .tls13: .tlsv13
        }
    }
}
