// The code of docs/sdk/testing.md and of MartletTesting's catalog.
import MartletClient
import MartletTesting
import Testing

@Suite(.ownCluster)
struct TestingGuide {
    @Test func aValueIsReadBack() async throws {
        try await TestCluster.withCluster { cluster in
            let configuration = cluster.coordinationConfiguration
            try await CoordinationClient.withClient(configuration: configuration) { client in
                let greeting = Key<String>("greeting")
                try await client.put(greeting, "hello")
                #expect(try await client.get(greeting)?.value == "hello")
            }
        }
    }

    func faults(_ cluster: TestCluster, _ client: CoordinationClient) async throws {
        let leader = try await cluster.leader()
        await cluster.isolate(leader)
        #expect(try await cluster.leader() != leader)
        await cluster.heal()

        try await cluster.kill(leader)
        try await TestCluster.waitUntil("the job to have a leader") {
            try await client.leader(of: "jobs/report/election") != nil
        }
        try await cluster.restart(leader)
    }

    func options() async throws {
        let cluster = try await TestCluster.start(
            nodeCount: 3,
            security: .tlsAndAuthentication,
            settings: ["log-level": "info", "max-txn-ops": "16"]
        )
        await cluster.shutdown()
    }
}
