internal import MartletClientCore
internal import MartletEtcdWire
internal import MartletKafkaWire
internal import MartletModel
internal import NIOSSL

/// Sets a cluster up and observes it through its client ports, with a new connection for each question.
struct ClusterProbe: Sendable {
    /// The fewest that SCRAM allows, which keeps logins cheap in a debug build.
    private static let passwordIterations = 4_096

    private var etcdAccess = ClientAccess()
    private var kafkaAccess = ClientAccess()

    init(_ credentials: TestCredentials?) throws {
        guard let credentials else { return }
        let user = ClientAccess.User(name: credentials.user, password: credentials.password)
        var tls = TLSConfiguration.makeClientConfiguration()
        tls.trustRoots = .file(credentials.caFile)
        kafkaAccess = ClientAccess(tls: try NIOSSLContext(configuration: tls), user: user)
        tls.applicationProtocols = ["h2"]
        etcdAccess = ClientAccess(tls: try NIOSSLContext(configuration: tls), user: user)
    }

    /// A new cluster rejects the newer requests until its nodes have agreed on a feature level.
    func waitForFeatureLevel(_ nodes: [TestNode]) async throws {
        for node in nodes {
            try await TestCluster.waitUntil("\(node) to reach the newest feature level") {
                let status = try await ask(node, isAnonymous: true) { try await $0.upgradeStatus() }
                return status.level >= status.newestLevel
            }
        }
    }

    /// Creates the administrator and requires authentication, if the cluster has credentials.
    func secure(_ nodes: [TestNode]) async throws {
        guard let user = etcdAccess.user, let first = nodes.first else { return }
        try await TestCluster.waitUntil("the administrator to be created") {
            try await ask(first, isAnonymous: true) { client in
                guard try await client.users().isEmpty else { return true }
                try await client.setUser(
                    user.name,
                    password: ByteSlice(user.password),
                    iterations: Self.passwordIterations,
                    isNew: true
                )
                return true
            }
        }
        try await TestCluster.waitUntil("authentication to be required") {
            try await ask(first) {
                try await $0.setAuthenticationRequired(true, admins: [user.name], login: user)
            }.requiresAuthentication
        }
        for node in nodes.dropFirst() {
            try await TestCluster.waitUntil("\(node) to require authentication") {
                try await ask(node) { try await $0.securityStatus() }.requiresAuthentication
            }
        }
    }

    /// Waits until each node answers a linearizable read, and lists all of them as brokers.
    func waitUntilServing(_ nodes: [TestNode]) async throws {
        let ports = Set(nodes.map(\.kafka.port))
        for node in nodes {
            try await TestCluster.waitUntil("\(node) to serve the etcd API") {
                let _: RangeResponse = try await ask(node) {
                    try await $0.call(.range, RangeRequest(key: ByteSlice("health")))
                }
                return true
            }
            try await TestCluster.waitUntil("\(node) to list all running nodes as brokers") {
                ports.isSubset(
                    of: try await metadata(of: [], at: node).brokers.map { Int($0.port) }
                )
            }
        }
    }

    func keyspaceLeader(among nodes: [TestNode]) async throws -> TestNode {
        try await agreedLeader(of: "the default keyspace", among: nodes) { node in
            let status: StatusResponse = try await ask(node) {
                try await $0.call(.status, StatusRequest())
            }
            return nodes.first { $0.runner.memberID == status.leader }
        }
    }

    func leader(
        ofTopic topic: String,
        partition: Int32,
        among nodes: [TestNode]
    ) async throws -> TestNode {
        try await agreedLeader(of: "partition \(partition) of '\(topic)'", among: nodes) { node in
            let metadata = try await metadata(of: [topic], at: node)
            let leader = metadata.topics.first?.partitions.first { $0.index == partition }?.leaderID
            let broker = metadata.brokers.first { $0.nodeID == leader }
            return nodes.first { Int32($0.kafka.port) == broker?.port }
        }
    }

    private func agreedLeader(
        of subject: String,
        among nodes: [TestNode],
        opinion: (TestNode) async throws -> TestNode?
    ) async throws -> TestNode {
        try await TestCluster.waitFor("a leader of \(subject)") { () -> TestNode? in
            var opinions: Set<TestNode?> = []
            for node in nodes { opinions.insert(try await opinion(node)) }
            guard opinions.count == 1, let leader = opinions.first else { return nil }
            return leader
        }
    }

    private func ask<Value>(
        _ node: TestNode,
        isAnonymous: Bool = false,
        _ question: (EtcdClient) async throws -> Value
    ) async throws -> Value {
        var access = etcdAccess
        if isAnonymous { access.user = nil }
        return try await EtcdClient.withConnection(to: [node.etcd], access, question)
    }

    private func metadata(of topics: [String], at node: TestNode) async throws -> MetadataResponse {
        try await KafkaClient.withConnection(to: [node.kafka], kafkaAccess) {
            try await $0.metadata(of: topics)
        }
    }
}
