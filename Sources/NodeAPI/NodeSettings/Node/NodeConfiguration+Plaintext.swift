extension Setting {
    static let allowPlaintext = Setting(
        "allow-plaintext",
        "",
        arity: .boolean,
        default: "false",
        "Serve plain text on the TLS ports too, and use it with peers that lack TLS, while a running cluster is being secured."
    )
}

extension NodeConfiguration {
    /// Whether only the holder of a peer certificate can act as a node.
    public var authenticatesPeers: Bool { peerTLS?.authority != nil && !allowsPlaintext }

    /// The ways in which a listener serves its clients: as configured, and then in plain text if allowed.
    public func variants(of listener: ListenerConfiguration) -> [ListenerConfiguration] {
        allowsPlaintext && listener.tls != nil ? [listener, listener.withoutTLS] : [listener]
    }

    /// The listener as its least protected clients find it, by which its exposure is judged.
    public func weakestVariant(of listener: ListenerConfiguration) -> ListenerConfiguration {
        allowsPlaintext ? listener.withoutTLS : listener
    }

    /// Reads `--allow-plaintext`; the listeners and peer certificates must be set.
    mutating func readAllowPlaintext(from settings: Settings) throws(CLIError) {
        guard let value = settings[.allowPlaintext], try value.boolean() else { return }
        guard peerTLS != nil || listeners.contains(where: { $0.tls != nil }) else {
            throw CLIError(
                failure: "\(value.label) requires certificates",
                cause: "it applies to ports with TLS, and this node has none",
                fix: "add them as docs/operations/secure.md describes, or remove \(value.label)"
            )
        }
        guard peerTLS?.verifiesMemberID != true else {
            throw CLIError(
                failure: "\(value.label) contradicts \(Setting.peerVerifyMemberID.flag)",
                cause: "a peer that connects in plain text has no certificate to verify",
                fix: "verify member IDs once no node allows plain text"
            )
        }
        allowsPlaintext = true
        let message =
            "the TLS ports also serve plain text, without encryption or certificate checks: "
            + "remove this setting once all nodes and clients use TLS"
        warnings.append(SettingWarning(setting: value.label, message: message))
    }
}

extension ListenerConfiguration {
    /// What a plain-text connection is served as, so that it gets nothing that depends on TLS.
    public var withoutTLS: ListenerConfiguration {
        var listener = self
        listener.tls = nil
        return listener
    }
}
