internal import MartletResilience
import MartletTesting
import Testing

@testable import MartletClient
@testable import MartletCoordination

struct CoordinationClusterTests {
    @Test(.ownCluster) func watchesAndLocksSurviveTheLossOfLeaders() async throws {
        try await TestCluster.withCluster(nodeCount: 3) { cluster in
            let leader = try await cluster.leader()
            let client = try CoordinationClient(
                configuration: cluster.coordinationConfiguration.patient,
                keyspace: nil,
                firstEndpoint: cluster.nodes.firstIndex(of: leader)
            )
            defer { client.shutdown() }
            let items = KeyRange<Int>(prefix: "items/")
            let (seen, watch) = (EventLog<Int?>(), try await client.watch(items))
            let reader = Task { for try await event in watch { seen.append(try event.value) } }
            defer { reader.cancel() }

            try await client.withLock("writer", timeToLive: .seconds(120)) { lock in
                func write(_ number: Int) async throws {
                    let key = items["\(number)"]
                    let creation = try KeyTransaction()
                        .when(.holding(lock), .missing(key))
                        .then(.put(key, number))
                    // The condition makes it safe to repeat the write after an unknown outcome.
                    _ = try await Retry.whileRetryable { try await client.commit(creation) }
                    try await seen.element(at: number)
                }
                try await write(0)
                await cluster.isolate(leader)
                // A linearizable read returns once the client has left the isolated node.
                _ = try await Retry.whileRetryable { try await client.count(items) }
                try await write(1)
                await cluster.heal()
                try await cluster.kill(try await cluster.leader())
                try await write(2)
            }
            #expect(seen.all == [0, 1, 2])
        }
    }

    @Test(.ownCluster) func aClientLogsInAgainAfterARestart() async throws {
        try await TestCluster.withCluster(security: .tlsAndAuthentication) { cluster in
            var configuration = cluster.coordinationConfiguration.patient
            try await CoordinationClient.withClient(configuration: configuration) { client in
                var events = try await client.watch(Key<String>("key")).makeAsyncIterator()
                try await client.put("key", "before")
                #expect(try await events.next()?.value == "before")
                try await cluster.restart(cluster.nodes[0])
                #expect(try await client.get("key")?.value == "before")
                try await client.put("key", "after")
                #expect(try await events.next()?.value == "after")
            }
            for credentials in [ClientCredentials.password(user: "root", password: "wrong"), nil] {
                configuration.credentials = credentials
                let failure = try await coordinationFailure {
                    try await CoordinationClient.withClient(configuration: configuration) {
                        try await $0.put("key", "denied")
                    }
                }
                #expect(failure?.code == .unauthenticated && failure?.isRetryable == false)
            }
        }
    }
}
