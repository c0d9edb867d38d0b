public import MartletServiceModel

/// A service in the catalogue.
public protocol ServiceRecord: Sendable, Equatable {
    var policy: ServicePolicy { get }

    /// The instances, each with an address and port of its own, in a stable order.
    var endpoints: [ServiceInstance] { get }
}

/// A service as one client sees it.
struct Service {
    let name: String
    var policy = ServicePolicy()
    var endpoints: [ServiceInstance] = []

    /// The clusters that the policy mentions, whatever their weights.
    var clusterNames: Set<String> {
        let destinations = policy.split + policy.routes.flatMap { $0.split ?? [] }
        let names = destinations.map { Subset(of: name, labels: $0.labels).clusterName }
        return Set(names + (policy.split.isEmpty ? [name] : []))
    }

    /// The clusters that get a route's traffic; nil stands for the policy's own split.
    ///
    /// A subset that has no serving instance is left out unless all are, so that the others take its share.
    func destinations(of split: [ServicePolicy.Destination]?) -> [(cluster: String, weight: Int)] {
        let weighted = (split ?? policy.split).filter { $0.weight > 0 }
        guard !weighted.isEmpty else { return [(name, 1)] }
        let serving = weighted.filter { destination in
            endpoints.contains { !$0.draining && $0.matches(destination.labels) }
        }
        return (serving.isEmpty ? weighted : serving).map {
            (Subset(of: name, labels: $0.labels).clusterName, $0.weight)
        }
    }

    /// Whether the two differ at most in their endpoint resources.
    func hasSameRouting(as other: Service) -> Bool {
        policy == other.policy
            && ([nil] + policy.routes.map(\.split)).allSatisfy {
                destinations(of: $0).map(\.cluster) == other.destinations(of: $0).map(\.cluster)
            }
    }
}

/// What the resources of one stream have in common.
struct ClientContext: Sendable {
    let profile: ClientProfile
    let trustDomain: TrustDomain
    let certificateMilliseconds: Int

    var isEnvoy: Bool { profile.kind == .envoy }
}
