internal import FoundationEssentials
public import MartletClient
internal import MartletHost
internal import MartletNode

/// A real Martlet cluster that runs inside the test process.
///
/// Its nodes are the ones that `martlet start` runs. They listen on free loopback ports and keep their
/// data in a temporary directory, so tests can run several clusters at once.
public actor TestCluster {
    /// How clients and nodes protect their connections.
    public enum Security: Sendable {
        /// Plaintext connections and anonymous clients.
        case none

        /// TLS between all parties with a generated CA, and a login on both client protocols.
        case tlsAndAuthentication
    }

    /// The nodes, named `n1`, `n2` and so on, whether or not they are running.
    public nonisolated let nodes: [TestNode]

    /// The CA and the administrator's login; nil without ``Security/tlsAndAuthentication``.
    public nonisolated let credentials: TestCredentials?

    /// The temporary directory, which holds the nodes' data until the cluster is shut down.
    public nonisolated let directory: String

    private let probe: ClusterProbe
    private var ports: [PortReservation]

    /// A configuration for `CoordinationClient` with every node's endpoint, TLS and the login.
    public nonisolated var coordinationConfiguration: ClientConfiguration {
        ClientConfiguration(endpoints: nodes.map(\.etcdEndpoint), credentials)
    }

    /// A configuration for `StreamsClient` with every node's endpoint, TLS and the login.
    public nonisolated var streamsConfiguration: ClientConfiguration {
        ClientConfiguration(endpoints: nodes.map(\.kafkaEndpoint), credentials)
    }

    /// The nodes that are not stopped, including isolated ones.
    public var runningNodes: [TestNode] {
        get async {
            var running: [TestNode] = []
            for node in nodes where await node.runner.isRunning { running.append(node) }
            return running
        }
    }

    private var reachableNodes: [TestNode] {
        get async { await runningNodes.filter { !$0.runner.isolation.isActive } }
    }

    private init(_ plan: ClusterPlan) throws {
        nodes = plan.nodes
        credentials = plan.credentials
        directory = plan.directory
        ports = plan.ports
        probe = try ClusterProbe(plan.credentials)
    }

    /// Starts a cluster, runs a closure with it, and shuts it down however the closure ends.
    ///
    /// - Parameters:
    ///   - nodeCount: 1 or 3.
    ///   - security: Whether to use TLS and require authentication.
    ///   - settings: Flags of `martlet start` for every node, without the leading dashes.
    ///   - body: The test.
    /// - Returns: The result of `body`.
    /// - Throws: ``TestClusterError`` if the cluster cannot start, or the error of `body`.
    public static func withCluster<Value>(
        nodeCount: Int = 1,
        security: Security = .none,
        settings: [String: String] = [:],
        _ body: (TestCluster) async throws -> Value
    ) async throws -> Value {
        let cluster = try await start(nodeCount: nodeCount, security: security, settings: settings)
        do {
            let value = try await body(cluster)
            await cluster.shutdown()
            return value
        } catch {
            await cluster.shutdown()
            throw error
        }
    }

    /// Starts a cluster, and waits until every node serves both protocols.
    ///
    /// The cluster runs until you call ``shutdown()``.
    ///
    /// - Parameters:
    ///   - nodeCount: 1 or 3.
    ///   - security: Whether to use TLS and require authentication.
    ///   - settings: Flags of `martlet start` for every node, without the leading dashes, such as
    ///     `["log-level": "info"]`. The cluster chooses names, addresses and certificates itself.
    /// - Returns: The running cluster.
    /// - Throws: ``TestClusterError`` if a setting is invalid or a node cannot start. Nothing is left behind.
    public static func start(
        nodeCount: Int = 1,
        security: Security = .none,
        settings: [String: String] = [:]
    ) async throws -> TestCluster {
        let directory: String
        do {
            let prefix = URL.temporaryDirectory.appending(path: "martlet-test-").path
            directory = try FileSystem.createPrivateDirectory(prefix: prefix)
        } catch {
            throw TestClusterError(.cannotStart, "\(error)")
        }
        let cluster: TestCluster
        do {
            cluster = try TestCluster(
                ClusterPlan(in: directory, nodeCount: nodeCount, security, settings)
            )
        } catch {
            FileSystem.discardTree(directory)
            throw error as? TestClusterError ?? TestClusterError(.cannotStart, "\(error)")
        }
        do {
            try await cluster.bootstrap()
        } catch {
            await cluster.shutdown()
            throw error
        }
        return cluster
    }

    private func bootstrap() async throws {
        for node in nodes { try await node.runner.start() }
        try await probe.waitForFeatureLevel(nodes)
        try await probe.secure(nodes)
        try await probe.waitUntilServing(nodes)
    }

    /// Stops all nodes, ends their threads, closes their sockets and deletes the directory.
    ///
    /// It completes even in a cancelled task, and further calls do nothing.
    public func shutdown() async {
        await withDiscardingTaskGroup { group in
            for node in nodes { group.addTask { await node.runner.retire() } }
        }
        ports = []
        FileSystem.discardTree(directory)
    }

    /// Stops a node as SIGTERM does: it transfers its leaderships and answers pending requests first.
    ///
    /// - Parameter node: A node of this cluster; nothing happens if it is stopped already.
    /// - Throws: ``TestClusterError`` if the cluster was shut down or the node is another cluster's.
    public func stop(_ node: TestNode) async throws {
        try await runner(of: node).stop(isGraceful: true)
    }

    /// Stops a node as a crash does: its connections drop, and the other nodes must elect new leaders.
    ///
    /// - Parameter node: A node of this cluster; nothing happens if it is stopped already.
    /// - Throws: ``TestClusterError`` if the cluster was shut down or the node is another cluster's.
    public func kill(_ node: TestNode) async throws {
        try await runner(of: node).stop(isGraceful: false)
    }

    /// Starts a node again on the same ports and data, after stopping it gracefully if it is running.
    ///
    /// If the node can reach a majority, this waits until it serves requests again.
    ///
    /// - Parameter node: A node of this cluster.
    /// - Throws: ``TestClusterError`` if the node cannot start or does not become ready.
    public func restart(_ node: TestNode) async throws {
        try await stop(node)
        try await node.runner.start()
        let reachable = await reachableNodes
        guard reachable.contains(node), reachable.count > nodes.count / 2 else { return }
        try await probe.waitUntilServing(reachable)
    }

    /// Drops all messages between a node and the other nodes until ``heal()``, also across restarts.
    ///
    /// Clients can still connect to the node, as they can on the minority side of a network partition.
    ///
    /// - Parameter node: A node of this cluster.
    public func isolate(_ node: TestNode) {
        precondition(nodes.contains(node), "\(node) belongs to another cluster")
        node.runner.isolation.isActive = true
    }

    /// Reconnects all isolated nodes, which then catch up in the background.
    public func heal() {
        for node in nodes { node.runner.isolation.isActive = false }
    }

    /// Waits until the running nodes that are not isolated agree that one of them leads the default keyspace.
    ///
    /// - Returns: That node.
    /// - Throws: ``TestClusterError`` if those nodes are not a majority, or no leader is elected in time.
    public func leader() async throws -> TestNode {
        try await probe.keyspaceLeader(among: majority())
    }

    /// Waits until the running nodes that are not isolated agree that one of them leads a partition.
    ///
    /// - Parameters:
    ///   - topic: The name of an existing topic.
    ///   - partition: The partition's index.
    /// - Returns: That node.
    /// - Throws: ``TestClusterError`` if those nodes are not a majority, or no leader is elected in time.
    public func leader(ofTopic topic: String, partition: Int32 = 0) async throws -> TestNode {
        try await probe.leader(ofTopic: topic, partition: partition, among: majority())
    }

    private func majority() async throws -> [TestNode] {
        let reachable = await reachableNodes
        guard reachable.count > nodes.count / 2 else {
            throw TestClusterError(
                .noQuorum,
                "only \(reachable.count) of \(nodes.count) nodes are running and not isolated"
            )
        }
        return reachable
    }

    private func runner(of node: TestNode) throws -> NodeRunner {
        guard nodes.contains(node) else {
            throw TestClusterError(.invalidArgument, "\(node) belongs to another cluster")
        }
        return node.runner
    }
}
