/// The kinds of resources that a client can subscribe to.
public enum ResourceType: String, Sendable, CaseIterable {
    case listener, route, cluster, endpoint, secret

    init?(url: String) {
        guard let type = Self.allCases.first(where: { $0.url == url }) else { return nil }
        self = type
    }

    var url: String {
        switch self {
        case .listener: Listener.typeURL
        case .route: RouteConfiguration.typeURL
        case .cluster: Cluster.typeURL
        case .endpoint: ClusterLoadAssignment.typeURL
        case .secret: Secret.typeURL
        }
    }

    /// Whether each response lists all resources, so that a missing one is deleted.
    ///
    /// Only these types have wildcard subscriptions.
    var isComplete: Bool { self == .listener || self == .cluster }
}
