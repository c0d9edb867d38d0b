import MartletEtcdWire
import MartletServiceModel
import Testing

@testable import MartletServices

@Suite struct SessionTests {
    private let v1 = "web|version=v1"
    private let v2 = "web|version=v2"

    private func web(routedTo versions: String...) -> TestRecord {
        TestRecord(versions: ["v1", "v2"], routedTo: versions)
    }

    @Test func aClusterIsAddedBeforeItsRouteAndRemovedAfterIt() throws {
        var client = try TestClient.envoy(with: web(routedTo: "v1"))
        #expect(try client.change(["web": web(routedTo: "v2")]) == [.cluster])
        #expect(try client.clusterNames == [v1, v2])
        #expect(try client.subscribe(.endpoint, [v1, v2]) == [.endpoint])
        #expect(try client.accept(.cluster) == [.route])
        #expect(try client.accept(.route) == [.cluster])
        #expect(try client.clusterNames == [v2])
    }

    @Test func aClusterStaysWhileItsReplacementRouteIsRejected() throws {
        var client = try TestClient.envoy(with: web(routedTo: "v1"))
        try client.change(["web": web(routedTo: "v2")])
        #expect(try client.accept(.cluster) == [.route])
        #expect(try client.reject(.route) == [])
        #expect(try client.clusterNames == [v1, v2])
    }

    @Test func aSubsetLosesItsRouteBeforeItsLastEndpoint() throws {
        var record = web(routedTo: "v1", "v2")
        var client = try TestClient.envoy(with: record)
        record.endpoints[1].draining = true
        #expect(try client.change(["web": record]) == [.route])
        #expect(try client.accept(.route) == [.endpoint])
        try client.accept(.endpoint)
        record.endpoints[1].draining = false
        #expect(try client.change(["web": record]) == [.endpoint, .route])
    }

    @Test func aChangedClusterGetsItsEndpointsAgain() throws {
        var record = web()
        var client = try TestClient.envoy(with: record)
        record.policy.outlierEjection = .init()
        #expect(try client.change(["web": record]) == [.cluster, .endpoint])
    }

    @Test func changesWaitForTheAnswerAndAreMerged() throws {
        var client = try TestClient(.grpc, catalog: ["web": TestRecord(versions: ["a"])])
        #expect(try client.subscribe(.endpoint, ["web"]) == [.endpoint])
        let nonce = client.last[.endpoint]?.nonce
        #expect(try client.change(["web": TestRecord(versions: ["a", "b"])]) == [])
        #expect(try client.change(["web": TestRecord(versions: ["a", "b", "c"])]) == [])
        #expect(try client.accept(.endpoint) == [.endpoint])
        let assignment = try client.resources(.endpoint, as: ClusterLoadAssignment.self)[0]
        #expect(assignment.endpoints.flatMap(\.lbEndpoints).count == 3)
        #expect(try client.change(["web": TestRecord(versions: ["a"])]) == [])
        #expect(try client.accept(.endpoint, nonce: nonce) == [], "an old nonce is no answer")
        #expect(try client.accept(.endpoint) == [.endpoint])
    }

    @Test func aRejectedResponseIsNotRepeatedUntilSomethingChanges() throws {
        var catalog = ["a": web(), "b": web()]
        var client = try TestClient(.grpc, catalog: catalog)
        try client.subscribe(.endpoint, ["a", "b"])
        #expect(try client.reject(.endpoint) == [])
        catalog["a"]?.endpoints.removeLast()
        try client.change(catalog)
        #expect(client.last[.endpoint]?.resources.count == 2)
        try client.accept(.endpoint)
        catalog["b"]?.endpoints.removeLast()
        try client.change(catalog)
        #expect(client.last[.endpoint]?.resources.count == 1)
    }

