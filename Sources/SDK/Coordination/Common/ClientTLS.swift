internal import MartletHost
public import NIOSSL

/// Which servers a client trusts, and the certificate that it presents.
public struct ClientTLS: Sendable {
    enum Source: Sendable {
        case files(ca: String?, certificate: String?, key: String?)
        case configuration(TLSConfiguration)
    }

    let source: Source

    /// Trusts the system's certificate authorities, and presents no certificate.
    ///
    /// `SSL_CERT_FILE` replaces the system's bundle, and `SSL_CERT_DIR` its directory.
    public static let systemRoots = ClientTLS.files()

    /// Reads PEM files, and reads them again for later connections so that they can be rotated.
    ///
    /// - Parameters:
    ///   - ca: The path of the certificate authorities to trust, roots or intermediates, or nil for the system's.
    ///   - certificate: The path of the client's certificate chain, if it presents one.
    ///   - key: The path of that certificate's private key.
    /// - Returns: The TLS settings.
    public static func files(
        ca: String? = nil,
        certificate: String? = nil,
        key: String? = nil
    ) -> ClientTLS {
        ClientTLS(source: .files(ca: ca, certificate: certificate, key: key))
    }

    /// Uses a NIOSSL configuration, in which the client sets only the application protocols.
    ///
    /// - Parameter configuration: A client configuration.
    /// - Returns: The TLS settings.
    public static func configuration(_ configuration: TLSConfiguration) -> ClientTLS {
        ClientTLS(source: .configuration(configuration))
    }

    var hasCertificate: Bool {
        switch source {
        case .files(_, let certificate, _): certificate != nil
        case .configuration(let configuration): !configuration.certificateChain.isEmpty
        }
    }

    func makeContext(protocols: [String]) throws(MartletError) -> NIOSSLContext {
        var configuration = try load()
        configuration.applicationProtocols = protocols
        return try Self.reading("the TLS settings") {
            try NIOSSLContext(configuration: configuration)
        }
    }

    private func load() throws(MartletError) -> TLSConfiguration {
        switch source {
        case .configuration(let configuration): return configuration
        case .files(let ca, let certificate, let key):
            var configuration = TLSConfiguration.makeClientConfiguration()
            if let ca { configuration.trustRoots = .certificates(try Self.certificates(in: ca)) }
            ClientTrust.apply(to: &configuration)
            guard (certificate == nil) == (key == nil) else {
                throw MartletError(
                    .invalidConfiguration,
                    "a client certificate and its key must be given together"
                )
            }
            if let certificate, let key {
                configuration.certificateChain = try Self.certificates(in: certificate)
                    .map { .certificate($0) }
                configuration.privateKey = try Self.reading("the private key in '\(key)'") {
                    .privateKey(try ClientTrust.privateKey(in: key))
                }
            }
            return configuration
        }
    }

    private static func certificates(in path: String) throws(MartletError) -> [NIOSSLCertificate] {
        try reading("the certificates in '\(path)'") { try ClientTrust.certificates(in: path) }
    }

    private static func reading<Value>(
        _ subject: String,
        _ read: () throws -> Value
    ) throws(MartletError) -> Value {
        do {
            return try read()
        } catch {
            throw MartletError(.invalidConfiguration, "cannot load \(subject)", cause: error)
        }
    }
}

extension ClientTLS: CustomStringConvertible, CustomReflectable {
    /// A description without key material.
    public var description: String { hasCertificate ? "TLS with a client certificate" : "TLS" }

    /// An empty mirror, which keeps key material out of `dump`.
    public var customMirror: Mirror { Mirror(self, children: [:]) }
}
