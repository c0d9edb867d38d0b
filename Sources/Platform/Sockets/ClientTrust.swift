public import NIOSSL

#if canImport(Glibc)
internal import Glibc
#else
internal import Darwin
#endif

/// The rules by which outbound HTTP clients and the SDK verify a server.
public enum ClientTrust {
    /// Requires TLS 1.2, accepts every key type, and makes each given authority a trust anchor.
    ///
    /// Default trust roots become the system's, as `SSL_CERT_FILE` and `SSL_CERT_DIR` change them.
    public static func apply(to configuration: inout TLSConfiguration) {
        TLSPolicy.enableKeyTypes(in: &configuration)
        configuration.minimumTLSVersion = .tlsv12
        switch configuration.trustRoots ?? .default {
        case .certificates(let authorities): configuration.trustRoots = anchors(authorities)
        case .file: break
        case .default:
            configuration.trustRoots = system.roots
            configuration.additionalTrustRoots += system.additional
        }
    }

    /// What is wrong with the system's authorities, to explain a failed verification.
    public static var systemProblem: String? { system.problem }

    /// Read at its first use, once per process.
    private static let system = SystemAuthorities()

    fileprivate static func anchors(_ authorities: [NIOSSLCertificate]) -> NIOSSLTrustRoots {
        (try? TLSPolicy.trustRoots(authorities)) ?? .certificates(authorities)
    }
}

/// As in Go and OpenSSL, `SSL_CERT_FILE` replaces the system's bundle, and `SSL_CERT_DIR` its directory.
private struct SystemAuthorities {
    /// The bundles of Debian, Red Hat, SUSE and Alpine.
    private static let bundles = [
        "/etc/ssl/certs/ca-certificates.crt", "/etc/pki/tls/certs/ca-bundle.crt",
        "/etc/ssl/ca-bundle.pem", "/etc/ssl/cert.pem",
    ]
    private static let directory = "/etc/ssl/certs"

    /// The system's directory, which NIOSSL does not accept as an additional root.
    private(set) var roots = NIOSSLTrustRoots.default
    private(set) var additional: [NIOSSLAdditionalTrustRoots] = []
    private(set) var problem: String?

    init() {
        let (file, directories) = (Self.variable("SSL_CERT_FILE"), Self.variable("SSL_CERT_DIR"))
        #if canImport(Darwin)
        if file == nil, directories == nil { return }
        #endif
        roots = .certificates([])
        var authorities = Set<NIOSSLCertificate>()
        if let file {
            authorities.formUnion(read([file], namedBy: "SSL_CERT_FILE=\(file)"))
        } else if let bundle = Self.bundles.first(where: Self.hasContent) {
            additional.append(.file(bundle))
        } else if directories == nil {
            problem = "the system has no CA bundle: install ca-certificates, or set SSL_CERT_FILE"
        }
        if let directories {
            let files = directories.split(separator: ":").flatMap { Self.files(in: String($0)) }
            authorities.formUnion(read(files, namedBy: "SSL_CERT_DIR=\(directories)"))
        } else if access(Self.directory, R_OK) == 0 {
            roots = .file(Self.directory)
        }
        if case .certificates(let anchors) = ClientTrust.anchors(Array(authorities)) {
            additional.append(.certificates(anchors))
        }
    }

    private mutating func read(_ files: [String], namedBy variable: String) -> [NIOSSLCertificate] {
        let found = files.filter(Self.hasContent).flatMap {
            (try? NIOSSLCertificate.fromPEMFile($0)) ?? []
        }
        if found.isEmpty { problem = "\(variable) has no readable PEM certificates" }
        return found
    }

    private static func variable(_ name: String) -> String? {
        getenv(name).flatMap { $0.pointee == 0 ? nil : String(cString: $0) }
    }

    private static func hasContent(_ path: String) -> Bool {
        var status = stat()
        return stat(path, &status) == 0 && status.st_mode & S_IFMT == S_IFREG && status.st_size > 0
    }

    private static func files(in directory: String) -> [String] {
        var matches = glob_t()
        defer { globfree(&matches) }
        guard glob(directory + "/*", 0, nil, &matches) == 0 else { return [] }
        return (0..<Int(matches.gl_pathc)).compactMap { index in
            matches.gl_pathv[index].map { String(cString: $0) }
        }
    }
}
