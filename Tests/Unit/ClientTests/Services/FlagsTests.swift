import MartletClient
import MartletTesting
import NIOCore
import Testing

struct FlagsTests {
    private struct Banner: Decodable, Equatable { let text: String }

    private static func definition(limit: Int) throws -> FlagDefinition {
        try FlagDefinition(
            json: """
                {"flags": {
                  "limit": {"state": "ENABLED", "variants": {"a": \(limit)}, "defaultVariant": "a"},
                  "banner": {"state": "ENABLED", "variants": {"pro": {"text": "hi"}},
                    "targeting": {"if": [{"==": [{"var": "plan"}, "pro"]}, "pro"]}}}}
                """
        )
    }

    private static func limit(
        with configuration: ClientConfiguration,
        fallback: FlagDefinition
    ) async throws -> Int {
        let client = try ServicesClient(configuration: configuration)
        defer { client.shutdown() }
        return try await client.flags.withSubscription(fallback: fallback) { flags in
            flags.value(of: "limit", default: -1)
        }
    }

    @Test(.ownCluster) func aSubscriptionFollowsChangesAndOutlastsAnOutage() async throws {
        try await TestCluster.withCluster(security: .tlsAndAuthentication) { cluster in
            var configuration = cluster.servicesConfiguration
            configuration.timeouts.request = .seconds(60)
            try await ServicesClient.withClient(configuration: configuration) { client in
                let sets = client.flags
                try await sets.withSubscription(to: "shop") { flags in
                    var updates = flags.updates.makeAsyncIterator()
                    #expect(await updates.next()??.version == nil)
                    #expect(flags.value(of: "limit", default: -1) == -1)

                    let created = try await sets.apply(
                        Self.definition(limit: 1),
                        to: "shop",
                        options: .init(ifVersion: 0)
                    )
                    #expect(await updates.next()??.version == created.version)
                    let pro = FlagContext(attributes: ["plan": "pro"])
                    #expect(
                        flags.value(of: "banner", default: Banner(text: ""), context: pro).text
                            == "hi"
                    )
                    #expect(flags.value(of: "banner", default: Banner(text: "none")).text == "none")
                    #expect(flags.value(of: "limit", default: "another type") == "another type")
                    let conflict = await #expect(throws: MartletError.self) {
                        try await sets.apply(
                            Self.definition(limit: 9),
                            to: "shop",
                            options: .init(ifVersion: 0)
                        )
                    }
                    #expect(conflict?.code == .conflict)

                    try await cluster.kill(cluster.nodes[0])
                    try await eventually("the outage is noticed") { flags.failure != nil }
                    #expect(flags.value(of: "limit", default: -1) == 1)
                    try await cluster.restart(cluster.nodes[0])
                    try await eventually("the subscription is back") { flags.failure == nil }

                    try await sets.apply(Self.definition(limit: 2), to: "shop")
                    #expect(await updates.next()??.version.number == 2)
                    #expect(flags.value(of: "limit", default: -1.0) == 2)
                    try await sets.delete("shop")
                    #expect(await updates.next()??.version == nil)
                    #expect(flags.evaluate("limit").reason == .notFound)
                }
            }

            configuration.credentials = .password(user: "root", password: "wrong")
            let fallback = try Self.definition(limit: 5)
            let denied = await #expect(throws: MartletError.self) {
                try await Self.limit(with: configuration, fallback: fallback)
            }
            #expect(denied?.code == .unauthenticated)

            try await cluster.kill(cluster.nodes[0])
            configuration.timeouts.request = .milliseconds(100)
            let limit = try await Self.limit(with: configuration, fallback: fallback)
            #expect(limit == 5)
        }
    }

    @Test(.ownCluster) func aWriteWithoutAResponseIsNotRepeatedAndAReadFailsOver() async throws {
        try await TestCluster.withCluster { cluster in
            let (node, proxy) = (cluster.nodes[0].httpEndpoint, FaultyProxy())
            let port = try #require(node.split(separator: ":").last.flatMap { Int($0) })
            let listener = try await proxy.listen(forwardingTo: port)
            defer { listener.close(promise: nil) }
            var configuration = cluster.servicesConfiguration
            configuration.timeouts = .init(connect: .seconds(60), request: .seconds(120))
            let observer = try ServicesClient(configuration: configuration)
            configuration.endpoints = [
                "127.0.0.1:\(try #require(listener.localAddress?.port))", node,
            ]
            let writer = try ServicesClient(configuration: configuration, firstEndpoint: 0)
            let reader = try ServicesClient(configuration: configuration, firstEndpoint: 0)
            defer { for client in [observer, writer, reader] { client.shutdown() } }
            for client in [writer, reader] { #expect(try await client.flags.list().isEmpty) }

            proxy.mode = .discardingResponses
            let write = Task { try await writer.flags.apply(Self.definition(limit: 1), to: "once") }
            try await eventually("the write") { try await !observer.flags.list().isEmpty }
            let read = Task { try await reader.flags.get("once") }
            try await listener.close()
            proxy.dropConnections()
            let failure = await #expect(throws: MartletError.self) { try await write.value }
            #expect(failure?.isOutcomeUnknown == true)
            #expect(try await read.value.version.number == 1)
        }
    }
}
