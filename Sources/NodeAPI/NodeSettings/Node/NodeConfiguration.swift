public import MartletGroups
public import MartletModel

/// The validated settings that a node starts with.
public struct NodeConfiguration: Sendable {
    public var name: String
    public var dataDirectory: String

    /// A file whose existence shows that the node has run before, even if its data directory is empty.
    public var markerFile: String?

    /// At least one serves etcd; there may be none for Kafka or HTTP.
    public var listeners: [ListenerConfiguration]

    /// The URLs that MemberList reports for this node.
    public var clientURLs: [String]
    public var tlsRestrictions = TLSRestrictions()
    public var clientCertificateRules = CertificateRules()
    public var tokens = TokenSettings()
    public var anonymousAccess = AnonymousAccess()

    /// Whether the ports with TLS also serve plain text, and peers are dialled so if TLS fails.
    public var allowsPlaintext = false
    public var servesGateway = true
    public var adminAPI = AdminAPISettings()
    public var dns = DNSSettings()

    /// Consumers with the same `client.rack` read from this node.
    public var rack = ""

    /// Empty if the node is in no region.
    public var region = ""

    /// Whether the node keeps its registered feature level until the upgrade is finalized.
    public var holdsFeatureLevel = false

    /// Whether the node is to become the only member of its cluster.
    public var forcesNewCluster = false

    /// Whether the partitions that a forced cluster has no copy of are to start empty.
    public var recreatesLostPartitions = false

    /// The clusters that this node has left by force, from `node.json`.
    public var formerClusters: [ClusterID] = []

    /// The address to listen on for other nodes; nil for a node without peers.
    public var peer: Address?

    /// The address that other nodes dial, if it is known to differ from `peer`.
    public var peerAdvertised: Address?

    /// The host to bind instead of that of `peer`, which is 127.0.0.1 for `localhost` in etcd's URL.
    public var peerURLHost: String?

    /// The addresses to try for members that do not answer at their recorded ones.
    public var peerAddresses: [Member] = []

    /// Nil if nodes connect in plain text.
    public var peerTLS: PeerTLSFiles?

    /// Set if the node issues its own certificates.
    public var authority: AuthoritySettings?
    public var initialAdminPasswordFile: String?

    /// The contents of that file, set at the start if the node has yet to secure its new cluster.
    public var initialAdminPassword: String?

    /// The nodes named in the settings, including this one, sorted by name.
    public var members: [Member]

    /// `--cluster-token`; see `token`.
    var clusterToken: String?

    /// The text that makes the cluster's ID differ from that of another cluster with the same names.
    public var token: String? { etcdBootstrap?.token ?? clusterToken }

    /// Peer addresses or etcd endpoints of the cluster to join; empty unless `--join` is set.
    public var join: [Address] = []

    /// Whether `join` is contacted with TLS, using the peer certificates.
    public var joinsByTLS = false

    /// Set if membership comes from etcd's `--initial-*` settings, which apply only to the first start.
    public var etcdBootstrap: EtcdBootstrap?

    /// Set if the initial members are looked up in DNS.
    public var discovery: SRVDiscovery?

    /// The ID that this node has as a founder, if `discovery` determined it.
    var discoveredID: NodeID?

    /// The cluster's answer to a joining node, from now or from `node.json`.
    public var admission: JoinResponse?

    /// The cluster's Kafka authentication modes when this node joined it, from now or from `node.json`.
    public var inheritedKafkaAuth: KafkaAuthModes?

    /// Whether the node may join a cluster that encrypts its data, although it has no key.
    public var joinsUnencrypted = false

    /// Whether the data directory may be on a file system whose syncs are unreliable.
    public var allowsUnreliableSync = false

    /// Nil unless the node accepts OIDC tokens.
    public var oidc: OIDCSettings?

    /// The store that `--object-store` names.
    var sharedObjectStore: ObjectStoreSettings?

    /// The store that `--object-store` names, or else the one in the data directory.
    public var objectStore: ObjectStoreSettings {
        sharedObjectStore
            ?? .embedded(path: "\(dataDirectory)/\(ObjectStoreSettings.embeddedFolder)")
    }

    /// The store that `--backup-store` names.
    public var ownBackupStore: ObjectStoreSettings?

