/// How each setting of etcd 3.4 to 3.6 is treated, unless Martlet has one of the same name.
enum EtcdSettings {
    static let listenClients = Setting("listen-client-urls", arity: .list)
    static let listenHTTPClients = Setting("listen-client-http-urls", arity: .list)
    static let advertiseClients = Setting("advertise-client-urls", arity: .list)
    static let listenMetrics = Setting("listen-metrics-urls", arity: .list)
    static let listenPeers = Setting("listen-peer-urls", arity: .list)
    static let advertisePeers = Setting("initial-advertise-peer-urls", arity: .list)
    static let initialCluster = Setting("initial-cluster", arity: .list)
    static let initialState = Setting("initial-cluster-state")
    static let initialToken = Setting("initial-cluster-token")
    static let clientCertificateAuth = Setting("client-cert-auth", arity: .boolean)
    static let peerCertificateAuth = Setting("peer-client-cert-auth", arity: .boolean)

    /// Settings that are honoured with etcd's meaning.
    static let translated = [
        listenClients, listenHTTPClients, advertiseClients, listenMetrics, listenPeers,
        advertisePeers, initialCluster, initialState, initialToken, clientCertificateAuth,
        peerCertificateAuth,
    ]

    /// Other names for Martlet's own settings.
    static let aliases: [String: Setting] = [
        "config-file": .config, "trusted-ca-file": .clientCA, "peer-trusted-ca-file": .peerCA,
        "experimental-watch-progress-notify-interval": .progressInterval,
    ]

    /// Pairs that configure the same thing, so a higher-priority source overrides both.
    static let counterparts: [(own: Setting, etcd: Setting)] = [
        (.etcd, listenClients), (.etcdAdvertised, advertiseClients), (.http, listenMetrics),
        (.peer, listenPeers), (.peerAdvertised, advertisePeers), (.cluster, initialCluster),
    ]

    /// Tuning, logging and tracing settings that have no meaning in Martlet.
    ///
    /// etcd 3.6 dropped the `experimental-` prefix from many; both spellings are accepted.
    static let ignoredValues: Set<String> = [
        "wal-dir", "snapshot-count", "snapshot-catchup-entries", "max-snapshots", "max-wals",
        "backend-bbolt-freelist-type", "backend-batch-interval", "backend-batch-limit",
        "max-concurrent-streams", "grpc-keepalive-min-time", "grpc-keepalive-interval",
        "grpc-keepalive-timeout", "raft-read-timeout", "raft-write-timeout", "v2-deprecation",
        "discovery-fallback", "discovery-proxy", "discovery-srv-name", "discovery-dial-timeout",
        "discovery-request-timeout", "discovery-keepalive-time", "discovery-keepalive-timeout",
        "self-signed-cert-validity", "metrics", "logger", "log-outputs", "log-output",
        "log-package-levels", "log-rotation-config-json", "feature-gates", "max-learners",
        "proxy-failure-wait", "proxy-refresh-interval", "proxy-dial-timeout", "proxy-write-timeout",
        "proxy-read-timeout", "corrupt-check-time", "compact-hash-check-time", "enable-v2v3",
        "compaction-batch-limit", "compaction-sleep-interval", "downgrade-check-time",
        "warning-apply-duration", "warning-unary-request-duration",
        "bootstrap-defrag-threshold-megabytes", "distributed-tracing-address",
        "distributed-tracing-service-name", "distributed-tracing-instance-id",
        "distributed-tracing-sampling-rate",
    ]

    static let ignoredBooleans: Set<String> = [
        "initial-election-tick-advance", "enable-grpc-gateway", "socket-reuse-port",
        "socket-reuse-address", "strict-reconfig-check", "pre-vote", "enable-v2", "enable-pprof",
        "enable-log-rotation", "debug", "unsafe-no-fsync", "initial-corrupt-check",
        "compact-hash-check-enabled", "enable-lease-checkpoint", "enable-lease-checkpoint-persist",
        "memory-mlock", "txn-mode-write-with-shared-buffer", "stop-grpc-service-on-defrag",
        "enable-distributed-tracing", "set-member-localaddr",
    ]

    /// A setting that cannot be ignored, because security or membership would differ from the intent.
    struct Unsupported: Sendable {
        /// The value that asks for what Martlet does anyway, if there is one.
        var harmless: String?
        var cause: String
        var fix = "remove the setting"

