/// A service's short-lived certificate, with its key and the CA of its peers, all in PEM.
public struct ServiceCertificate: Sendable, Equatable, Codable {
    /// The names under which `martlet service certificate` stores the three.
    public static let certificateFile = "service.pem"
    public static let keyFile = "service.key"
    public static let trustBundleFile = "trust-bundle.pem"

    public var spiffeId: String
    public var certificate: String
    public var privateKey: String
    public var trustBundle: String

    /// When the certificate expires, in milliseconds since the Unix epoch.
    public var expiresMs: Int64

    /// How long after its issue the certificate should be replaced: half of its lifetime.
    public var renewAfterMs: Int64

    public init(
        spiffeId: String,
        certificate: String,
        privateKey: String,
        trustBundle: String,
        expiresMs: Int64,
        renewAfterMs: Int64
    ) {
        self.spiffeId = spiffeId
        self.certificate = certificate
        self.privateKey = privateKey
        self.trustBundle = trustBundle
        self.expiresMs = expiresMs
        self.renewAfterMs = renewAfterMs
    }
}

/// The SPIFFE IDs of one tenant's services.
public struct TrustDomain: Sendable, Equatable {
    /// What every ID starts with.
    let prefix: String

    public init(tenant: String) { prefix = "spiffe://\(tenant).martlet/service/" }

    public func id(of service: String) -> String { prefix + service }
}
