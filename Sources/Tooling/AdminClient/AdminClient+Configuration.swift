public import MartletClientCore
internal import MartletHost
public import NIOSSL

extension AdminClient {
    /// Where the nodes are, how to log in, and how long to wait.
    public struct Configuration: Sendable {
        /// The nodes' HTTP ports, in the order in which they are tried; there must be at least one.
        public var endpoints: [Endpoint]

        /// Nil for plaintext.
        public var tls: TLSConfiguration?

        /// Nil if the client certificate is the login, or if the cluster needs none.
        public var credentials: Credentials?

        /// How long to wait for a node before trying the next one.
        public var connectTimeout = Duration.seconds(5)

        /// How long to wait for a response; `apply`, backups and restores get ten minutes at least.
        public var requestTimeout = Duration.seconds(30)

        /// How long a call keeps trying after it has failed on every endpoint, as during an election.
        public var retryPeriod = Duration.zero

        public init(
            endpoints: [Endpoint],
            tls: TLSConfiguration? = nil,
            credentials: Credentials? = nil
        ) {
            self.endpoints = endpoints
            self.tls = tls
            self.credentials = credentials
        }
    }

    /// A login that is sent with each request.
    public enum Credentials: Sendable, Equatable, CustomStringConvertible {
        /// A tenant's user is `TENANT/USER`.
        case password(user: String, password: String)

        /// An OIDC token.
        case token(String)

        /// Keeps the secret out of logs.
        public var description: String {
            switch self {
            case .password(let user, _): "user \(user)"
            case .token: "bearer token"
            }
        }
    }
}

/// Why certificates or a key cannot be used; it quotes none of them.
public struct AdminTLSError: Error, Equatable, CustomStringConvertible {
    public let description: String
}

extension TLSConfiguration {
    /// Returns a client's configuration from PEM text; without `authority`, the system's CAs are trusted.
    public static func adminClient(
        authority: String?,
        certificate: String? = nil,
        key: String? = nil
    ) throws(AdminTLSError) -> TLSConfiguration {
        var configuration = makeClientConfiguration()
        if let authority {
            guard let roots = certificates(in: authority)
            else { throw AdminTLSError(description: "the CA certificate is not in PEM format") }
            configuration.trustRoots = .certificates(roots)
        }
        ClientTrust.apply(to: &configuration)
        guard certificate != nil || key != nil else { return configuration }
        guard let certificate, let key else {
            throw AdminTLSError(description: "a client certificate and its key are needed together")
        }
        guard let chain = certificates(in: certificate) else {
            throw AdminTLSError(description: "the client certificate is not in PEM format")
        }
        guard let key = try? NIOSSLPrivateKey(bytes: Array(key.utf8), format: .pem) else {
            throw AdminTLSError(description: "the client key is not an unencrypted PEM key")
        }
        configuration.certificateChain = chain.map { .certificate($0) }
        configuration.privateKey = .privateKey(key)
        guard (try? NIOSSLContext(configuration: configuration)) != nil else {
            throw AdminTLSError(description: "the client key does not match the certificate")
        }
        return configuration
    }

    private static func certificates(in text: String) -> [NIOSSLCertificate]? {
        guard !text.isEmpty else { return nil }
        return (try? NIOSSLCertificate.fromPEMBytes(Array(text.utf8))).flatMap {
            $0.isEmpty ? nil : $0
        }
    }
}
