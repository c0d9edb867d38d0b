/// Which of the certificates that a trusted CA has signed are accepted.
public struct CertificateRules: Sendable, Hashable {
    /// The path of a certificate revocation list.
    public var revocationList: String?

    /// Unless empty, the subject's common name must be one of these.
    public var commonNames: [String] = []

    /// Unless empty, the certificate must be valid for one of these hosts.
    public var hostnames: [String] = []

    public var isEmpty: Bool { self == CertificateRules() }

    init() {}

    /// Reads the rules for peers or for clients; without a CA they could not be enforced.
    init(_ settings: Settings, forPeers: Bool, hasAuthority: Bool) throws(CLIError) {
        let (list, names, hosts) =
            forPeers
            ? (EtcdSettings.peerCRL, EtcdSettings.peerCommonNames, EtcdSettings.peerHostnames)
            : (EtcdSettings.clientCRL, EtcdSettings.clientCommonNames, EtcdSettings.clientHostnames)
        if !hasAuthority, let given = [list, names, hosts].compactMap(settings.nonEmpty).first {
            let flag = forPeers ? "--peer-trusted-ca-file" : "--trusted-ca-file"
            var error = ListenerSecurity.missingAuthority(given.label, flag: flag)
            error.fix += ", and listen with TLS"
            throw error
        }
        if let name = settings.nonEmpty(names), let host = settings.nonEmpty(hosts) {
            throw CLIError(
                failure: "\(name.label) contradicts \(host.label)",
                cause: "certificates are allowed either by common name or by host name",
                fix: "remove one of them"
            )
        }
        revocationList = try settings.nonEmpty(list).map(settings.path)
        commonNames = settings.items(names).map(\.text).filter { !$0.isEmpty }
        hostnames = settings.items(hosts).map(\.text).filter { !$0.isEmpty }
    }
}
