internal import NIOCore
internal import NIOPosix
internal import NIOSSL

#if canImport(Glibc)
internal import Glibc
#else
internal import Darwin
#endif

/// Describes a failure to connect or listen, using the system's error text.
public enum NetworkErrorText {
    public static func sentence(of error: any Error) -> String {
        switch error {
        case let error as IOError: String(cString: strerror(error.errnoCode))
        case let error as NIOConnectionError:
            error.connectionErrors.first.map { sentence(of: $0.error) }
                ?? "cannot resolve host '\(error.host)'"
        case SocketAddressError.unknown(let host, _): "cannot resolve host '\(host)'"
        case let error as SocketAddressError.UnknownHost:
            "cannot resolve host '\(error.host)'"
        case NIOSSLError.handshakeFailed(.sslError(let stack)):
            "TLS handshake failed: \(reasons(in: stack))"
        case BoringSSLError.sslError(let stack): "TLS error: \(reasons(in: stack))"
        default: "\(error)"
        }
    }

    /// Extracts `REASON` from each of BoringSSL's `error:code:library:function:REASON at file:line`.
    private static func reasons(in stack: [BoringSSLInternalError]) -> String {
        let reasons = stack.map { error -> String in
            let text = error.description
            let word = text.split(separator: " ").first { $0.hasPrefix("error:") }
            guard let word else { return text }
            let fields = text[word.startIndex...].split(separator: ":")
            return fields.count > 4 ? String(fields[4].prefix { $0 != " " }) : text
        }
        return reasons.joined(separator: ", ")
    }
}
