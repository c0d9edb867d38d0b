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
        authority = try settings[.peerCA].map(settings.path)
        rules = try CertificateRules(settings, forPeers: true, hasAuthority: authority != nil)
        let skipsHost = try settings.nonEmpty(EtcdSettings.peerSkipHostCheck)?.boolean() ?? false
        verifiesHost = authority != nil && !skipsHost
        selfSigned = try SelfSignedFiles(settings, forPeers: true)

        let dialling = [EtcdSettings.peerDiallingCertificate, EtcdSettings.peerDiallingKey]
        diallingCertificate = try settings.nonEmpty(dialling[0]).map(settings.path)
        diallingKey = try settings.nonEmpty(dialling[1]).map(settings.path)
        var required: [Setting] =
            selfSigned == nil ? [.peerCertificate, .peerKey, .peerCA] : [.peerCA]
        if dialling.contains(where: { settings.nonEmpty($0) != nil }) { required += dialling }

        let ownCertificate = try settings[.peerCertificate].map(settings.path)
        let ownKey = try settings[.peerKey].map(settings.path)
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

    static func incomplete(_ failure: String) -> CLIError {
        CLIError(
            failure: failure,
            cause: "TLS between nodes is mutual, so it needs a certificate, a key and a CA file",
            fix: "--peer-cert-file n1.pem --peer-key-file n1.key --peer-ca-file ca.pem"
        )
    }
}
