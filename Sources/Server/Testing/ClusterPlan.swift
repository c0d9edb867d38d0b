internal import FoundationEssentials
internal import MartletClientCore
internal import MartletHost
internal import MartletNodeSettings

/// The directory, ports, certificates and settings of a cluster whose nodes have not started yet.
struct ClusterPlan {
    /// Settings that the cluster chooses, and those that would contradict its choice.
    private static let reservedSettings: Set = [
        "name", "data-dir", "cluster", "join", "dev", "config", "peer", "etcd", "kafka", "http",
        "peer-advertised", "etcd-advertised", "kafka-advertised", "listener", "cert-file",
        "key-file", "client-ca-file", "kafka-auth", "peer-cert-file", "peer-key-file",
        "peer-ca-file", "peer-verify-member-id", "hold-feature-level", "force-new-cluster",
    ]

    /// A quiet node with few threads, which also accepts records on a nearly full disk.
    private static let defaultSettings = [
        "shards": "1", "memory": "1GiB", "disk-reserve-bytes": "64MiB", "log-level": "error",
        "admin-api": "anonymous",
    ]

    let directory: String
    let credentials: TestCredentials?
    private(set) var nodes: [TestNode] = []
    private(set) var ports: [PortReservation] = []

    /// Creates `directory`, which the caller must delete even if this throws.
    init(
        in directory: String,
        nodeCount: Int,
        _ security: TestCluster.Security,
        _ settings: [String: String]
    ) throws {
        guard nodeCount == 1 || nodeCount == 3 else {
            throw TestClusterError(.invalidArgument, "invalid node count \(nodeCount): use 1 or 3")
        }
        if let name = settings.keys.sorted().first(where: Self.reservedSettings.contains) {
            throw TestClusterError(.invalidArgument, "a test cluster sets '\(name)' itself")
        }
        try FileSystem.createDirectory("\(directory)/objects", permissions: 0o700)
        self.directory = directory
        credentials =
            switch security {
            case .none: nil
            case .tlsAndAuthentication:
                try TestCredentials(in: directory, host: PortReservation.host)
            }
        let members = try (1...nodeCount).map { (name: "n\($0)", peer: try reservePort()) }
        var shared = Self.defaultSettings
        shared["object-store"] = "\(directory)/objects"
        shared["cluster"] = members.map { "\($0.name)=\($0.peer)" }.joined(separator: ",")
        shared.merge(credentials?.nodeSettings ?? [:]) { $1 }
        shared.merge(settings) { $1 }
        for member in members { try addNode(member.name, settings: shared, of: nodeCount) }
    }

    private mutating func reservePort() throws -> Endpoint {
        let port = try PortReservation()
        ports.append(port)
        return port.endpoint
    }

    private mutating func addNode(_ name: String, settings: [String: String], of count: Int) throws
    {
        let (etcd, kafka, http) = try (reservePort(), reservePort(), reservePort())
        let own = [
            "name": name, "data-dir": "\(directory)/\(name)", "etcd": "\(etcd)",
            "kafka": "\(kafka)", "http": "\(http)",
        ]
        let flags = settings.merging(own) { $1 }.map { "--\($0.key)=\($0.value)" }.sorted()
        let configuration: NodeConfiguration
        do throws(CLIError) {
            configuration = try Settings(flags: flags).nodeConfiguration()
        } catch {
            throw TestClusterError(.invalidArgument, error)
        }
        nodes.append(
            TestNode(
                name: name,
                etcd: etcd,
                kafka: kafka,
                http: http,
                credentials: credentials,
                runner: NodeRunner(configuration, nodeCount: count)
            )
        )
    }
}

extension TestClusterError {
    init(_ code: Code, _ error: CLIError) {
        self.init(code, "\(error.failure): \(error.cause) (\(error.fix))")
    }
}
