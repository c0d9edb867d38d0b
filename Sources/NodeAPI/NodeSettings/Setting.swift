/// One node setting.
///
/// Its name is the flag, the file key and, in upper case, the variable.
public struct Setting: Sendable, Hashable {
    public enum Arity: Sendable {
        /// A flag that needs no value.
        case boolean
        case single

        /// May be repeated; the values accumulate.
        case list
    }

    public let name: String
    public let arity: Arity

    /// The placeholder in help text.
    public let valueName: String
    public let defaultText: String?
    public let help: String

    init(
        _ name: String,
        _ valueName: String = "",
        arity: Arity = .single,
        default defaultText: String? = nil,
        _ help: String = ""
    ) {
        self.name = name
        self.arity = arity
        self.valueName = valueName
        self.defaultText = defaultText
        self.help = help
    }

    public var flag: String { "--\(name)" }

    /// Martlet's own settings, in the order of the help text.
    public static let all: [Setting] = [
        dev, config, name, dataDirectory, markerFile, cluster, clusterToken, join, peer,
        peerAdvertised, peerAddresses, rack, region,
        holdFeatureLevel, forceNewCluster, recreateLostPartitions,
        etcd, etcdAdvertised, kafka, kafkaAdvertised, http, resp, dns, xds, listener,
        allowAnonymous, allowPlaintext,
        adminAPI, adminHosts, adminQueries, xdsCertificateLifetime,
        authorityDirectory, certificateHost, certificateLifetime, initialAdminPasswordFile,
        certificate, key, clientCA, tlsMinVersion, tlsMaxVersion, cipherSuites,
        peerCertificate, peerKey, peerCA, peerVerifyMemberID, kafkaAuth, kafkaSessionLifetime,
        oidcIssuer, oidcAudience, oidcJWKS, oidcRefresh, oidcCA, oidcTokenFile, oidcUserClaim,
        oidcTenantClaim, oidcGroupsClaim,
        encryptionKeyFile, vaultAddress, vaultKey, vaultTokenFile, vaultCA, vaultNamespace,
        vaultAuth, vaultAuthMount, vaultRole, vaultSecretFile, joinUnencrypted,
        objectStore, objectStoreEndpoint, objectStoreRegion, objectStoreAddressing, objectStoreCA,
        objectStoreCredentials, objectStoreAuth,
        dnsDomain, resolveDomains,
        backupStore, backupInterval, backupKeep, backupOldKeyFile,
        quota, compactionMode, compactionRetention, txnOperations, requestBytes, progressInterval,
        heartbeat, electionTimeout, shards, memory, recordMemory, valueCache, cacheMemory,
        cacheEviction,
        diskReserve, allowUnreliableSync, eraseAfter, usageInterval,
        metricsMaxNames, metricsPublicNames, logLevel, logFormat, slowRequestThreshold,
        traceRateLimit,
    ]