    public var backupStore: ObjectStoreSettings { ownBackupStore ?? objectStore }

    /// Nil unless the cluster backs itself up.
    public var backupSchedule: BackupSchedule?

    /// The paths of earlier wrapping keys, which only read backups.
    public var oldBackupKeyFiles: [String] = []

    /// The nodes that joined a cluster that this node founded alone, from `node.json`.
    public var joiners: [PeerEntry] = []

    /// The snapshot that the cluster was restored from, from `node.json`.
    public var origin: String?

    /// The cluster's ID from `node.json`, if it takes precedence over the settings.
    private var recordedCluster: ClusterID?

    /// Nil if the data directory is not encrypted.
    public var wrappingKey: WrappingKeySource?

    public var log: LogSettings

    /// Logged once at the start.
    public var warnings: [SettingWarning] = []

    /// The settings that this was made from, for diagnostic reports.
    public var settingRows: [Settings.Row] = []

    /// The size at which a keyspace rejects writes; nil for no limit.
    public var quotaBytes: Int? = SettingLimits.quotaBytesDefault

    /// Nil keeps all history until a client compacts it.
    public var historyRetention: HistoryRetention?
    public var txnOperationsMax = SettingLimits.txnOperationsDefault
    public var requestBytesMax = SettingLimits.requestBytesDefault

    /// The streams of one etcd connection; zero leaves the limit to the node's memory.
    public var concurrentStreamsMax = 0

    /// Both are set, or both are nil for the engine's defaults.
    public var heartbeatMilliseconds: Int?
    public var electionMilliseconds: Int?

    /// Nil keeps the data directory's shards, or sizes a new directory for the machine.
    public var shardCount: Int?

    public var memory = MemoryBudget(.unlimited)

    /// A node replaces these with its own when it starts.
    public var pools = MemoryPools()

    /// Applies only if the node has a `resp` listener.
    public var cache = CacheSettings()

    /// The memory for records of all partitions together.
    public var recordMemoryBytes: Int { memory.recordBytes }

    /// Free disk space that topics may not use; nil derives it from the size of the disk.
    public var diskReserveBytes: Int?

    /// The time within which deleted data leaves all files; nil for no limit.
    public var eraseAfterNanoseconds: UInt64? = 86_400_000_000_000

    /// The interval between watch progress notifications; nil keeps the front's default.
    public var progressNanoseconds: UInt64?

    /// How long a Kafka login lasts; nil for as long as its connection.
    public var kafkaSessionNanoseconds: UInt64?

    /// How often usage records are written; nil for the default.
    public var usageIntervalNanoseconds: UInt64?

    /// How long service certificates are valid; nil for the default.
    public var xdsCertificateNanoseconds: UInt64?

    /// The names of each kind that the metrics show; nil for the default.
    public var metricsNamesMax: Int?
    public var hasPublicMetricNames = false

    /// Nil if the slow-request log is off.
    public var slowRequestNanoseconds: UInt64? = SettingLimits.slowRequestNanosecondsDefault
    public var tracedRequestsPerSecond = SettingLimits.tracedRequestsPerSecondDefault

    public init(
        name: String,
        dataDirectory: String,
        listeners: [ListenerConfiguration],
        peer: Address?,
        members: [Member],
        log: LogSettings
    ) {
        self.name = name
        self.dataDirectory = dataDirectory
        self.listeners = listeners
        clientURLs = listeners.filter { $0.service == .etcd }.map(\.url)
        self.peer = peer
        self.members = members
        self.log = log
    }

    public struct Member: Sendable, Equatable {
        public var name: String
        public var peer: Address?

        public init(name: String, peer: Address?) {
            self.name = name
            self.peer = peer
        }

        /// A founder's ID is derived from its name, so all founders agree without communicating.
        public var id: NodeID { NodeID(Fingerprint.of("node:\(name)")) }
    }

    public struct EtcdBootstrap: Sendable, Equatable {
        /// `--initial-cluster-token`, unless it is etcd's default.
        ///
        /// It is part of the cluster's ID.
        public var token: String?

        /// `--initial-cluster-state existing`: `members` are the nodes to ask for admission.
        public var joinsExisting: Bool
    }

