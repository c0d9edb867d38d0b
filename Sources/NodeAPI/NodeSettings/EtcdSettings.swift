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
    static let clientCRL = Setting("client-crl-file")
    static let clientCommonNames = Setting("client-cert-allowed-cn", arity: .list)
    static let clientHostnames = Setting("client-cert-allowed-hostname", arity: .list)
    static let peerCRL = Setting("peer-crl-file")
    static let peerCommonNames = Setting("peer-cert-allowed-cn", arity: .list)
    static let peerHostnames = Setting("peer-cert-allowed-hostname", arity: .list)
    static let peerDiallingCertificate = Setting("peer-client-cert-file")
    static let peerDiallingKey = Setting("peer-client-key-file")
    static let peerSkipHostCheck = Setting("peer-skip-client-san-verification", arity: .boolean)
    static let autoTLS = Setting("auto-tls", arity: .boolean)
    static let peerAutoTLS = Setting("peer-auto-tls", arity: .boolean)
    static let selfSignedYears = Setting("self-signed-cert-validity")
    static let token = Setting("auth-token")
    static let tokenSeconds = Setting("auth-token-ttl")
    static let discoveryDomain = Setting("discovery-srv")
    static let discoverySuffix = Setting("discovery-srv-name")
    static let concurrentStreams = Setting("max-concurrent-streams")
    static let gateway = Setting("enable-grpc-gateway", arity: .boolean)

    /// The settings that give peer addresses as URLs.
    static let peerURLs = [listenPeers, advertisePeers, initialCluster]

    /// Settings that are honoured with etcd's meaning.
    static let translated = [
        listenClients, listenHTTPClients, advertiseClients, listenMetrics, listenPeers,
        advertisePeers, initialCluster, initialState, initialToken, clientCertificateAuth,
        peerCertificateAuth, clientCRL, clientCommonNames, clientHostnames, peerCRL,
        peerCommonNames, peerHostnames, peerDiallingCertificate, peerDiallingKey, peerSkipHostCheck,
        autoTLS, peerAutoTLS, selfSignedYears, token, tokenSeconds, discoveryDomain,
        discoverySuffix, concurrentStreams, gateway,
    ]

    /// Other names for Martlet's own settings.
    static let aliases: [String: Setting] = [
        "config-file": .config, "trusted-ca-file": .clientCA, "peer-trusted-ca-file": .peerCA,
        "experimental-watch-progress-notify-interval": .progressInterval,
        "experimental-peer-skip-client-san-verification": peerSkipHostCheck,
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
        "grpc-keepalive-min-time", "grpc-keepalive-interval",
        "grpc-keepalive-timeout", "raft-read-timeout", "raft-write-timeout", "v2-deprecation",
        "discovery-fallback", "discovery-proxy", "discovery-dial-timeout",
        "discovery-request-timeout", "discovery-keepalive-time", "discovery-keepalive-timeout",
        "metrics", "logger", "log-outputs", "log-output",
        "log-package-levels", "log-rotation-config-json", "feature-gates", "max-learners",
        "proxy-failure-wait", "proxy-refresh-interval", "proxy-dial-timeout", "proxy-write-timeout",
        "proxy-read-timeout", "corrupt-check-time", "compact-hash-check-time", "enable-v2v3",
        "compaction-batch-limit", "compaction-sleep-interval", "downgrade-check-time",
        "warning-apply-duration", "warning-unary-request-duration",
        "bootstrap-defrag-threshold-megabytes", "distributed-tracing-address",
        "distributed-tracing-service-name", "distributed-tracing-instance-id",
        "distributed-tracing-sampling-rate", "snapshot-catch-up-entries", "client-cert-file",
        "client-key-file", "cluster-active-size", "cluster-remove-delay", "cluster-sync-interval",
        "max-result-buffer", "max-retry-attempts", "peer-election-timeout",
        "peer-heartbeat-interval", "retry-interval",
    ]

    static let ignoredBooleans: Set<String> = [
        "initial-election-tick-advance", "socket-reuse-port",
        "socket-reuse-address", "strict-reconfig-check", "pre-vote", "enable-v2", "enable-pprof",
        "enable-log-rotation", "debug", "unsafe-no-fsync", "initial-corrupt-check",
        "compact-hash-check-enabled", "enable-lease-checkpoint", "enable-lease-checkpoint-persist",
        "memory-mlock", "txn-mode-write-with-shared-buffer", "stop-grpc-service-on-defrag",
        "enable-distributed-tracing", "set-member-localaddr", "discovery-insecure-transport",
        "discovery-insecure-skip-tls-verify",
    ]

    /// A setting that cannot be ignored, because security or membership would differ from the intent.
    struct Unsupported: Sendable {
        /// The value that asks for what Martlet does anyway, if there is one.
        var harmless: String?
        var cause: String
        var fix: String

        func accepts(_ text: String) -> Bool { text.isEmpty || text == harmless }
    }

    static let unsupported: [String: Unsupported] = {
        let discovery = Unsupported(
            cause: "Martlet does not register with a discovery service",
            fix: "list the founding members in --initial-cluster, or in DNS for --discovery-srv"
        )
        let hosts = Unsupported(
            harmless: "*",
            cause: "the etcd port serves programs under any name, and no other site's pages",
            fix: "require client certificates with --client-cert-auth, or use a reverse proxy"
        )
        return [
            "discovery": discovery, "discovery-endpoints": discovery, "discovery-token": discovery,
            "discovery-cacert": discovery, "discovery-cert": discovery, "discovery-key": discovery,
            "discovery-user": discovery, "discovery-password": discovery,
            "discovery-config": discovery, "cors": hosts, "host-whitelist": hosts,
            "bcrypt-cost": Unsupported(
                harmless: "10",
                cause: "new passwords are hashed with PBKDF2 at a fixed cost",
                fix: "remove the setting; to do without passwords, use --client-cert-auth"
            ),
            "proxy": Unsupported(
                harmless: "off",
                cause: "Martlet has no v2 proxy mode",
                fix: "connect clients to any node, directly or through a TCP load balancer"
            ),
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
        case .unsupported: false
        }
    }
}
