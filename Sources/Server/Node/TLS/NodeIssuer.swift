internal import FoundationEssentials
internal import Glibc
internal import MartletNodeSettings
internal import MartletPKI
internal import NIOSSL

/// Issues a node's own certificates with the CAs of `--ca-dir`; their keys exist only in memory.
struct NodeIssuer: Sendable {
    let settings: AuthoritySettings
    private let name: String
    private let hosts: [String]

    /// It names no member, because a node that holds the CA's key could claim any ID.
    private static let peerURI = "urn:martlet:node"

    /// Nil without `--ca-dir`.
    init?(_ node: NodeConfiguration) throws(CLIError) {
        guard let settings = node.authority else { return nil }
        if let invalid = settings.hosts.first(where: { !CertificateAuthority.isValidHost($0) }) {
            throw CLIError(
                failure: "invalid --cert-host '\(invalid)'",
                cause: "expected a host name or an IP address, without a port",
                fix: "--cert-host n1.example.org"
            )
        }
        self.settings = settings
        name = node.name
        hosts = NodeConfiguration.certifiable(
            node.clientAddresses(of: node.listeners) + node.ownPeerAddresses,
            and: settings.hosts
        )
    }

    func issue(by role: AuthorityRole) throws(CLIError) -> TLSIdentity {
        let stored = try StoredAuthority(role, in: settings.directory)
        let now = time(nil)
        do {
            let issued = try stored.authority.issue(
                commonName: name,
                for: role == .peer ? .peer(hosts: hosts, uri: Self.peerURI) : .server(hosts: hosts),
                seconds: Double(settings.lifetimeSeconds)
            )
            return TLSIdentity(
                chain: try NIOSSLCertificate.fromPEMBytes(Array(issued.certificate.utf8)),
                key: try NIOSSLPrivateKey(bytes: Array(issued.key.utf8), format: .pem),
                freshPeriod: now..<now + settings.lifetimeSeconds / 3
            )
        } catch {
            throw CLIError(
                failure: "cannot issue a certificate with \(role.key(in: settings.directory))",
                cause: "\(error)",
                fix: "see docs/operations/certificates.md"
            )
        }
    }
}

extension NodeConfiguration {
    var ownPeerAddresses: [Address] {
        let named = (members + peerAddresses).filter { $0.name == name }.map(\.peer)
        return ([peer, peerAdvertised] + named).compactMap(\.self)
    }

    func clientAddresses(of listeners: [ListenerConfiguration]) -> [Address] {
        listeners.flatMap { [$0.address, $0.advertisedAddress] }
            + clientURLs.compactMap { Address(Address.authority($0[...])) }
    }

    /// The hosts that a certificate for these addresses names: loopback too, but no wildcard address.
    static func certifiable(_ addresses: [Address], and others: [String] = []) -> [String] {
        Set(addresses.map(\.host) + others + ["localhost", "127.0.0.1", "::1"])
            .filter(CertificateAuthority.isValidHost).sorted()
    }
}
