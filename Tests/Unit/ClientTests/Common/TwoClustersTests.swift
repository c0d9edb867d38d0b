import MartletClientCore
import MartletTesting
import NIOCore
import Testing

@testable import MartletClient
@testable import MartletCoordination

struct TwoClustersTests {
    /// Both clusters have the same ID, as after a founder was started on an empty directory.
    @Test(.ownCluster) func everyClientRejectsEndpointsOfTwoClusters() async throws {
        try await TestCluster.withCluster { one in
            try await TestCluster.withCluster { other in
                func both(_ port: (TestCluster) -> ClientConfiguration) -> ClientConfiguration {
                    ClientConfiguration(endpoints: port(one).endpoints + port(other).endpoints)
                }
                let services = both(\.servicesConfiguration)
                let endpoints = try AccessProvider(services, protocols: []).endpoints
                try await awaitIdentities(at: endpoints)
                try await expectCancelledChecksToFail(at: endpoints)

                let keys = try CoordinationClient(configuration: both(\.coordinationConfiguration))
                defer { keys.shutdown() }
                await expectRejection { _ = try await keys.get("key") }
                let streams = try StreamsClient(configuration: both(\.streamsConfiguration))
                await expectRejection { _ = try await streams.admin.listTopics() }
                await streams.core.close()
                let client = try ServicesClient(configuration: services)
                defer { client.shutdown() }
                await expectRejection { _ = try await client.schemas.subjects() }
            }
        }
    }

    private func awaitIdentities(at endpoints: [Endpoint]) async throws {
        let deadline = ContinuousClock.now + .seconds(60)
        while (try? await SingleClusterCheck().verify(endpoints, ClientAccess())) != nil {
            try #require(ContinuousClock.now < deadline, "the clusters have no identities")
        }
    }

    private func expectCancelledChecksToFail(at endpoints: [Endpoint]) async throws {
        let cleanUp = Task {
            withUnsafeCurrentTask { $0?.cancel() }
            try await SingleClusterCheck(patience: .seconds(60)).verify(endpoints, ClientAccess())
        }
        await #expect(throws: ConnectionFailure.self) { try await cleanUp.value }

        let proxy = FaultyProxy()
        proxy.mode = .frozen
        let listener = try await proxy.listen(forwardingTo: endpoints[1].port)
        defer {
            listener.close(promise: nil)
            proxy.dropConnections()
        }
        let slow = Endpoint(host: "127.0.0.1", port: try #require(listener.localAddress?.port))
        let interrupted = Task {
            try await SingleClusterCheck(patience: .seconds(60))
                .verify([endpoints[0], slow], ClientAccess())
        }
        try await eventually("the check reaches the proxy") { proxy.hasAccepted }
        interrupted.cancel()
        await #expect(throws: ConnectionFailure.self) { try await interrupted.value }
    }

    private func expectRejection(_ call: () async throws -> Void) async {
        let error = await #expect(throws: MartletError.self) { try await call() }
        #expect(error?.message.contains("belongs to another cluster") == true, "\(error as Any)")
    }
}
