import MartletEtcdWire
import MartletModel
import MartletServiceModel

@testable import MartletServices

struct TestRecord: ServiceRecord {
    var policy = ServicePolicy()
    var endpoints: [ServiceInstance] = []

    /// One instance of each version, and a split that sends everything to `routedTo`.
    init(versions: [String], routedTo: [String] = []) {
        endpoints = versions.enumerated().map {
            ServiceInstance(address: "10.0.0.1", port: $0 + 1, labels: ["version": $1])
        }
        policy.split = routedTo.map { .init(labels: ["version": $0], weight: 1) }
    }
}

/// A session, and a client that answers only when it is told to.
struct TestClient {
    var session: DiscoverySession<TestRecord>
    private var names: [ResourceType: [String]] = [:]
    private(set) var last: [ResourceType: DiscoveryResponse] = [:]

    init(
        _ kind: ClientProfile.Kind,
        _ settings: [ClientProfile.Key: String] = [:],
        catalog: [String: TestRecord]
    ) throws {
        session = DiscoverySession(
            try ClientProfile(kind, settings),
            trustDomain: TrustDomain(tenant: "acme"),
            certificateMilliseconds: 3_600_000
        )
        session.setAccess { $0 != "secret" }
        session.setCatalog(catalog, revision: 1)
    }

    /// An Envoy that has accepted the whole configuration of the service `web`.
    static func envoy(with web: TestRecord) throws -> TestClient {
        var client = try TestClient(.envoy, [.outbound: "127.0.0.1:1"], catalog: ["web": web])
        try client.subscribe(.cluster)
        try client.accept(.cluster)
        try client.subscribe(.endpoint, try client.clusterNames)
        try client.accept(.endpoint)
        try client.subscribe(.listener)
        try client.accept(.listener)
        try client.subscribe(.route, [ResourceName.outbound])
        try client.accept(.route)
        return client
    }

    var clusterNames: [String] {
        get throws { try resources(.cluster, as: Cluster.self).map(\.name) }
    }

    func resources<Message: WireMessage>(
        _ type: ResourceType,
        as _: Message.Type
    ) throws -> [Message] {
        try (last[type]?.resources ?? []).map { try Message(decoding: $0.value) }
    }

    // Each of these returns the types of the responses that follow.

    @discardableResult
    mutating func subscribe(_ type: ResourceType, _ names: [String] = []) throws -> [ResourceType] {
        self.names[type] = names
        return try accept(type)
    }

    @discardableResult
    mutating func accept(_ type: ResourceType, nonce: String? = nil) throws -> [ResourceType] {
        _ = try send(type, nonce: nonce, error: nil)
        return try receive()
    }

    @discardableResult
    mutating func reject(_ type: ResourceType) throws -> [ResourceType] {
        _ = try send(type, nonce: nil, error: "invalid")
        return try receive()
    }

    @discardableResult
    mutating func change(_ catalog: [String: TestRecord]) throws -> [ResourceType] {
        session.setCatalog(catalog, revision: 2)
        return try receive()
    }

    mutating func send(
        _ type: ResourceType,
        nonce: String?,
        error: String?
    ) throws -> DiscoverySession<TestRecord>.Receipt {
        let request = DiscoveryRequest(
            resourceNames: names[type] ?? [],
            typeURL: type.url,
            responseNonce: nonce ?? last[type]?.nonce ?? "",
            errorDetail: error.map { ErrorDetail(message: $0) }
        )
        return session.receive(try ClientRequest(decoding: request.encoded))
    }

    mutating func receive() throws -> [ResourceType] {
        let responses = session.takeResponses()
        for response in responses {
            last[response.type] = try DiscoveryResponse(decoding: response.message)
        }
        return responses.map(\.type)
    }
}
