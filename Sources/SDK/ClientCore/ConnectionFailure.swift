internal import NIOCore
internal import NIOPosix
internal import NIOSSL

#if canImport(Glibc)
internal import Glibc
#elseif canImport(Darwin)
internal import Darwin
#endif

/// Why a connection to one endpoint could not be established.
public struct ConnectionFailure: Error, Sendable, Equatable {
    public enum Reason: Error, Sendable, Equatable {
        /// Name resolution or the TCP connection failed, with the system's message.
        case network(String)

        /// The server accepted the TCP connection and did not respond in time.
        case timedOut

        /// The server closed the connection during the handshake.
        case closed

        /// The server responded in another protocol.
        case unexpectedResponse
        case untrustedCertificate
        case hostnameMismatch
        case clientCertificateRequired
        case clientCertificateRejected

        /// Any other TLS error, by BoringSSL's name for it.
        case tls(String)

        /// The node and the one at this endpoint have different cluster identities.
        case otherCluster(than: Endpoint)
    }

    public var endpoint: Endpoint
    public var reason: Reason

    public init(_ endpoint: Endpoint, _ reason: Reason) {
        self.endpoint = endpoint
        self.reason = reason
    }
}

extension ConnectionFailure.Reason {
    static let cancelled = Self.network("the connection attempt was cancelled")

    /// Classifies an error from connecting or from the handshake, as another library reports it.
    public init(classifying error: any Error) {
        let isTLS = error is NIOSSLError || error is NIOSSLExtraError || error is BoringSSLError
        self = isTLS ? Self(channelError: error) : Self(connectError: error)
    }

    /// Classifies an error from name resolution or `connect`.
    init(connectError error: any Error) {
        switch error {
        case let reason as Self: self = reason
        case let error as IOError: self = .network(String(cString: strerror(error.errnoCode)))
        case let error as NIOConnectionError:
            self =
                error.connectionErrors.first.map { Self(connectError: $0.error) }
                ?? .network("the host name does not resolve")
        case ChannelError.connectTimeout: self = .network("Connection timed out")
        default: self = .network("\(error)")
        }
    }

    /// Classifies an error on a connected channel.
    init(channelError error: any Error) {
        if error as? NIOSSLExtraError == .failedToValidateHostname {
            self = .hostnameMismatch
            return
        }
        // NIOSSL exposes BoringSSL's reason codes only as text.
        let name = "\(error)".firstMatch(of: /OPENSSL_internal:(\w+)/).map { String($0.1) }
        switch name {
        case nil: self = .closed
        case "CERTIFICATE_VERIFY_FAILED": self = .untrustedCertificate
        case "WRONG_VERSION_NUMBER": self = .unexpectedResponse
        case "TLSV1_ALERT_CERTIFICATE_REQUIRED": self = .clientCertificateRequired
        case "TLSV1_ALERT_UNKNOWN_CA", "SSLV3_ALERT_BAD_CERTIFICATE",
            "SSLV3_ALERT_CERTIFICATE_EXPIRED", "SSLV3_ALERT_CERTIFICATE_UNKNOWN",
            "SSLV3_ALERT_UNSUPPORTED_CERTIFICATE", "TLSV1_ALERT_DECRYPT_ERROR":
            self = .clientCertificateRejected
        case let name?: self = .tls(name)
        }
    }
}

extension ConnectionFailure: CustomStringConvertible {
    public var description: String {
        let text =
            switch reason {
            case .network(let message): message
            case .timedOut: "connected, but the server did not respond"
            case .closed: "the server closed the connection during the handshake"
            case .unexpectedResponse: "the server responded in another protocol"
            case .untrustedCertificate: "the server's certificate is not trusted"
            case .hostnameMismatch: "the server's certificate is for another host"
            case .clientCertificateRequired: "the server requires a client certificate"
            case .clientCertificateRejected: "the server rejected the client certificate"
            case .tls(let name): "the TLS handshake failed (\(name))"
            case .otherCluster(let other):
                "it belongs to another cluster than \(other); check the endpoints, and whether one "
                    + "of the nodes was started on an empty data directory"
            }
        return "\(endpoint): \(text)"
    }
}
