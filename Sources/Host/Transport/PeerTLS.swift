public import NIOSSL

/// Mutual TLS between nodes: both sides show a certificate that the cluster's authority has signed.
public enum PeerTLS {
    /// Reads PEM files.
    ///
    /// The peers' names or addresses must be in their certificates, as those who dial check them.
    public static func configuration(
        certificateFile: String,
        keyFile: String,
        authoritiesFile: String
    ) throws -> TLSConfiguration {
        let chain = try NIOSSLCertificate.fromPEMFile(certificateFile)
        let key = try NIOSSLPrivateKey(file: keyFile, format: .pem)
        let authorities = try NIOSSLCertificate.fromPEMFile(authoritiesFile)
        return try configuration(chain: chain, key: key, authorities: authorities)
    }

    /// The configuration for dialling a peer.
    static func configuration(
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

    /// The context for accepting peers, with the identity that the node dials with.
    ///
    /// With full verification NIOSSL would require the source IP address in the certificate. Instead,
    /// `PeerReceiver` checks the names once the hello says which node is connecting.
    static func serverContext(_ dialling: TLSConfiguration) throws -> NIOSSLContext {
        var configuration = dialling
        configuration.certificateVerification = .noHostnameVerification
        return try NIOSSLContext(configuration: configuration)
    }
}
