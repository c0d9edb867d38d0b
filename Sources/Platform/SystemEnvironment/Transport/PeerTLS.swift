internal import MartletHost
public import MartletModel
public import NIOSSL
internal import Synchronization

/// Mutual TLS between nodes: both sides present a certificate signed by the cluster's CA.
///
/// An update applies to the connections opened after it.
public final class PeerTLS: Sendable {
    private let contexts: Mutex<Contexts>

    /// Whether a peer's certificate must contain the URI of the member that the peer claims to be.
    public let verifiesMemberID: Bool

    /// Whether the certificate of a peer that connects must name its host.
    let verifiesHost: Bool
    public let filter: CertificateFilter?

    /// Set while peers may connect in plain text, and are dialled so if TLS fails.
    let plaintext: PlaintextFallback?

    private struct Contexts: Sendable {
        let client: NIOSSLContext
        let server: NIOSSLContext

        init(_ configuration: TLSConfiguration, dialling: TLSConfiguration?) throws {
            client = try NIOSSLContext(configuration: dialling ?? configuration)
            // With full verification NIOSSL would require the source IP address in the certificate.
            // Instead, `PeerReceiver` checks the names once the hello says which node is connecting.
            var accepting = configuration
            if case .fullVerification = accepting.certificateVerification {
                accepting.certificateVerification = .noHostnameVerification
            }
            server = try NIOSSLContext(configuration: accepting)
        }
    }

    /// Takes results of `configuration(chain:key:authorities:)`; `dialling` is for outgoing connections.
    public init(
        _ configuration: TLSConfiguration,
        dialling: TLSConfiguration? = nil,
        verifiesMemberID: Bool = false,
        verifiesHost: Bool = true,
        filter: CertificateFilter? = nil,
        plaintext: PlaintextFallback? = nil
    ) throws {
        self.plaintext = plaintext
        self.verifiesHost = verifiesHost
        self.filter = filter
        self.verifiesMemberID = verifiesMemberID
        contexts = Mutex(try Contexts(configuration, dialling: dialling))
    }

    /// Why an update was rejected: peers that verify member IDs would no longer accept the node.
    public struct OtherMember: Error, CustomStringConvertible {
        let member: NodeID

        public var description: String {
            "the new peer certificate does not name '\(PeerTLS.uri(of: member))'"
        }
    }

    static let uriPrefix = "urn:martlet:member:"

    /// The subject alternative name that binds a certificate to a member.
    public static func uri(of member: NodeID) -> String { uriPrefix + member.hex }

    /// The members that a certificate was issued for; usually one or none.
    public static func members(of certificate: NIOSSLCertificate) -> [NodeID] {
        CertificateNames(certificate).members
    }

    private static func members(of configuration: TLSConfiguration) -> [NodeID] {
        guard case .certificate(let own) = configuration.certificateChain.first else { return [] }
        return members(of: own)
    }

    /// Whether this node's own certificate would pass a peer's check of the member ID.
    public func isIssued(for member: NodeID) -> Bool {
        [client, server].allSatisfy { Self.members(of: $0.configuration).contains(member) }
    }

    /// Returns why the holder of `certificate` may not act as `member`, or nil if it may.
    func mismatch(of certificate: NIOSSLCertificate?, with member: NodeID) -> String? {
        guard verifiesMemberID, certificate.map(Self.members)?.contains(member) != true
        else { return nil }
        return "the certificate of node \(member.hex) does not name '\(Self.uri(of: member))'"
    }

    public func update(_ configuration: TLSConfiguration, dialling: TLSConfiguration? = nil) throws
    {
        if verifiesMemberID, let member = Self.members(of: client.configuration).first,
            ![configuration, dialling ?? configuration].allSatisfy({
                Self.members(of: $0).contains(where: isIssued)
            })
        {
            throw OtherMember(member: member)
        }
        let fresh = try Contexts(configuration, dialling: dialling)
        contexts.withLock { $0 = fresh }
    }

    /// The context for dialling a peer, whose certificate must name the host that was dialled.
    public var client: NIOSSLContext { contexts.withLock { $0.client } }

    private var server: NIOSSLContext { contexts.withLock { $0.server } }

    func acceptingHandler() -> NIOSSLServerHandler {
        filter?.acceptingHandler(server) ?? NIOSSLServerHandler(context: server)
    }

    func diallingHandler(hostname: String?) throws -> NIOSSLClientHandler {
        try filter?.diallingHandler(client, hostname: hostname)
            ?? NIOSSLClientHandler(context: client, serverHostname: hostname)
    }

    /// The configuration for dialling a peer; without `authorities`, no certificate is verified.
    public static func configuration(
        chain: [NIOSSLCertificate],
        key: NIOSSLPrivateKey,
        authorities: [NIOSSLCertificate]?
    ) throws -> TLSConfiguration {
        var configuration = TLSConfiguration.makeClientConfiguration()
        configuration.minimumTLSVersion = .tlsv13
        configuration.certificateChain = chain.map { .certificate($0) }
        configuration.privateKey = .privateKey(key)
        configuration.trustRoots = try TLSPolicy.trustRoots(authorities ?? [])
        TLSPolicy.enableKeyTypes(in: &configuration)
        configuration.certificateVerification = authorities == nil ? .none : .fullVerification
        return configuration
    }
}
