/// The two CAs of a cluster, which are separate so that no client's key can act as a node.
public enum AuthorityRole: String, CaseIterable, Sendable {
    case peer

    /// Signs the certificates of clients and of the ports that they connect to.
    case client

    public var stem: String { "\(rawValue)-ca" }
    public var title: String { "Martlet \(rawValue) CA" }

    public func certificate(in directory: String) -> String { "\(directory)/\(stem).pem" }
    public func key(in directory: String) -> String { "\(directory)/\(stem).key" }
}

/// The CAs with which a node issues its own certificates.
///
/// Such a certificate has no file. Where a setting would name one, the CA's two files stand for it.
public struct AuthoritySettings: Sendable, Equatable {
    public let directory: String
    public let lifetimeSeconds: Int

    /// The names and addresses to certify besides those of the node's ports.
    public private(set) var hosts: [String] = []

    /// Nil without `--ca-dir`.
    init?(_ settings: Settings) throws(CLIError) {
        guard let value = settings[.authorityDirectory] else { return nil }
        directory = try settings.path(value)
        let lifetime =
            settings[.certificateLifetime] ?? settings.defaultValue(.certificateLifetime)
        let nanoseconds = try lifetime?.nanoseconds(atLeast: "6s", example: "90d") ?? 0
        lifetimeSeconds = Int(nanoseconds / 1_000_000_000)
        hosts = settings.items(.certificateHost).map(\.text).filter { !$0.isEmpty }
    }

    /// The CA that these files belong to, if any.
    public func role(certificate: String, key: String) -> AuthorityRole? {
        AuthorityRole.allCases.first {
            $0.certificate(in: directory) == certificate && $0.key(in: directory) == key
        }
    }
}

extension Setting {
    static let authorityDirectory = Setting(
        "ca-dir",
        "directory",
        "The CAs and keys of 'martlet certs init'. The node issues and renews its own certificates, and turns on TLS for clients and peers."
    )
    static let certificateHost = Setting(
        "cert-host",
        "host",
        arity: .list,
        "With --ca-dir: a further name or address at which the node is reached. Repeatable."
    )
    static let certificateLifetime = Setting(
        "cert-lifetime",
        "duration",
        default: "90d",
        "With --ca-dir: how long the node's certificates are valid. They are replaced after a third of it."
    )
    static let initialAdminPasswordFile = Setting(
        "initial-admin-password-file",
        "file",
        "A new cluster creates the user admin with this password, and requires logins before it serves a client. It has no effect later."
    )
}
