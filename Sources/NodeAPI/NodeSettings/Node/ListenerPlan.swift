/// Collects a node's client listeners from Martlet's address settings, etcd's URLs and `--listener`.
struct ListenerPlan {
    private(set) var listeners: [ListenerConfiguration] = []

    /// The URLs that MemberList reports for this node.
    private(set) var clientURLs: [String] = []
    private(set) var warnings: [SettingWarning] = []

    /// The setting that opened each listener, for error messages.
    private var labels: [String] = []
    private let settings: Settings
    private let security: ListenerSecurity

    init(_ settings: Settings, peer: Address?) throws(CLIError) {
        self.settings = settings
        security = try ListenerSecurity(settings)
        for value in settings.items(.etcd) {
            try add(.etcd, at: try value.address(), usesTLS: security.files != nil, from: value)
        }
        try addURLs(EtcdSettings.listenClients, as: .etcd)
        clientURLs = try advertisedClientURLs()
        try addURLs(EtcdSettings.listenHTTPClients, as: .etcd)
        try addKafkaListeners()
        for value in settings.items(.http) {
            try add(.http, at: try value.address(), usesTLS: false, from: value)
        }
        try addURLs(EtcdSettings.listenMetrics, as: .http)
        try addServiceListeners()
        for value in settings.values(.listener) {
            let listener = try ListenerDefinition(value).listener(inheriting: security, settings)
            try add(listener, label: value.label)
            if listener.service == .etcd { clientURLs.append(listener.url) }
        }
        if let peer { try requireFree(peer, for: "--peer") }
        try warnOfPlainText()
    }

    /// An empty value turns off a port that a source of lower priority names.
    private mutating func addServiceListeners() throws(CLIError) {
        for value in settings.items(.resp) where !value.text.isEmpty {
            try add(.resp, at: try value.address(), usesTLS: security.files != nil, from: value)
            listeners[listeners.count - 1].isOptional = settings[.resp] == nil
        }
        for value in settings.items(.dns) where !value.text.isEmpty {
            try add(.dns, at: try value.address(), usesTLS: false, from: value)
        }
        for value in settings.items(.xds) where !value.text.isEmpty {
            try add(.xds, at: try value.address(), usesTLS: security.files != nil, from: value)
        }
    }

    private mutating func addURLs(
        _ setting: Setting,
        as service: ListenerConfiguration.Service
    ) throws(CLIError) {
        for value in settings.items(setting) {
            let url = try EtcdURL(value)
            guard !url.isSecure || security.files != nil else {
                throw CLIError(
                    failure: "\(url) in \(value.label) requires --cert-file and --key-file",
                    cause: "an https:// listener needs a certificate",
                    fix: "add --cert-file FILE --key-file FILE, or use http://"
                )
            }
            try add(service, at: url.listenAddress, usesTLS: url.isSecure, from: value)
            listeners[listeners.count - 1].host = url.address.host
        }
    }

    private func advertisedClientURLs() throws(CLIError) -> [String] {
        let scheme = listeners.first?.tls == nil ? "http" : "https"
        var urls: [String] = []
        for value in settings.items(.etcdAdvertised) {
            let port = listeners.first?.address.port ?? 2379
            urls.append("\(scheme)://\(try Address.advertised(value, port: port))")
        }
        for value in settings.items(EtcdSettings.advertiseClients) {
            urls.append("\(try EtcdURL(value))")
        }
        return urls.isEmpty ? listeners.map(\.url) : urls
    }

    private mutating func addKafkaListeners() throws(CLIError) {
        let addresses = settings.items(.kafka)
        let advertised = settings.items(.kafkaAdvertised)
        if let first = advertised.first, advertised.count != addresses.count {
            throw CLIError(
                failure:
                    "\(first.label) has \(advertised.count) values and --kafka has \(addresses.count)",
                cause: "advertised addresses are paired with --kafka addresses in order",
                fix: "give one for each --kafka; a --listener has its own advertise=HOST:PORT"
            )
        }
        for (index, value) in addresses.enumerated() {
            let address = try value.address()
            guard !advertised.isEmpty || !address.isWildcard else {
                throw CLIError(
                    failure: "\(value.label) \(address) requires --kafka-advertised",
                    cause:
                        "Kafka clients connect to the advertised address, which cannot be a wildcard",
                    fix: "--kafka-advertised HOST:\(address.port), where clients can reach HOST"
                )
            }
            try add(.kafka, at: address, usesTLS: security.files != nil, from: value)
            guard !advertised.isEmpty else { continue }
            listeners[listeners.count - 1].advertised =
                try Address.advertised(advertised[index], port: address.port)
        }
    }

    /// Adds a listener with the node's security, named `default`, `default-2` and so on.
    private mutating func add(
        _ service: ListenerConfiguration.Service,
        at address: Address,
        usesTLS: Bool,
        from value: SettingValue
    ) throws(CLIError) {
        var listener = ListenerConfiguration(service, address: address)
        let authentication = security.authentication(for: service)
        security.apply(to: &listener, usesTLS: usesTLS, authentication: authentication)
        try add(listener, label: value.label)
    }

    private mutating func add(_ listener: ListenerConfiguration, label: String) throws(CLIError) {
        var listener = listener
        let others = listeners.filter { $0.service == listener.service }.map(\.name)
        if listener.name == ListenerConfiguration.defaultName, others.contains(listener.name) {
            listener.name += "-\(others.count + 1)"
        }
        guard !others.contains(listener.name) else {
            throw CLIError(
                failure: "two \(listener.service) listeners are named '\(listener.name)'",
                cause: "a name identifies the same listener on every node",
                fix: "give each listener its own name"
            )
        }
        try requireFree(listener.address, for: label)
        listeners.append(listener)
        labels.append(label)
    }

    private func requireFree(_ address: Address, for label: String) throws(CLIError) {
        guard let index = listeners.firstIndex(where: { $0.address == address }) else { return }
        let next = Address(
            host: address.host,
            port: address.port < 65_535 ? address.port + 1 : 1_024
        )
        throw CLIError(
            failure: "\(labels[index]) and \(label) are both \(address)",
            cause: "each listener needs its own port",
            fix: "change one of them, for example to \(next)"
        )
    }

    /// etcd serves an `http://` URL in plain text even if it has a certificate, and warns.
    private mutating func warnOfPlainText() throws(CLIError) {
        guard security.files != nil else { return }
        for value in settings.items(EtcdSettings.listenClients) where try !EtcdURL(value).isSecure {
            let message = "\(value.text) is served in plain text: use https:// for TLS"
            warnings.append(SettingWarning(setting: value.label, message: message))
        }
    }
}
