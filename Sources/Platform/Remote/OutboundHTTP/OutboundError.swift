internal import AsyncHTTPClient
internal import MartletHost
internal import NIOCore
internal import NIOHTTP1
internal import NIOSSL

/// Why a request got no response; the description contains no secret and nothing that the server sent.
public struct OutboundError: Error, CustomStringConvertible {
    public enum Kind: Sendable {
        case cancelled, invalidRequest, tooLarge

        /// The server's certificate failed verification.
        case untrusted

        /// An https URL names a plaintext port.
        case notTLS

        /// The proxy wants other credentials.
        case proxyLogin

        /// The same request may succeed later.
        case unavailable
    }

    public let kind: Kind
    public let description: String

    private static let timeouts: [HTTPClientError] = [
        .deadlineExceeded, .connectTimeout, .tlsHandshakeTimeout, .readTimeout, .writeTimeout,
        .getConnectionFromPoolTimeout, .httpProxyHandshakeTimeout,
    ]

    static func classify(_ error: any Error) -> (Kind, cause: String) {
        let sentence = NetworkErrorText.sentence(of: error)
        let known = error as? HTTPClientError
        if let known, timeouts.contains(known) { return (.unavailable, "the request timed out") }
        if case ChannelError.connectTimeout = error {
            return (.unavailable, "connecting timed out")
        }
        if known == .proxyAuthenticationRequired {
            return (.proxyLogin, "the proxy requires a valid user name and password")
        }
        if known == .invalidProxyResponse {
            return (.unavailable, "the proxy refused CONNECT, or cannot reach the server")
        }
        if known == .remoteConnectionClosed || error is HTTPParserError {
            return (.unavailable, "the response is missing or incomplete")
        }
        if error is NIOSSLExtraError {
            return (
                .untrusted, "TLS handshake failed: the server's certificate is for another name"
            )
        }
        if sentence.contains("CERTIFICATE_VERIFY_FAILED") {
            return (.untrusted, "\(sentence): the server's certificate is untrusted or expired")
        }
        if sentence.contains("WRONG_VERSION_NUMBER") {
            return (.notTLS, "the server does not speak TLS")
        }
        return (.unavailable, sentence)
    }
}
