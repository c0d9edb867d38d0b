import Client
import MartletClient
import MartletTesting
import Model
import Testing

@Test func anOrderIsPlacedWithANodeDown() async throws {
    try await TestCluster.withCluster(nodeCount: 3, security: .tlsAndAuthentication) { cluster in
        let keys = try CoordinationClient(configuration: cluster.coordinationConfiguration)
        try await StreamsClient.withClient(configuration: cluster.streamsConfiguration) { streams in
            try await streams.admin.createTopic("orders", partitions: 1)
            try await cluster.kill(cluster.leader())
            _ = try await cluster.leader()

            let shop = Shop(keys: keys, streams: streams)
            let order = Order(id: "1", cents: 250)
            #expect(try await shop.place(order) == 0)
            #expect(try await shop.order("1") == order)
        }
    }
}