    @Test func anEmptyListIsAWildcardOnlyUntilSomethingIsNamed() throws {
        var client = try TestClient(.grpc, catalog: ["web": web(), "secret": web()])
        try client.subscribe(.cluster)
        #expect(try client.clusterNames == ["web"])
        try client.subscribe(.cluster, ["*", v1])
        #expect(try client.clusterNames == ["web", v1])
        try client.subscribe(.cluster, [])
        #expect(try client.change(["new": web()]) == [])
        #expect(try client.subscribe(.cluster, ["*"]) == [.cluster])
        #expect(try client.clusterNames == ["new"])
    }

    @Test func aNameThatIsAddedIsAnsweredDespiteAMissingAnswer() throws {
        var client = try TestClient(.envoy, catalog: ["web": web()])
        try client.subscribe(.endpoint, [v1])
        let request = DiscoveryRequest(resourceNames: [v1, v2], typeURL: ResourceType.endpoint.url)
        _ = client.session.receive(try ClientRequest(decoding: request.encoded))
        #expect(try client.receive() == [.endpoint])
    }

    @Test func anUnreadableServiceLooksLikeAMissingOne() throws {
        var hidden = web(routedTo: "v1")
        hidden.policy.mtls = .init()
        for type in [ResourceType.listener, .route, .cluster, .endpoint] {
            var with = try TestClient(.grpc, [.service: "a"], catalog: ["secret": hidden])
            var without = try TestClient(.grpc, [.service: "a"], catalog: [:])
            #expect(try with.subscribe(type, ["secret"]) == [type])
            try without.subscribe(type, ["secret"])
            #expect(with.last == without.last)
        }
    }

    @Test func aClientWithoutAnIdentityGetsNoSecretsAndNoProtectedEndpoints() throws {
        var record = web()
        record.policy.mtls = .init()
        var client = try TestClient(.envoy, catalog: ["web": record])
        #expect(try client.subscribe(.secret, [ResourceName.identity]) == [])
        #expect(!client.session.wantsCertificate)
        try client.subscribe(.endpoint, ["web"])
        #expect(try client.resources(.endpoint, as: ClusterLoadAssignment.self)[0].endpoints == [])
    }

    @Test func theReasonForRejectingASecretIsNotPassedOn() throws {
        var client = try TestClient(.envoy, catalog: [:])
        #expect(
            try client.send(.secret, nonce: "1", error: "KEY").rejection?.reason == "not logged"
        )
        #expect(try client.send(.route, nonce: "1", error: "why").rejection?.reason == "why")
    }

    @Test func aSidecarEnforcesAPolicyThatItMayNotRead() throws {
        var record = web()
        record.policy.mtls = .init(allowedCallers: [])
        let settings: [ClientProfile.Key: String] = [
            .service: "secret", .inbound: "[::]:1", .application: "127.0.0.1:2",
        ]
        var client = try TestClient(.envoy, settings, catalog: ["secret": record, "web": web()])
        try client.subscribe(.listener)
        let listener = try client.resources(.listener, as: Listener.self)[0]
        #expect(listener.filterChains[0].transportSocket != nil)
        try client.subscribe(.route, [ResourceName.inbound])
        let host = try client.resources(.route, as: RouteConfiguration.self)[0].virtualHosts[0]
        let access = try RBACPerRoute(
            decoding: try #require(host.typedPerFilterConfig[0].value).value
        )
        #expect(access.rbac?.rules?.policies == [])
        try client.subscribe(.cluster)
        #expect(try client.clusterNames == [ResourceName.application])
    }

    @Test(arguments: ["web|", "web|a", "web|b=1,a=2", "web|a=1,a=1", "Web", "|a=1", ""])
    func onlyCanonicalClusterNamesExist(_ name: String) {
        #expect(Subset(clusterName: name) == nil)
    }

    @Test func requestsBeyondTheLimitsAreInvalid() {
        let url = ResourceType.route.url
        let requests = [
            DiscoveryRequest(resourceNames: Array(repeating: "a", count: 10_001), typeURL: url),
            DiscoveryRequest(resourceNames: [String(repeating: "a", count: 5_000)], typeURL: url),
            DiscoveryRequest(),
        ]
        for request in requests {
            #expect(throws: InvalidRequest.self) { try ClientRequest(decoding: request.encoded) }
        }
    }
}
