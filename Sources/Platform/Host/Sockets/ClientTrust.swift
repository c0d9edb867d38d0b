public import NIOSSL
internal import Synchronization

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
            let system = system
            configuration.trustRoots = system.roots
            configuration.additionalTrustRoots += system.additional
        }
    }

    /// What is wrong with the system's authorities, to explain a failed verification.
    public static var systemProblem: String? { system.problem }

    /// Reads the certificates of a PEM file; one that cannot be read to its end is an error.
    public static func certificates(in path: String) throws -> [NIOSSLCertificate] {
        try NIOSSLCertificate.fromPEMBytes(FileSystem.read(path, bytesMax: pemBytesMax))
    }

    /// Reads the private key of a PEM file.
    public static func privateKey(in path: String) throws -> NIOSSLPrivateKey {
        try NIOSSLPrivateKey(bytes: FileSystem.read(path, bytesMax: pemBytesMax), format: .pem)
    }

    /// Far above any CA bundle.
    private static let pemBytesMax = 64 << 20
    private static let loaded = Mutex<SystemAuthorities?>(nil)

    /// Read at its first use, and again at the next as long as the file system fails.
    private static var system: SystemAuthorities {
        loaded.withLock { loaded in
            let authorities = loaded ?? SystemAuthorities()
            if authorities.isComplete { loaded = authorities }
            return authorities
        }
    }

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
    private(set) var isComplete = true

    init() {
        do throws(FileError) {
            try load()
        } catch {
            (problem, isComplete) = (error.description, false)
        }
    }

    private mutating func load() throws(FileError) {
        let (file, directories) = (Self.variable("SSL_CERT_FILE"), Self.variable("SSL_CERT_DIR"))
        #if canImport(Darwin)
        if file == nil, directories == nil { return }
        #endif
        roots = .certificates([])
        var authorities = Set<NIOSSLCertificate>()
        if let file {
            authorities.formUnion(try read([file], namedBy: "SSL_CERT_FILE=\(file)"))
        } else if let bundle = try Self.withContent(Self.bundles).first {
            additional.append(.file(bundle))
        } else if directories == nil {
            problem = "the system has no CA bundle: install ca-certificates, or set SSL_CERT_FILE"
        }
        if let directories {
            var files: [String] = []
            for name in directories.split(separator: ":") {
                files += try Self.files(in: String(name))
            }
            authorities.formUnion(try read(files, namedBy: "SSL_CERT_DIR=\(directories)"))
        } else if try !Self.files(in: Self.directory).isEmpty {
            roots = .file(Self.directory)
        }
        if case .certificates(let anchors) = ClientTrust.anchors(Array(authorities)) {
            additional.append(.certificates(anchors))
        }
    }

    /// Skips the files that are not PEM, or that this user may not read.
    private mutating func read(
        _ files: [String],
        namedBy variable: String
    ) throws(FileError) -> [NIOSSLCertificate] {
        var found: [NIOSSLCertificate] = []
        for path in try Self.withContent(files) {
            do {
                found += try ClientTrust.certificates(in: path)
            } catch {
                if let failure = error as? FileError, !failure.isUnreachable, !failure.isTooLarge {
                    throw failure
                }
            }
        }
        if found.isEmpty { problem = "\(variable) has no readable PEM certificates" }
        return found
    }

    private static func variable(_ name: String) -> String? {
        getenv(name).flatMap { $0.pointee == 0 ? nil : String(cString: $0) }
    }

    private static func withContent(_ paths: [String]) throws(FileError) -> [String] {
        var found: [String] = []
        for path in paths {
            let status = try FileSystem.statusIfReachable(of: path)
            if let status, status.kind == .regular, status.byteCount > 0 { found.append(path) }
        }
        return found
    }

    private static func files(in directory: String) throws(FileError) -> [String] {
        do throws(FileError) {
            return try FileSystem.list(directory).filter { !$0.hasPrefix(".") }
                .map { "\(directory)/\($0)" }
        } catch {
            guard error.isUnreachable else { throw error }
            return []
        }
    }
}
