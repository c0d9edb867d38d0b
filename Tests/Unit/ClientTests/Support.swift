import MartletClient
import MartletTesting
import Testing

/// Gives a suite the one in-process node that all such suites share, or the outside endpoints.
///
/// Tests must keep to names from `uniqueName`, and must not stop the node.
struct SharedCluster: SuiteTrait, TestTrait, TestScoping {
    private static let pool = Pool()

    @TaskLocal private static var current: TestCluster?

    /// Starts the cluster for the first test, and shuts it down after the last suite.
    private actor Pool {
        private var cluster: Task<TestCluster, any Error>?
        private var userCount = 0

        func retain() { userCount += 1 }

        func start() -> Task<TestCluster, any Error> {
            let cluster = cluster ?? Task { try await TestCluster.start() }
            self.cluster = cluster
            return cluster
        }

        func release() async {
            userCount -= 1
            guard userCount == 0, let cluster else { return }
            self.cluster = nil
            await (try? cluster.value)?.shutdown()
        }
    }

    /// Whether the tests run against servers that the environment names.
    static var isExternal: Bool { OutsideEndpoints.areSet }

    /// Whether that server is a real etcd.
    static var isEtcd: Bool { OutsideEndpoints["SERVER"] == "etcd" }

    static var coordinationConfiguration: ClientConfiguration {
        current?.coordinationConfiguration ?? outsideConfiguration("ETCD")
    }

    static var streamsConfiguration: ClientConfiguration {
        current?.streamsConfiguration ?? outsideConfiguration("KAFKA")
    }

    private static func outsideConfiguration(_ variable: String) -> ClientConfiguration {
        let endpoints = OutsideEndpoints[variable]?.split(separator: ",").map(String.init) ?? []
        if endpoints.isEmpty {
            Issue.record("the suite lacks .sharedCluster, or MARTLET_TEST_\(variable) is not set")
        }
        return ClientConfiguration(
            endpoints: endpoints,
            tls: OutsideEndpoints["CA_FILE"].map { .files(ca: $0) },
            credentials: OutsideEndpoints["USER"].map {
                .password(user: $0, password: OutsideEndpoints["PASSWORD"] ?? "")
            }
        )
    }

    var isRecursive: Bool { true }

    func scopeProvider(for test: Test, testCase: Test.Case?) -> Self? {
        test.isSuite || testCase != nil ? self : nil
    }

    func provideScope(
        for test: Test,
        testCase: Test.Case?,
        performing function: @concurrent @Sendable () async throws -> Void
    ) async throws {
        guard !Self.isExternal else { return try await function() }
        await Self.pool.retain()
        do {
            // Only a running test is sure to have a thread, which the start needs to meet its timeout.
            let cluster = test.isSuite ? nil : try await Self.pool.start().value
            try await Self.$current.withValue(cluster) { try await function() }
        } catch {
            await Self.pool.release()
            throw error
        }
        await Self.pool.release()
    }
}

extension Trait where Self == SharedCluster {
    static var sharedCluster: Self { Self() }
}

/// A name that is valid for a key prefix, a topic, a group or a transactional ID, and that no other test has.
func uniqueName(_ prefix: String = "test") -> String {
    "\(prefix)-\(String(UInt64.random(in: .min ... .max), radix: 36))"
}

/// Polls `condition` until it is true, for at most a minute.
func eventually(_ description: String, _ condition: () async throws -> Bool) async throws {
    try await TestCluster.waitUntil(description, condition)
}
