/// A port that clients connect to.
public struct ListenerConfiguration: Sendable, Equatable {
    public enum Service: String, Sendable, CaseIterable {
        case etcd, kafka

        /// Health checks, metrics, the admin API and the console.
        case http

        /// The cache, over Redis's protocol.
        case resp

        /// The service catalogue, over UDP and TCP; it has neither TLS nor authentication.
        case dns

        /// The service catalogue and certificates, for Envoy and gRPC clients.
        case xds
    }

    /// The name of the first listener that a flag such as `--etcd` or `--kafka` opens.
    public static let defaultName = "default"

    public var service: Service

    /// Unique within the service.
    ///
    /// Kafka clients are sent to the other nodes' listeners of the same name.
    public var name: String
    public var address: Address

    /// The host to bind; it is that of `address`, except for `localhost` in one of etcd's URLs.
    public var host: String {
        get { urlHost ?? address.host }
        set { urlHost = newValue == address.host ? nil : newValue }
    }

    private var urlHost: String?

    /// The address that clients are given, if it is not `address`.
    public var advertised: Address?

    /// Nil for plain text.
    public var tls: ServerTLSFiles?

    /// Whether Kafka clients must log in with SASL, or cache clients with AUTH.
    public var requiresPassword = false

    /// Whether this is a Kafka listener without an authentication mode of its own.
    public var inheritsAuthentication = false

    /// Whether the common name of a client's certificate is its user name.
    public var identifiesUserByCertificate = true

    /// Whether the node starts without this listener if another program has its port.
    public var isOptional = false

    public init(_ service: Service, name: String = defaultName, address: Address) {
        self.service = service
        self.name = name
        self.address = address
    }

    /// Whether every client needs a password or a certificate, whatever the cluster requires.
    public var requiresLogin: Bool { requiresPassword || tls?.clientAuthority != nil }

    public var advertisedAddress: Address { advertised ?? address }

    /// The advertised address as a URL.
    public var url: String { "\(tls == nil ? "http" : "https")://\(advertisedAddress)" }
}

/// The PEM files of a client listener.
public struct ServerTLSFiles: Sendable, Hashable {
    public var certificate: String
    public var key: String

    /// If set, clients must present a certificate signed by one of these CAs.
    public var clientAuthority: String?

    /// Set if the node creates `certificate` and `key`.
    public var selfSigned: SelfSignedFiles?

    /// Without `clientAuthority`, clients may still log in with a certificate signed by one of these CAs.
    public var optionalAuthority: String?

    /// The CAs that verify a client's certificate, whether or not one is required.
    public var verifyingAuthority: String? { clientAuthority ?? optionalAuthority }
}
