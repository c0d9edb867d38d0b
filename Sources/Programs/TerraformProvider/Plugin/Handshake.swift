import MartletHost
import MartletModel
import MartletPKI
import NIOSSL

/// What go-plugin requires of a plugin before the first call.
///
/// The host passes a cookie, its protocol versions and its certificate in the environment. The plugin
/// prints one line with its address and the certificate to trust (AutoMTLS).
struct Handshake {
    struct Failure: Error, CustomStringConvertible {
        let description: String
    }

    private static let cookie = "d602bf8f470bc67ca7faa0386276bbdd4330efaf76d1a219cb4d6991ca9872b2"
    private static let protocolVersion = "6"

    /// The keys exist only in this process, so the certificates merely have to outlast it.
    private static let certificateDays = 365

    /// Nil if the host has turned TLS off, with `TF_DISABLE_PLUGIN_TLS`.
    let tls: NIOSSLContext?

    /// The directory under which the socket is created.
    let temporaryDirectory: String

    /// The CA certificate in DER and base64 without padding.
    private var authority = ""

    init(environment: [String: String]) throws {
        guard environment["TF_PLUGIN_MAGIC_COOKIE"] == Self.cookie else {
            throw Failure(
                description: "terraform-provider-martlet is a plugin, which Terraform or OpenTofu "
                    + "starts. See docs/operations/terraform.md for how to install it."
            )
        }
        let versions = environment["PLUGIN_PROTOCOL_VERSIONS"] ?? Self.protocolVersion
        guard versions.split(separator: ",").contains(Self.protocolVersion[...]) else {
            throw Failure(description: "this provider needs plugin protocol 6: upgrade Terraform")
        }
        // A socket's path has at most 107 bytes.
        temporaryDirectory =
            ["PLUGIN_UNIX_SOCKET_DIR", "TMPDIR"].compactMap { environment[$0] }
            .first { $0.hasPrefix("/") && $0.utf8.count <= 70 && !$0.contains("|") } ?? "/tmp"
        guard let client = environment["PLUGIN_CLIENT_CERT"], !client.isEmpty else {
            tls = nil
            return
        }
        let root = try CertificateAuthority.create(name: "provider", days: Self.certificateDays)
        let der = try NIOSSLCertificate(bytes: Array(root.certificate.utf8), format: .pem)
            .toDERBytes()
        let server = try CertificateAuthority(certificates: [der], key: root.key).issue(
            commonName: "localhost",
            for: .server(hosts: ["localhost"]),
            days: Self.certificateDays
        )
        tls = try Self.context(server, trusting: client)
        authority = Base64.encode(ByteSlice(der)).text.filter { $0 != "=" }
    }

    /// The line for standard output, whose first field is go-plugin's own protocol version.
    func line(socket path: String) -> String {
        "1|\(Self.protocolVersion)|unix|\(path)|grpc|\(authority)"
    }

    private static func context(
        _ server: IssuedCertificate,
        trusting client: String
    ) throws -> NIOSSLContext {
        var configuration = TLSConfiguration.makeServerConfiguration(
            certificateChain: try NIOSSLCertificate.fromPEMBytes(Array(server.certificate.utf8))
                .map { .certificate($0) },
            privateKey: .privateKey(try .init(bytes: Array(server.key.utf8), format: .pem))
        )
        // The host's key is on the curve P-521.
        TLSPolicy.enableKeyTypes(in: &configuration)
        configuration.minimumTLSVersion = .tlsv12
        configuration.applicationProtocols = ["h2"]
        configuration.certificateVerification = .noHostnameVerification
        configuration.trustRoots = .certificates(
            try NIOSSLCertificate.fromPEMBytes(Array(client.utf8))
        )
        return try NIOSSLContext(configuration: configuration)
    }
}
