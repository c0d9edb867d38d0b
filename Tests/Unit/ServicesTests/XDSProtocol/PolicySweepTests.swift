import MartletServiceModel
import Testing

@testable import MartletServices

/// Every field of a service's policy changes what Envoy is sent.
@Suite struct PolicySweepTests {
    private typealias Change = (inout ServicePolicy) -> Void

    /// It has a value in each optional structure and list, so that `fields` finds the nested ones.
    private let base: ServicePolicy = {
        let split = [ServicePolicy.Destination(labels: ["version": "v1"], weight: 1)]
        let retries = ServicePolicy.Retries(attempts: 1, on: ["5xx"])
        var policy = ServicePolicy()
        policy.split = split + [.init(labels: ["version": "v2"], weight: 1)]
        policy.routes = [.init(pathPrefix: "/a", split: policy.split, retries: retries)]
        (policy.retries, policy.outlierEjection, policy.mtls) = (retries, .init(), .init())
        return policy
    }()

    private let changes: [String: Change] = [
        "protocol": { $0.protocol = .grpc },
        "split.labels": { $0.split[0].labels = ["version": "v3"] },
        "split.weight": { $0.split[0].weight = 7 },
        "routes.pathPrefix": { $0.routes[0].pathPrefix = "/b" },
        "routes.headers": { $0.routes[0].headers = ["a": "b"] },
        "routes.split.labels": { $0.routes[0].split?[0].labels = ["version": "v3"] },
        "routes.split.weight": { $0.routes[0].split?[0].weight = 7 },
        "routes.timeoutMs": { $0.routes[0].timeoutMs = 7 },
        "routes.retries.attempts": { $0.routes[0].retries?.attempts = 7 },
        "routes.retries.on": { $0.routes[0].retries?.on = ["reset"] },
        "routes.retries.perTryTimeoutMs": { $0.routes[0].retries?.perTryTimeoutMs = 7 },
        "routes.retries.backoffMs": { $0.routes[0].retries?.backoffMs = 7 },
        "timeoutMs": { $0.timeoutMs = 7 },
        "retries.attempts": { $0.retries?.attempts = 7 },
        "retries.on": { $0.retries?.on = ["reset"] },
        "retries.perTryTimeoutMs": { $0.retries?.perTryTimeoutMs = 7 },
        "retries.backoffMs": { $0.retries?.backoffMs = 7 },
        "outlierEjection.consecutiveErrors": { $0.outlierEjection?.consecutiveErrors = 7 },
        "outlierEjection.failurePercent": { $0.outlierEjection?.failurePercent = 7 },
        "outlierEjection.minimumRequests": { $0.outlierEjection?.minimumRequests = 7 },
        "outlierEjection.intervalMs": { $0.outlierEjection?.intervalMs = 7 },
        "outlierEjection.ejectionMs": { $0.outlierEjection?.ejectionMs = 7 },
        "outlierEjection.maxEjectedPercent": { $0.outlierEjection?.maxEjectedPercent = 7 },
        "mtls.allowedCallers": { $0.mtls?.allowedCallers = ["shop"] },
    ]

    private func fields(of value: Any, at path: [String] = []) -> [String] {
        let mirror = Mirror(reflecting: value)
        switch (mirror.displayStyle, mirror.children.first) {
        case (.optional, let child?), (.collection, let child?):
            return fields(of: child.value, at: path)
        case (.struct, .some):
            return mirror.children.flatMap { fields(of: $0.value, at: path + [$0.label ?? ""]) }
        default: return [path.joined(separator: ".")]
        }
    }

    /// The clusters and routes of the service's own sidecar.
    private func configuration(_ policy: ServicePolicy) throws -> ([Cluster], [RouteConfiguration])
    {
        var record = TestRecord(versions: ["v1", "v2", "v3"])
        record.policy = policy
        let settings: [ClientProfile.Key: String] = [
            .service: "web", .inbound: "127.0.0.1:1", .application: "127.0.0.1:2",
            .outbound: "127.0.0.1:3",
        ]
        var client = try TestClient(.envoy, settings, catalog: ["web": record])
        try client.subscribe(.cluster)
        try client.accept(.cluster)
        try client.subscribe(.route, [ResourceName.inbound, ResourceName.outbound])
        return try (
            client.resources(.cluster, as: Cluster.self),
            client.resources(.route, as: RouteConfiguration.self)
        )
    }

    /// `dns` is not for xDS; test_discovery.py queries it.
    @Test func everyFieldHasAnEffect() throws {
        let before = try configuration(base)
        try #require(try configuration(base) == before)
        for field in fields(of: base) where field != "dns" {
            var policy = base
            let change = try #require(changes[field], "\(field) has no change in this test")
            change(&policy)
            #expect(try configuration(policy) != before, "\(field)")
        }
    }
}