        var isBoolean: Bool { harmless == "false" }

        func accepts(_ text: String) -> Bool {
            text.isEmpty || text == harmless || isBoolean && SettingValue.boolean(text) == false
        }
    }

    static let unsupported: [String: Unsupported] = {
        let generated = Unsupported(
            harmless: "false",
            cause: "Martlet does not generate self-signed certificates",
            fix: "create certificates as docs/operations/certificates.md describes"
        )
        let revocation = Unsupported(
            cause: "Martlet does not check certificate revocation lists",
            fix: "use short-lived certificates, or rotate the CA; then remove the setting"
        )
        let names = Unsupported(
            cause: "Martlet does not restrict certificates by a list of names",
            fix: "use a CA that signs only the allowed certificates; then remove the setting"
        )
        let outgoing = Unsupported(
            cause: "a node uses --peer-cert-file for both accepted and outgoing connections",
            fix: "give that certificate both serverAuth and clientAuth; then remove the setting"
        )
        let discovery = Unsupported(
            cause: "Martlet does not discover its founding members",
            fix: "list them in --initial-cluster"
        )
        let hosts = Unsupported(harmless: "*", cause: "Martlet does not filter by origin or host")
        return [
            "auto-tls": generated, "peer-auto-tls": generated,
            "client-crl-file": revocation, "peer-crl-file": revocation,
            "client-cert-allowed-hostname": names, "peer-cert-allowed-cn": names,
            "peer-cert-allowed-hostname": names, "client-cert-file": outgoing,
            "client-key-file": outgoing, "peer-client-cert-file": outgoing,
            "peer-client-key-file": outgoing, "discovery": discovery, "discovery-srv": discovery,
            "discovery-endpoints": discovery, "discovery-token": discovery,
            "cors": hosts, "host-whitelist": hosts,
            "peer-skip-client-san-verification": Unsupported(
                harmless: "false",
                cause: "a peer's certificate must name its address"
            ),
            "auth-token": Unsupported(harmless: "simple", cause: "Martlet does not issue JWTs"),
            "auth-token-ttl": Unsupported(harmless: "300", cause: "idle tokens expire after 300 s"),
            "bcrypt-cost": Unsupported(
                harmless: "10",
                cause: "the cost of password hashes is fixed"
            ),
            "proxy": Unsupported(harmless: "off", cause: "Martlet has no v2 proxy mode"),
        ]
    }()
}

/// What a flag, variable or file key refers to.
enum SettingName {
    case own(Setting)

    /// An etcd-only name for a setting that is honoured.
    case etcd(Setting)
    case ignored(name: String, isBoolean: Bool)
    case unsupported(EtcdSettings.Unsupported)

    init?(_ name: String) {
        let prefix = "experimental-"
        let stable = name.hasPrefix(prefix) ? String(name.dropFirst(prefix.count)) : name
        let translated = EtcdSettings.translated.first { $0.name == name }
        if let setting = Setting.all.first(where: { $0.name == name }) {
            self = .own(setting)
        } else if let setting = translated ?? EtcdSettings.aliases[name] {
            self = .etcd(setting)
        } else if let rule = EtcdSettings.unsupported[stable] {
            self = .unsupported(rule)
        } else if EtcdSettings.ignoredValues.contains(stable) {
            self = .ignored(name: name, isBoolean: false)
        } else if EtcdSettings.ignoredBooleans.contains(stable) {
            self = .ignored(name: name, isBoolean: true)
        } else {
            return nil
        }
    }

    /// Turns `DATA_DIR` into `data-dir`.
    static func name(ofVariable suffix: Substring) -> String {
        String(suffix.lowercased().map { $0 == "_" ? "-" : $0 })
    }

    static func suggestion(for name: String) -> String? {
        let names = (Setting.all + EtcdSettings.translated).map(\.name) + EtcdSettings.aliases.keys
        return Suggestion.nearest(to: name, among: names)
    }

    var isBoolean: Bool {
        switch self {
        case .own(let setting), .etcd(let setting): setting.arity == .boolean
        case .ignored(_, let isBoolean): isBoolean
        case .unsupported(let rule): rule.isBoolean
        }
    }
}
