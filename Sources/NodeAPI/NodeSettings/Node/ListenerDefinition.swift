/// Parses one `--listener key=value,…`.
///
/// Security that it does not set is inherited from the node.
struct ListenerDefinition {
    private static let keys = [
        "protocol", "address", "name", "advertise", "tls", "auth", "cert-file", "key-file",
        "client-ca-file",
    ]

    private let definition: SettingValue
    private var fields: [String: SettingValue] = [:]

    init(_ definition: SettingValue) throws(CLIError) {
        self.definition = definition
        for item in definition.items {
            let key = item.text.prefix { $0 != "=" }.trimmed
            guard let equals = item.text.firstIndex(of: "="), Self.keys.contains(key) else {
                throw error(
                    "'\(item.text)' is not KEY=VALUE with a key from "
                        + Self.keys.joined(separator: ", "),
                    fix: Suggestion.nearest(to: key, among: Self.keys).map {
                        "did you mean '\($0)='?"
                    }
                )
            }
            var value = item.with(text: item.text[item.text.index(after: equals)...].trimmed)
            value.spelling = "the listener's \(key)"
            guard fields.updateValue(value, forKey: key) == nil else {
                throw error("'\(key)' is set twice", fix: "repeat --listener for each listener")
            }
        }
    }

    func listener(
        inheriting inherited: ListenerSecurity,
        _ settings: Settings
    ) throws(CLIError) -> ListenerConfiguration {
        guard let service = fields["protocol"], let address = fields["address"] else {
            throw error("a listener needs a protocol and an address")
        }
        var listener = ListenerConfiguration(try service.word(), address: try address.address())
        if let name = fields["name"] {
            let isPlain = name.text.allSatisfy {
                $0.isASCII && ($0.isLetter || $0.isNumber || "-_".contains($0))
            }
            guard isPlain, (1...63).contains(name.text.count) else {
                throw error("a name has 1 to 63 letters, digits, hyphens or underscores")
            }
            listener.name = name.text.lowercased()
        }
        if let advertise = fields["advertise"] {
            listener.advertised = try Address.advertised(advertise, port: listener.address.port)
        } else if listener.service == .kafka, listener.address.isWildcard {
            throw error(
                "Kafka clients connect to the advertised address, which cannot be a wildcard",
                fix: "add advertise=HOST:\(listener.address.port)"
            )
        }
        try secure(&listener, inherited, settings)
        return listener
    }

    private func secure(
        _ listener: inout ListenerConfiguration,
        _ inherited: ListenerSecurity,
        _ settings: Settings
    ) throws(CLIError) {
        var security = inherited
        let own = try ListenerSecurity.files(fields["cert-file"], fields["key-file"], settings)
        security.files = own ?? inherited.files
        let authority = try fields["client-ca-file"].map(settings.path)
        security.files?.clientAuthority = authority ?? inherited.files?.clientAuthority
        let namesFiles = own != nil || authority != nil
        let isPlainByDefault = listener.service == .http || listener.service == .dns
        let usesTLS =
            try fields["tls"]?.boolean()
            ?? (namesFiles || security.files != nil && !isPlainByDefault)
        let isOpen = isPlainByDefault && !usesTLS
        let authentication: ListenerSecurity.Authentication =
            try fields["auth"]?.word()
            ?? (authority != nil
                ? .certificate : isOpen ? .none : security.authentication(for: listener.service))
        if listener.service == .dns, usesTLS || authentication != .none {
            throw error(
                "a DNS listener has neither TLS nor authentication",
                fix: "remove tls, auth and the certificate files"
            )
        }
        if usesTLS, security.files == nil {
            throw error("TLS needs a certificate", fix: "add cert-file=FILE,key-file=FILE")
        }
        if !usesTLS, namesFiles {
            throw error("tls=off contradicts its certificate files", fix: "remove one or the other")
        }
        if authority != nil, authentication != .certificate {
            throw error(
                "client-ca-file has no effect without auth=certificate",
                fix: "remove one of them"
            )
        }
        if authentication == .certificate, !usesTLS || security.files?.clientAuthority == nil {
            throw error(
                "certificate authentication needs TLS and a CA file",
                fix: usesTLS ? "add client-ca-file=FILE" : "set auth explicitly, such as auth=none"
            )
        }
        if authentication == .password, listener.service != .kafka, listener.service != .resp {
            throw error(
                "auth=password applies only to Kafka listeners and the cache's",
                fix: "for etcd clients, run 'etcdctl auth enable'"
            )
        }
        if fields["auth"] != nil || authority != nil { security.isAuthenticationExplicit = true }
        security.apply(to: &listener, usesTLS: usesTLS, authentication: authentication)
    }

    private func error(_ cause: String, fix: String? = nil) -> CLIError {
        CLIError(
            failure: "invalid listener '\(definition.text)' in \(definition.label)",
            cause: cause,
            fix: fix
                ?? "--listener protocol=kafka,name=external,address=0.0.0.0:19092,"
                + "advertise=localhost:19092"
        )
    }
}