    static let dev = Setting(
        "dev",
        "",
        arity: .boolean,
        default: "false",
        "Run a single node on loopback with no other configuration."
    )
    static let config = Setting(
        "config",
        "file",
        "A settings file: YAML, or lines of 'key = value'."
    )
    static let name = Setting("name", "name", "This node's name, as listed in --cluster.")
    static let dataDirectory = Setting(
        "data-dir",
        "directory",
        "The data directory. It is created if needed."
    )
    static let markerFile = Setting(
        "marker-file",
        "file",
        "A file outside the data directory's volume that the node creates. Once it exists, an empty data directory founds no cluster."
    )
    static let clusterToken = Setting(
        "cluster-token",
        "text",
        "With --cluster: tells this cluster from an earlier one with the same node names. It is the same on each founder, and cannot change."
    )
    static let cluster = Setting(
        "cluster",
        "name=host:port,...",
        arity: .list,
        "The founding nodes and their peer addresses; the same on each of them."
    )
    static let join = Setting(
        "join",
        "host:port,...",
        arity: .list,
        "Peer addresses or etcd endpoints of the cluster to join, after 'martlet cluster add'."
    )
    static let peer = Setting(
        "peer",
        "host:port",
        "The address to listen on for other nodes; by default this node's entry in --cluster."
    )
    static let peerAdvertised = Setting(
        "peer-advertised",
        "host:port",
        "With --join: the address that this node was added with, if it is not --peer."
    )
    static let peerAddresses = Setting(
        "peer-addresses",
        "name=host:port,...",
        arity: .list,
        "Where to look for members that do not answer at their recorded peer addresses."
    )
    static let rack = Setting(
        "rack",
        "name",
        "This node's rack or zone. Replicas are spread over racks, and consumers in the same rack read from this node."
    )
    static let region = Setting(
        "region",
        "name",
        "This node's region. Topics and keyspaces can be pinned to regions."
    )
    static let holdFeatureLevel = Setting(
        "hold-feature-level",
        "",
        arity: .boolean,
        default: "false",
        "Keep the cluster's feature level, so that nodes can be rolled back, until 'martlet cluster upgrade finalize'."
    )
    static let forceNewCluster = Setting(
        "force-new-cluster",
        "",
        arity: .boolean,
        default: "false",
        "After the quorum is lost for good, make this node's data a new cluster of one node."
    )
    static let recreateLostPartitions = Setting(
        "recreate-lost-partitions",
        "",
        arity: .boolean,
        default: "false",
        "With or after --force-new-cluster, replace the partitions that this node has no copy of with empty ones."
    )

    static let etcd = Setting(
        "etcd",
        "host:port",
        arity: .list,
        default: "127.0.0.1:2379",
        "An address to serve the etcd API on. Repeatable."
    )
    static let etcdAdvertised = Setting(
        "etcd-advertised",
        "host:port",
        arity: .list,
        "An address that etcd clients are given instead of --etcd. Repeatable."
    )
    static let kafka = Setting(
        "kafka",
        "host:port",
        arity: .list,
        default: "127.0.0.1:9092",
        "An address to serve the Kafka API on. Repeatable."
    )
    static let kafkaAdvertised = Setting(
        "kafka-advertised",
        "host:port",
        arity: .list,
        "The address that Kafka clients are given, one for each --kafka."
    )
    static let http = Setting(
        "http",
        "host:port",
        arity: .list,
        default: "127.0.0.1:8080",
        "An address for health checks, metrics, the admin API and the console, in plain text. Repeatable."
    )
    static let resp = Setting(
        "resp",
        "host:port",
        arity: .list,
        "An address to serve Redis clients on. With --dev and the default --etcd, it is 127.0.0.1:6379 if that is free. Repeatable."
    )
    static let dns = Setting(
        "dns",
        "host:port",
        arity: .list,
        "An address to answer DNS queries for services on, over UDP and TCP. Repeatable."
    )
    static let xds = Setting(
        "xds",
        "host:port",
        arity: .list,
        "An address to serve xDS on, for Envoy and gRPC clients. Repeatable."
    )
    static let xdsCertificateLifetime = Setting(
        "xds-certificate-lifetime",
        "duration",
        default: "1h",
        "How long the service certificates that xDS clients get are valid. They are replaced after half of it."
    )
    static let listener = Setting(
        "listener",
        "key=value,...",
        arity: .list,
        "A listener with its own security. Keys: protocol (etcd, kafka, http, resp, dns or xds), address, name, advertise, tls, auth, cert-file, key-file, client-ca-file. Repeatable."
    )
    static let adminAPI = Setting(
        "admin-api",
        "mode",
        default: "authenticated",
        "Who may use the admin API and the console: authenticated, anonymous (the default with --dev; until the cluster is secured) or off."
    )
    static let adminHosts = Setting(
        "admin-api-hosts",
        "name,...",
        arity: .list,
        "Further host names by which browsers and the admin API's clients reach the node without TLS, such as through a proxy."
    )
    static let adminQueries = Setting(
        "admin-api-queries",
        "count",
        default: "2",
        "How many SQL queries of the console and the admin API the node runs at once; 0 turns them off."
    )

