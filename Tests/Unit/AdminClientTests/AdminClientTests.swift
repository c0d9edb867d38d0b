import MartletAdminClient
import MartletClientCore
import MartletResources
import NIOSSL
import Testing

@Suite(.timeLimit(.minutes(2))) struct AdminClientTests {
    private static let done = FakeNode.Reply.json(201, "{}")
    private let topic = TopicResource(name: "t")

    private func withClient(
        of nodes: FakeNode...,
        requestTimeout: Duration = .seconds(60),
        retryPeriod: Duration = .zero,
        _ body: (AdminClient) async throws -> Void
    ) async throws {
        var configuration = AdminClient.Configuration(
            endpoints: [],
            credentials: .password(user: "root", password: "secret")
        )
        for node in nodes { configuration.endpoints.append(try await node.start()) }
        configuration.connectTimeout = .seconds(60)
        (configuration.requestTimeout, configuration.retryPeriod) = (requestTimeout, retryPeriod)
        try await AdminClient.with(configuration, body)
        for node in nodes { await node.stop() }
    }

    @Test(arguments: [FakeNode.Reply.close, .error(503, "unavailable"), .error(504, "timeout")])
    func aReadFailsOverAndStaysWithTheNodeThatResponded(failure: FakeNode.Reply) async throws {
        let (first, second) = (FakeNode(failure), FakeNode())
        try await withClient(of: first, second) { client in
            let found = try await [client.tenant("a"), client.tenant("b")]
            #expect(found == [nil, nil])
        }
        #expect(first.requests == ["GET tenants/a"])
        #expect(second.requests == ["GET tenants/a", "GET tenants/b"])
    }

    @Test(arguments: [FakeNode.Reply.close, .error(504, "timeout")])
    func aCreationWithAnUnknownOutcomeIsNotSentAgain(failure: FakeNode.Reply) async throws {
        let (first, second) = (FakeNode(failure), FakeNode(Self.done))
        try await withClient(of: first, second, retryPeriod: .seconds(60)) { client in
            let error = await #expect(throws: AdminError.self) {
                try await client.create(topic, in: nil)
            }
            #expect(error?.isOutcomeUnknown == true)
            #expect(second.requests == [])
            try await client.create(topic, in: nil)
        }
        #expect(second.requests == ["POST topics"])
    }

    @Test func aThrottledCreationIsRetriedOnItsNode() async throws {
        let (first, second) = (FakeNode(.error(429, "throttled"), Self.done), FakeNode())
        try await withClient(of: first, second, retryPeriod: .seconds(60)) {
            try await $0.create(topic, in: "acme")
        }
        #expect(first.requests == ["POST topics?tenant=acme", "POST topics?tenant=acme"])
    }

    @Test func aRejectionIsFinal() async throws {
        let (first, second) = (FakeNode(.error(403, "forbidden")), FakeNode())
        try await withClient(of: first, second, retryPeriod: .seconds(60)) { client in
            await #expect(throws: AdminError.rejected(.forbidden, message: "it is forbidden")) {
                try await client.tenant("a")
            }
        }
        #expect(second.requests == [])
    }

    @Test func aBodyThatNeverArrivesTimesOut() async throws {
        try await withClient(of: FakeNode(.stall), requestTimeout: .milliseconds(200)) { client in
            let error = await #expect(throws: AdminError.self) { try await client.tenant("a") }
            #expect(error?.isOutcomeUnknown == true)
        }
    }

    @Test func anotherServers404DoesNotMeanThatTheResourceIsGone() async throws {
        try await withClient(of: FakeNode(.json(404, "404 page not found"))) { client in
            let error = await #expect(throws: AdminError.self) { try await client.tenant("a") }
            #expect(error?.description.contains("does not serve the admin API") == true)
        }
    }

    @Test func credentialsAreNotSentToANodeThatTakesNone() async throws {
        let node = FakeNode(takesCredentials: false)
        try await withClient(of: node) { client in
            let error = await #expect(throws: AdminError.self) { try await client.session() }
            #expect(error?.description.contains("takes no credentials without TLS") == true)
        }
        #expect(node.requests == [])
    }

    @Test func aMissingTenantDoesNotBecomePartOfAUsersName() async throws {
        let node = FakeNode()
        try await withClient(of: node) { client in
            let existed = try await client.delete(.user("bob", tenant: "gone"))
            #expect(!existed)
            let error = await #expect(throws: AdminError.self) {
                try await client.create(UserResource(name: "bob", password: "p"), in: "gone")
            }
            #expect(error?.code == .notFound)
        }
        #expect(node.requests == ["GET tenants/gone", "GET tenants/gone"])
    }

    @Test func aListIsReadToItsLastPage() async throws {
        let node = FakeNode(
            .json(200, #"{"items": [{"name": "a b.c"}], "next_cursor": "x"}"#),
            .json(200, #"{"items": [{"name": "a b."}]}"#)
        )
        try await withClient(of: node) { client in
            let user = try await client.find(UserResource.self, "a b.", in: nil)
            #expect(user?.name == "a b.")
        }
        #expect(node.requests.last == "GET users?cursor=x&limit=500&search=a%20b%2E")
    }

    @Test(arguments: [("0.2.0", true), ("0.3.0", false), ("0.20.0", false)])
    func anOutdatedNodeGetsNoDeletionOrManifest(version: String, isRefused: Bool) async throws {
        let node = FakeNode(version: version)
        try await withClient(of: node) { client in
            _ = try? await client.delete(.tenant("a"))
            let error = await #expect(throws: AdminError.self) {
                try await client.apply(ApplyRequest(Manifest(tenants: []), prune: false))
            }
            #expect(error?.description.contains("finish the upgrade") == isRefused)
        }
        #expect(node.requests == (isRefused ? [] : ["DELETE tenants/a", "POST apply"]))
    }

    @Test func convergingDoesNotCreateTheTenant() async throws {
        let change =
            #"{"action": "create", "kind": "tenant", "tenant": "a", "name": "a", "fields": []}"#
        let plan = #"{"action": "apply", "effects": [], "risks": []}"#
        let node = FakeNode(
            .json(200, #"{"plan_id": "p", "plan": \#(plan), "changes": [\#(change)]}"#)
        )
        try await withClient(of: node) { client in
            let error = await #expect(throws: AdminError.self) {
                try await client.converge(TenantResource(name: "a"))
            }
            #expect(error?.code == .notFound)
        }
        #expect(node.requests == ["POST apply"])
    }

    @Test(arguments: ["", "ca.pem"]) func anAuthorityMustBePEM(text: String) {
        #expect(throws: AdminTLSError.self) { try TLSConfiguration.adminClient(authority: text) }
    }
}
