// The code of docs/services/discovery.md.
import MartletClient
import MartletTesting
import Synchronization
import Testing

@Suite(.ownCluster)
struct DiscoveryGuide {
    private final class Balancer: Sendable {
        let addresses = Mutex<[String]?>(nil)

        func use(_ available: [String]) { addresses.withLock { $0 = available } }

        func expect(_ expected: [String]) async throws {
            try await TestCluster.waitUntil("the addresses to be \(expected)") {
                self.addresses.withLock { $0 } == expected
            }
        }
    }

    private func serve(
        _ client: ServicesClient,
        serveUntilShutdown: @escaping @Sendable () async throws -> Void,
        finishRequests: @escaping @Sendable () async throws -> Void
    ) async throws {
        let instance = ServiceInstance(address: "10.0.0.7", port: 8000, labels: ["version": "v1"])
        try await client.discovery.withRegistration(of: instance, in: "web") { registration in
            try await serveUntilShutdown()
            try await registration.drain()
            try await finishRequests()
        }
    }

    private func follow(_ client: ServicesClient, _ balancer: Balancer) async throws {
        for try await service in client.discovery.updates(of: "web") {
            balancer.use(service.available.map(\.hostAndPort))
        }
    }

    @Test func aFollowerSeesAnInstanceRegisterDrainAndLeave() async throws {
        try await TestCluster.withCluster(settings: ["admin-api": "anonymous"]) { cluster in
            let configuration = cluster.servicesConfiguration
            try await ServicesClient.withClient(configuration: configuration) { client in
                let (balancer, discovery) = (Balancer(), client.discovery)
                let following = Task { try await follow(client, balancer) }
                defer { following.cancel() }
                try await balancer.expect([])
                try await serve(client) {
                    try await balancer.expect(["10.0.0.7:8000"])
                } finishRequests: {
                    try await balancer.expect([])
                    let instances = try await discovery.service("web").instances
                    #expect(instances.map(\.id) == ["10-0-0-7-8000"])
                }
                #expect(try await discovery.services() == [])
            }
        }
    }
}