    static let dnsDomain = Setting(
        "dns-domain",
        "name",
        default: DNSSettings.defaultDomain,
        "The zone that --dns serves; a service is SERVICE.TENANT followed by this name."
    )
    static let resolveDomains = Setting(
        "resolve-domains",
        "domain,...",
        arity: .list,
        "Domains in which the node resolves the host names of named tenants' instances, for DNS and xDS: DOMAIN for all tenants, or TENANT=DOMAIN. By default none."
    )

    static let certificate = Setting(
        "cert-file",
        "file",
        "The PEM certificate chain for client connections; turns on TLS."
    )
    static let key = Setting("key-file", "file", "The PEM private key of --cert-file.")
    static let clientCA = Setting(
        "client-ca-file",
        "file",
        "PEM CA certificates; clients must present a certificate signed by one of them."
    )
    static let tlsMinVersion = Setting(
        "tls-min-version",
        "version",
        default: "TLS1.2",
        "The lowest TLS version for clients: TLS1.2 or TLS1.3."
    )
    static let tlsMaxVersion = Setting(
        "tls-max-version",
        "version",
        default: "TLS1.3",
        "The highest TLS version for clients."
    )
    static let cipherSuites = Setting(
        "cipher-suites",
        "name,...",
        arity: .list,
        "The TLS 1.2 cipher suites to allow, by IANA name."
    )
    static let peerCertificate = Setting(
        "peer-cert-file",
        "file",
        "The PEM certificate chain for peer connections; turns on mutual TLS."
    )
    static let peerKey = Setting(
        "peer-key-file",
        "file",
        "The PEM private key of --peer-cert-file."
    )
    static let peerCA = Setting(
        "peer-ca-file",
        "file",
        "PEM CA certificates that sign the other nodes' certificates."
    )
    static let peerVerifyMemberID = Setting(
        "peer-verify-member-id",
        "",
        arity: .boolean,
        default: "false",
        "Accept a peer only if its certificate contains its member ID, so that one node's key cannot act as another."
    )
    static let kafkaAuth = Setting(
        "kafka-auth",
        "mode",
        "How Kafka clients authenticate: none, password or certificate. By default certificate with --client-ca-file, otherwise none. A node that joins inherits the cluster's mode."
    )
    static let kafkaSessionLifetime = Setting(
        "kafka-session-lifetime",
        "duration",
        "How soon Kafka clients must authenticate again, such as 1h. By default never."
    )

    static let encryptionKeyFile = Setting(
        "encryption-key-file",
        "file",
        "Encrypt the data directory, and wrap its data keys with the 256-bit key in this file."
    )
    static let joinUnencrypted = Setting(
        "join-unencrypted",
        "",
        arity: .boolean,
        default: "false",
        "Join without an encryption key, although other nodes encrypt their data."
    )
    static let vaultAddress = Setting(
        "encryption-vault-address",
        "url",
        "The Vault server that holds --encryption-vault-key, such as https://vault.example.com:8200."
    )
    static let vaultKey = Setting(
        "encryption-vault-key",
        "mount/name",
        "Encrypt the data directory, and wrap its data keys with this Vault transit key."
    )
    static let vaultTokenFile = Setting(
        "encryption-vault-token-file",
        "file",
        "A file with the Vault token. By default the token is read from VAULT_TOKEN."
    )
    static let vaultCA = Setting(
        "encryption-vault-ca-file",
        "file",
        "PEM CA certificates that sign Vault's certificate. By default the system's."
    )

