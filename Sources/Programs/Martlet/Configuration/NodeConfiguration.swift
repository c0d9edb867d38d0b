import Bytes
import Groups
import Model

/// All that a node is told when it starts.
struct NodeConfiguration: Sendable {
    var name: String
    var dataDirectory: String
    var etcd: Address
    var kafka: Address
    var http: Address

    /// What clients are told of this node, behind NAT or in a container; nil: where it listens.
    var etcdAdvertised: Address?
    var kafkaAdvertised: Address?

    /// Where it stands; consumers that say the same read from it.
    var rack = ""

    /// Where the other nodes reach this one; nil for a node alone.
    var peer: Address?

    /// Every node of the cluster, this one included, sorted by name.
    var members: [Member]

    /// Nodes of a running cluster that this one is to join, as a client reaches them; none if it
    /// founds one.
    var join: [Address] = []

    /// Whether they are asked by TLS, with what this node has for its peers.
    var joinsByTLS = false

    /// What the running cluster has told this node, now or when it joined.
    var admission: Admission?

    var tls: TLSFiles?

    /// Nil: the nodes talk in plain text.
    var peerTLS: PeerTLSFiles?

    var log = LogSettings()
    /// The bytes of the keyspace beyond which writes are refused; nil: no limit.
    var quotaBytes: Int? = quotaBytesDefault

    /// What each keyspace keeps of its history; nil: all, until a client compacts it.
    var historyRetention: HistoryRetention?

    /// What all partitions together may have of their records in memory.
    var recordMemoryBytes = Limits.recordMemoryBytes

    /// Free disk space that topics may not use; nil derives it from the size of the disk.
    var diskReserveBytes: Int?

    /// etcd's: 2 GiB.
    static let quotaBytesDefault = 2 << 30

    /// How long a watch that wants progress reports stays without word; nil: the front's default.
    var progressNanoseconds: UInt64?

    /// How clients of Kafka's port must show who they are.
    var kafkaAuthentication = KafkaAuthentication.none

    /// How long a login on Kafka's port holds; nil: as long as its connection.
    var kafkaSessionNanoseconds: UInt64?

    struct Member: Sendable, Equatable {
        var name: String
        var peer: Address?

        /// A node's ID follows from its name, so that all nodes agree without asking each other.
        var id: NodeID { NodeID(Fingerprint.of("node:\(name)")) }
    }

    struct TLSFiles: Sendable, Equatable {
        var certificate: String
        var key: String

        /// Client certificates are asked for and checked against it, if given.
        var clientAuthority: String?
    }

    /// What this node shows the others, and whom it believes.
    struct PeerTLSFiles: Sendable, Equatable {
        var certificate: String
        var key: String
        var authority: String
    }

    var id: NodeID { admission?.node ?? Member(name: name, peer: nil).id }

    /// The other nodes that are known from the start.
    var firstPeers: [PeerEntry] {
        guard !foundsAlone else { return joiners }
        let known =
            admission?.peers
            ?? members.compactMap { member in
                member.peer.map { PeerEntry(node: member.id, address: $0) }
            }
        return known.filter { $0.node != id }
    }

    /// Whether the settings name no other node, though some may have joined since.
    var foundsAlone: Bool { admission == nil && members.count == 1 }

    /// Who has joined the cluster that this node founded alone, as the data directory tells.
    var joiners: [PeerEntry] = []

    /// What the cluster was restored from, as the data directory tells; nil if it began empty.
    var origin: String?

    /// A node with another list of nodes, or of another origin, is refused by its peers.
    var cluster: ClusterID { cluster(from: origin) }

    /// The same with what the data directory tells: of what origin it is, and who has joined.
    func completed(origin: String?, joiners: String?) -> NodeConfiguration {
        var configuration = self
        configuration.origin = origin
        configuration.joiners = Admission.peers(from: joiners ?? "").filter { $0.node != id }
        return configuration
    }

    /// Follows from the names of all nodes and from the snapshot that was restored: so nodes of the
    /// old cluster do not mistake the new one's for their peers.
    func cluster(from origin: String?) -> ClusterID {
        if let admission { return admission.cluster }
        let names = members.map(\.name).joined(separator: ",")
        return ClusterID(
            Fingerprint.of("cluster:\(names)" + (origin.map { "\nrestored:\($0)" } ?? ""))
        )
    }
}

/// A stable number for a name; never zero, and below 2^63 for etcd's clients.
enum Fingerprint {
    static func of(_ text: String) -> UInt64 {
        max(1, FNV1a.hash(of: ByteSlice(text)) & (.max >> 1))
    }
}
