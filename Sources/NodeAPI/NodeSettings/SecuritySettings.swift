/// The settings whose absence weakens a node, so that an empty one must stop it.
///
/// An empty value is usually a variable that a script or template did not set.
enum SecuritySettings {
    private static let clientTLS: [Setting] = [
        .certificate, .key, .clientCA, .tlsMinVersion, .cipherSuites, EtcdSettings.autoTLS,
        EtcdSettings.clientCertificateAuth, EtcdSettings.clientCRL, EtcdSettings.clientCommonNames,
        EtcdSettings.clientHostnames,
    ]

    private static let peerTLS: [Setting] = [
        .peerCertificate, .peerKey, .peerCA, .peerVerifyMemberID, EtcdSettings.peerAutoTLS,
        EtcdSettings.peerCertificateAuth, EtcdSettings.peerCRL, EtcdSettings.peerCommonNames,
        EtcdSettings.peerHostnames, EtcdSettings.peerDiallingCertificate,
        EtcdSettings.peerDiallingKey,
    ]

    /// An empty Vault namespace is the root namespace.
    static let all: [Setting] =
        clientTLS + peerTLS + [
            .config, .listener, .allowAnonymous, .adminAPI, .kafkaAuth, .kafkaSessionLifetime,
            .xdsCertificateLifetime, .objectStoreEndpoint, .objectStoreCA, .objectStoreCredentials,
            .objectStoreAuth, .backupOldKeyFile, EtcdSettings.token, EtcdSettings.tokenSeconds,
            EtcdSettings.gateway, .authorityDirectory, .certificateLifetime,
            .initialAdminPasswordFile,
        ]
        + Setting.all.filter {
            ["oidc-", "encryption-"].contains(where: $0.name.hasPrefix) && $0 != .vaultNamespace
        }

    /// Whether a flag, key or variable of this name sets one of them.
    static func contains(_ key: String) -> Bool {
        switch SettingName(key) {
        case .own(let setting), .etcd(let setting): all.contains(setting)
        case .ignored, .unsupported, nil: false
        }
    }

    /// Fails for the first one that is empty.
    ///
    /// etcd's sample files list the TLS settings without values. They pass where etcd's URLs ask for plain
    /// text, because a value would not turn TLS on either.
    static func checkNoneIsEmpty(in layer: SettingsLayer, isEtcd: Bool) throws(CLIError) {
        func isPlain(_ settings: [Setting]) -> Bool {
            let urls = settings.flatMap { layer.values[$0] ?? [] }.map(\.text)
            return isEtcd && urls.contains { $0.contains("http://") }
                && !urls.contains { $0.contains(Address.secureScheme) }
        }
        let unused =
            (isPlain([EtcdSettings.listenClients, EtcdSettings.listenHTTPClients]) ? clientTLS : [])
            + (isPlain(EtcdSettings.peerURLs) ? peerTLS : [])
        for setting in all where !unused.contains(setting) {
            for value in layer.values[setting] ?? [] { try value.checkIsNotEmpty() }
        }
    }
}

extension SettingValue {
    /// A list of empty items is empty too.
    func checkIsNotEmpty() throws(CLIError) {
        guard text.allSatisfy({ $0.isWhitespace || $0 == "," }) else { return }
        throw CLIError(
            failure: "\(label) is empty",
            cause: "it is a security setting; perhaps a shell variable was not set",
            fix: "give a value, or remove the setting"
        )
    }
}