    static let quota = Setting(
        "quota-backend-bytes",
        "size",
        default: "\(SettingLimits.quotaBytesDefault)",
        "The size at which a keyspace rejects writes, whatever the memory; -1 for no limit."
    )
    static let compactionMode = Setting(
        "auto-compaction-mode",
        "mode",
        default: "periodic",
        "The unit of --auto-compaction-retention: periodic (time) or revision."
    )
    static let compactionRetention = Setting(
        "auto-compaction-retention",
        "amount",
        default: "0",
        "The history that keyspaces keep, such as 8h or 1000 revisions; 0 keeps all of it."
    )
    static let txnOperations = Setting(
        "max-txn-ops",
        "count",
        default: "\(SettingLimits.txnOperationsDefault)",
        "The most operations in an etcd transaction."
    )
    static let requestBytes = Setting(
        "max-request-bytes",
        "size",
        default: "\(SettingLimits.requestBytesDefault)",
        "The largest etcd request."
    )
    static let progressInterval = Setting(
        "watch-progress-notify-interval",
        "duration",
        default: "10m",
        "The interval between progress notifications on idle watches."
    )
    static let heartbeat = Setting(
        "heartbeat-interval",
        "milliseconds",
        default: "\(SettingLimits.heartbeatMillisecondsDefault)",
        "The interval between a leader's heartbeats."
    )
    static let electionTimeout = Setting(
        "election-timeout",
        "milliseconds",
        default: "\(SettingLimits.electionMillisecondsDefault)",
        "How long a follower waits for a heartbeat before it starts an election."
    )
    static let shards = Setting(
        "shards",
        "count",
        "The number of shards, each using one core. It can only be increased. "
            + "A new data directory gets three per four cores, up to 8."
    )
    static let memory = Setting(
        "memory",
        "size",
        "The memory from which the node derives its budgets. By default its cgroup limit, or physical memory."
    )
    static let recordMemory = Setting(
        "record-memory-bytes",
        "size",
        "The memory for recent records of all partitions. By default an eighth of --memory, of which all above 128 MiB is a cache."
    )
    static let valueCache = Setting(
        "value-cache-bytes",
        "size",
        "The memory for values of all large keyspaces; the rest are read from disk. By default an eighth of --memory."
    )
    static let cacheMemory = Setting(
        "cache-memory",
        "size",
        "The memory for this node's share of the cache. By default an eighth of --memory."
    )
    static let cacheEviction = Setting(
        "cache-eviction",
        "policy",
        default: "expiring",
        "Which volatile keys a full node evicts: expiring (only those with an expiry), or any by lru (least recently used) or lfu (least frequently used)."
    )
    static let diskReserve = Setting(
        "disk-reserve-bytes",
        "size",
        "Free disk space that topics may not use. By default a fifth of the disk, up to 1 GiB."
    )
    static let allowUnreliableSync = Setting(
        "allow-unreliable-sync",
        "",
        arity: .boolean,
        default: "false",
        "Keep the data on NFS, SMB, 9p or FUSE, which can lose synced writes. --dev implies it."
    )
    static let eraseAfter = Setting(
        "erase-after",
        "duration",
        default: "24h",
        "The time within which deleted, expired or compacted data leaves this node's files. 0 sets no limit."
    )
    static let usageInterval = Setting(
        "usage-interval",
        "duration",
        default: "15s",
        "How often the tenants' usage is written to the usage topic. A crash loses at most this much of it."
    )
    static let metricsMaxNames = Setting(
        "metrics-max-names",
        "count",
        default: "1000",
        "The topics, consumer groups, keyspaces and tenants, each, that get their own metrics. 0 shows no names."
    )
    static let metricsPublicNames = Setting(
        "metrics-public-names",
        "",
        arity: .boolean,
        default: "false",
        "Show those names to anonymous scrapers even if the cluster is secured."
    )
    static let logLevel = Setting(
        "log-level",
        "level",
        default: "info",
        "The lowest level to log: debug, info, warn or error."
    )
    static let logFormat = Setting(
        "log-format",
        "format",
        default: "text",
        "The log format: text (key=value) or json."
    )
    static let slowRequestThreshold = Setting(
        "slow-request-threshold",
        "duration",
        default: "500ms",
        "Log requests that take at least this long; 0 turns the log off."
    )
    static let traceRateLimit = Setting(
        "trace-rate-limit",
        "count",
        default: "1000",
        "The most requests per second that the node traces for callers, and the most traces that it starts."
    )
}