    public func listeners(of service: ListenerConfiguration.Service) -> [ListenerConfiguration] {
        listeners.filter { $0.service == service }
    }

    public var id: NodeID { admission?.node ?? discoveredID ?? Member(name: name, peer: nil).id }

    /// The other nodes that are known at the start.
    public var firstPeers: [PeerEntry] {
        guard !foundsAlone else { return joiners }
        let known =
            admission?.peers
            ?? members.compactMap { member in
                member.peer.map { PeerEntry(node: member.id, address: $0) }
            }
        return known.filter { $0.node != id }
    }

    /// Whether the cluster began with this node alone, although others may have joined since.
    public var foundsAlone: Bool {
        !formerClusters.isEmpty || admission == nil && members.count == 1
    }

    /// Peers reject a node with another cluster ID.
    public var cluster: ClusterID { cluster(from: origin) }

    /// Adds what the data directory records.
    public func completed(origin: String?, joiners: String?) -> NodeConfiguration {
        var configuration = self
        configuration.origin = origin
        configuration.joiners = JoinResponse.peers(from: joiners ?? "").filter { $0.node != id }
        return configuration
    }

    /// The initial members as `node.json` records them: `NAME=HOST:PORT,…`, or only this node if it joined.
    public var membersText: String {
        let own = Member(name: name, peer: peerAdvertised ?? peer)
        return (admission == nil ? members : [own]).map(\.text).joined(separator: ",")
    }

    /// Replaces etcd's `--initial-*` settings with what a used data directory records of its first start.
    ///
    /// `members` is an earlier `membersText`. If an older version left none, the founders must be the ones
    /// that the settings name, or this node alone.
    public func ignoringInitialSettings(
        cluster: ClusterID,
        members text: String?
    ) -> NodeConfiguration {
        var configuration = self
        let own = Member(name: name, peer: peerAdvertised ?? peer)
        if let recorded = text.flatMap(Member.list) {
            // A node that began without a peer address may have been given one.
            configuration.members = recorded == [Member(name: name, peer: nil)] ? [own] : recorded
            configuration.recordedCluster = cluster
            let first = admission == nil ? recorded.first { $0.name == name } : recorded.first
            guard !configuration.firstPeers.isEmpty else { return configuration }
            // Without --listen-peer-urls, the dropped settings were the only source of this address.
            configuration.peer = peer ?? first?.peer
            configuration.peerAdvertised = peerAdvertised ?? first?.peer
            return configuration
        }
        configuration.etcdBootstrap?.token = nil
        if configuration.cluster == cluster { return configuration }
        configuration.members = [own]
        return configuration.cluster == cluster ? configuration : self
    }

    /// Derives the cluster's ID from the founders' names, the token and the restored snapshot.
    ///
    /// A restored cluster gets a new ID, so nodes of the old one cannot connect to it.
    public func cluster(from origin: String?) -> ClusterID {
        if let known = admission?.cluster ?? recordedCluster { return known }
        var text = "cluster:" + members.map(\.name).joined(separator: ",")
        if let origin {
            text += "\nrestored:\(origin)"
        } else if let token {
            text += "\ntoken:\(token)"
        }
        return ClusterID(Fingerprint.of(text))
    }
}

extension NodeConfiguration.Member {
    /// A single node's name may contain the list's separator.
    fileprivate var text: String {
        name.replacing("%", with: "%25").replacing(",", with: "%2C") + "="
            + (peer?.description ?? "")
    }

    static func list(_ text: String) -> [Self]? {
        var members: [Self] = []
        for item in text.split(separator: ",") {
            guard let equals = item.lastIndex(of: "=") else { return nil }
            let name = String(item[..<equals]).replacing("%2C", with: ",").replacing(
                "%25",
                with: "%"
            )
            members.append(Self(name: name, peer: Address(String(item[equals...].dropFirst()))))
        }
        return members.isEmpty ? nil : members
    }
}

/// A stable number for a name: never zero, and below 2^63 for etcd's clients.
public enum Fingerprint {
    public static func of(_ text: String) -> UInt64 {
        max(1, FNV1a.hash(of: ByteSlice(text)) & (.max >> 1))
    }
}
