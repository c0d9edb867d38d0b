/// The TLS files and authentication of a listener: the node's settings, or a `--listener`'s overrides.
struct ListenerSecurity {
    enum Authentication: String, CaseIterable {
        /// Anonymous clients are accepted; a password that is sent must still be right.
        case none

        /// SASL with SCRAM or PLAIN for Kafka, or the cache's AUTH command.
        case password
        case certificate
    }

    var files: ServerTLSFiles?
    var kafkaAuthentication: Authentication

    /// Whether `kafkaAuthentication` was set, and is not a default.
    var isAuthenticationExplicit: Bool
    var identifiesUserByCertificate = true

    init(_ settings: Settings) throws(CLIError) {
        let authority = settings[.clientCA]
        isAuthenticationExplicit = settings[.kafkaAuth] != nil
        files = try Self.files(settings[.certificate], settings[.key], settings)
        if let own = try SelfSignedFiles(settings, forPeers: false) {
            files = ServerTLSFiles(certificate: own.certificate, key: own.key, selfSigned: own)
        }
        if let directory = try AuthoritySettings(settings)?.directory {
            let issuer = AuthorityRole.client.certificate(in: directory)
            let key = AuthorityRole.client.key(in: directory)
            files = files ?? ServerTLSFiles(certificate: issuer, key: key)
            files?.optionalAuthority = issuer
        }
        if let authority {
            guard files != nil else {
                throw CLIError(
                    failure: "\(authority.label) requires --cert-file",
                    cause: "client certificates are checked only on TLS connections",
                    fix: "add --cert-file FILE --key-file FILE"
                )
            }
            files?.clientAuthority = try settings.path(authority)
            // etcd verifies certificates against its CA file, but logs users in only with this flag.
            identifiesUserByCertificate = !authority.spelling.lowercased().contains("trusted")
        }
        if let value = settings[EtcdSettings.clientCertificateAuth] {
            identifiesUserByCertificate = try value.boolean()
            if identifiesUserByCertificate, authority == nil {
                throw Self.missingAuthority(value.label, flag: "--trusted-ca-file")
            }
        }
        kafkaAuthentication =
            try settings[.kafkaAuth]?.word() ?? (authority == nil ? .none : .certificate)
        if kafkaAuthentication == .certificate, authority == nil {
            throw Self.missingAuthority("--kafka-auth certificate", flag: "--client-ca-file")
        }
    }

    static func files(
        _ certificate: SettingValue?,
        _ key: SettingValue?,
        _ settings: Settings
    ) throws(CLIError) -> ServerTLSFiles? {
        if let certificate, let key {
            return ServerTLSFiles(
                certificate: try settings.path(certificate),
                key: try settings.path(key)
            )
        }
        guard let given = certificate ?? key else { return nil }
        throw CLIError(
            failure: "\(given.label) requires \(certificate == nil ? "cert-file" : "key-file")",
            cause: "TLS needs both a certificate and its private key",
            fix: "--cert-file server.pem --key-file server.key"
        )
    }

    static func missingAuthority(_ requester: String, flag: String) -> CLIError {
        CLIError(
            failure: "\(requester) requires \(flag)",
            cause: "certificates are verified against the CAs in that file",
            fix: "add \(flag) FILE"
        )
    }

    /// What clients of the service must present unless the listener says otherwise.
    func authentication(for service: ListenerConfiguration.Service) -> Authentication {
        if service == .kafka { return kafkaAuthentication }
        return files?.clientAuthority == nil ? .none : .certificate
    }

    func apply(
        to listener: inout ListenerConfiguration,
        usesTLS: Bool,
        authentication: Authentication
    ) {
        listener.tls = usesTLS ? files : nil
        if authentication != .certificate { listener.tls?.clientAuthority = nil }
        listener.requiresPassword = authentication == .password
        listener.inheritsAuthentication = listener.service == .kafka && !isAuthenticationExplicit
        listener.identifiesUserByCertificate = identifiesUserByCertificate
    }
}
