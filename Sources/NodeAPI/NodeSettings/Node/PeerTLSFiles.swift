/// The PEM files and certificate checks for TLS between nodes.
public struct PeerTLSFiles: Sendable, Hashable {
    public var certificate: String
    public var key: String

    /// Both are set if outgoing connections present another certificate.
    public var diallingCertificate: String?
    public var diallingKey: String?

    /// Nil only with `--peer-auto-tls`, which encrypts connections without authenticating them.
    public var authority: String?

    /// Set if the node creates `certificate` and `key`.
    public var selfSigned: SelfSignedFiles?
    public var rules: CertificateRules

    /// Whether each peer's certificate must contain its member ID.
    public var verifiesMemberID: Bool

    /// Whether the certificate of a peer that connects must name its host.
    public var verifiesHost: Bool

    /// Nil if nodes connect in plain text.
    init?(_ settings: Settings) throws(CLIError) {
        let verifiesMemberID = try settings[.peerVerifyMemberID]?.boolean() ?? false
        let issuer = try AuthoritySettings(settings)?.directory
        authority =
            try settings[.peerCA].map(settings.path) ?? issuer.map(AuthorityRole.peer.certificate)
        rules = try CertificateRules(settings, forPeers: true, hasAuthority: authority != nil)
        let skipsHost = try settings.nonEmpty(EtcdSettings.peerSkipHostCheck)?.boolean() ?? false
        verifiesHost = authority != nil && !skipsHost
        selfSigned = try SelfSignedFiles(settings, forPeers: true)

        let dialling = [EtcdSettings.peerDiallingCertificate, EtcdSettings.peerDiallingKey]
        diallingCertificate = try settings.nonEmpty(dialling[0]).map(settings.path)
        diallingKey = try settings.nonEmpty(dialling[1]).map(settings.path)
        let own: [Setting] = [.peerCertificate, .peerKey]
        let isIssued = issuer != nil && selfSigned == nil && own.allSatisfy { settings[$0] == nil }
        if isIssued, verifiesMemberID { throw Self.unboundByIssuer }
        var required: [Setting] =
            (selfSigned == nil && !isIssued ? own : []) + (issuer == nil ? [.peerCA] : [])
        if dialling.contains(where: { settings.nonEmpty($0) != nil }) { required += dialling }

        let ownCertificate =
            try settings[.peerCertificate].map(settings.path)
            ?? issuer.map(AuthorityRole.peer.certificate)
        let ownKey = try settings[.peerKey].map(settings.path) ?? issuer.map(AuthorityRole.peer.key)
        let missing = required.filter { settings.nonEmpty($0) == nil }
        let isMutual = try settings[EtcdSettings.peerCertificateAuth]?.boolean() ?? false
        guard missing.isEmpty || missing == required && !isMutual && !verifiesMemberID else {
            throw Self.incomplete("missing \(missing.map(\.flag).joined(separator: " and "))")
        }
        guard let certificate = selfSigned?.certificate ?? ownCertificate,
            let key = selfSigned?.key ?? ownKey
        else { return nil }
        self.certificate = certificate
        self.key = key
        self.verifiesMemberID = verifiesMemberID
    }

    private static let unboundByIssuer = CLIError(
        failure: "--peer-verify-member-id contradicts --ca-dir",
        cause: "a node that holds the CA's key can issue a certificate for any member",
        fix:
            "remove it, or give the node --peer-cert-file and --peer-key-file instead of the CA's key"
    )

    static func incomplete(_ failure: String) -> CLIError {
        CLIError(
            failure: failure,
            cause: "TLS between nodes is mutual, so it needs a certificate, a key and a CA file",
            fix: "--peer-cert-file n1.pem --peer-key-file n1.key --peer-ca-file ca.pem"
        )
    }
}
