import MartletClientCore
import MartletTesting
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
                try await awaitIdentities(at: AccessProvider(services, protocols: []).endpoints)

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

    private func expectRejection(_ call: () async throws -> Void) async {
        let error = await #expect(throws: MartletError.self) { try await call() }
        #expect(error?.message.contains("belongs to another cluster") == true, "\(error as Any)")
    }
}
