import FoundationEssentials
import MartletClientCore
import MartletEtcdWire
import MartletKafkaWire
import MartletModel
import NIOSSL
import Testing

@testable import MartletTesting

/// These tests use the wire-level clients, so that no failover hides what a node does.
struct TestClusterTests {
    @Test(.ownCluster)
    func aSecuredClusterSurvivesIsolationAndCrashes() async throws {
        try await TestCluster.withCluster(nodeCount: 3, security: .tlsAndAuthentication) {
            cluster in
            let first = try await cluster.leader()
            await #expect(throws: ClientError.self) {
                try await first.getOnce("a", isAnonymous: true)
            }
            try await first.put("a", "1")

            await cluster.isolate(first)
            let second = try await cluster.leader()
            #expect(second != first)
            try await second.put("a", "2")
            #expect(try await first.get("a", isSerializable: true) != "2")
            await cluster.heal()
            try await TestCluster.waitUntil("\(first) to catch up") {
                try await first.get("a", isSerializable: true) == "2"
            }

            try await second.createTopic("orders")
            let broker = try await cluster.leader(ofTopic: "orders")
            try await cluster.kill(broker)
            #expect(await cluster.runningNodes == cluster.nodes.filter { $0 != broker })
            await #expect(throws: ClientError.self) { try await broker.getOnce("a") }
            #expect(try await cluster.leader(ofTopic: "orders") != broker)
            try await cluster.leader().put("a", "3")
            try await cluster.restart(broker)
            #expect(try await broker.get("a", isSerializable: true) == "3")

            for node in cluster.nodes.dropFirst() { try await cluster.kill(node) }
            #expect(await failure { _ = try await cluster.leader() } == .noQuorum)
        }
    }

    @Test(.ownCluster)
    func clustersRunSideBySideAndKeepTheirDataAcrossRestarts() async throws {
        try await withThrowingDiscardingTaskGroup { group in
            for value in ["1", "2", "3"] {
                group.addTask {
                    try await TestCluster.withCluster { cluster in
                        let node = try await cluster.leader()
                        #expect(try await node.get("a") == nil)
                        try await node.put("a", value)
                        try await cluster.restart(node)
                        #expect(try await node.get("a") == value)
                    }
                }
            }
        }
    }

    @Test(.ownCluster)
    func aCancelledTestStillShutsItsClusterDown() async throws {
        let test = Task {
            try await TestCluster.withCluster { cluster in
                withUnsafeCurrentTask { $0?.cancel() }
                return cluster
            }
        }
        let cluster = try await test.value
        #expect(!FileManager.default.fileExists(atPath: cluster.directory))
        #expect(await cluster.runningNodes == [])
        #expect(await failure { try await cluster.restart(cluster.nodes[0]) } == .shutDown)
        await cluster.shutdown()
    }

    @Test(arguments: [["data-dir": "/var/lib/martlet"], ["shardz": "2"], ["shards": "many"]])
    func invalidSettingsAreRejected(_ settings: [String: String]) async {
        let code = await failure { _ = try await TestCluster.start(settings: settings) }
        #expect(code == .invalidArgument)
    }

    @Test(arguments: [-1, 0, 2])
    func invalidNodeCountsAreRejected(_ count: Int) async {
        let code = await failure { _ = try await TestCluster.start(nodeCount: count) }
        #expect(code == .invalidArgument)
    }

    @Test func aTimeoutNamesTheConditionAndItsLastError() async {
        let error = await #expect(throws: TestClusterError.self) {
            try await TestCluster.waitUntil("the order", timeout: .zero) {
                throw TestClusterError(.noQuorum, "no leader")
            }
        }
        #expect(error?.code == .timedOut)
        #expect(error?.description.hasSuffix("the order; last error: no leader") == true)
    }
}

func failure(of body: () async throws -> Void) async -> TestClusterError.Code? {
    await #expect(throws: TestClusterError.self) { try await body() }?.code
}

extension TestNode {
    /// Repeats the put, because a loaded machine can cause an election at any time.
    func put(_ key: String, _ value: String) async throws {
        let request = PutRequest(key: ByteSlice(key), value: ByteSlice(value))
        try await TestCluster.waitUntil("a put") {
            let _: PutResponse = try await EtcdClient.withConnection(to: [etcd], access(["h2"])) {
                try await $0.call(.put, request)
            }
            return true
        }
    }

    /// Repeats the read, because a login fails on an isolated leader until it has stepped down.
    func get(_ key: String, isSerializable: Bool = false) async throws -> String? {
        var value: String?
        try await TestCluster.waitUntil("a read") {
            value = try await getOnce(key, isSerializable: isSerializable)
            return true
        }
        return value
    }

    func getOnce(
        _ key: String,
        isSerializable: Bool = false,
        isAnonymous: Bool = false
    ) async throws -> String? {
        var access = try access(["h2"])
        if isAnonymous { access.user = nil }
        let request = RangeRequest(key: ByteSlice(key), serializable: isSerializable)
        let response: RangeResponse = try await EtcdClient.withConnection(to: [etcd], access) {
            try await $0.call(.range, request)
        }
        return response.kvs.first.map { String(decoding: $0.value.array, as: UTF8.self) }
    }

    /// Repeats the request, which fails if the control group's leader changes, as it does after a heal.
    func createTopic(_ name: String) async throws {
        try await TestCluster.waitUntil("the topic '\(name)'") {
            do {
                try await KafkaClient.withConnection(to: [kafka], access([])) {
                    _ = try await $0.topics.create(name, partitions: 1, replicas: -1)
                }
            } catch {
                guard (error as? KafkaClientError)?.code == .topicAlreadyExists else { throw error }
            }
            return true
        }
    }

    private func access(_ protocols: [String]) throws -> ClientAccess {
        guard let credentials else { return ClientAccess(timeoutSeconds: 60) }
        var tls = TLSConfiguration.makeClientConfiguration()
        tls.trustRoots = .file(credentials.caFile)
        tls.applicationProtocols = protocols
        return ClientAccess(
            timeoutSeconds: 60,
            tls: try NIOSSLContext(configuration: tls),
            user: ClientAccess.User(name: credentials.user, password: credentials.password)
        )
    }
}
