internal import MartletServiceModel

extension Listener {
    private static let inbound: Int64 = 1
    private static let outbound: Int64 = 2

    /// What a gRPC channel to `xds:///SERVICE` asks for.
    init(channelTo service: String, for client: ClientContext) {
        let manager = HTTPConnectionManager(routes: service, for: client)
        self.init(name: service, apiListener: APIListener(apiListener: manager.packed))
    }

    /// Envoy's listener for the HTTP requests to all services.
    init(outboundAt address: SocketEndpoint, for client: ClientContext) {
        let manager = HTTPConnectionManager(routes: ResourceName.outbound, for: client)
        self.init(
            name: ResourceName.outbound,
            address: Address(address),
            filterChains: [FilterChain(filters: [Filter(manager)])],
            trafficDirection: Self.outbound
        )
    }

    /// Envoy's listener for the traffic to one service.
    init(to service: Service, at address: SocketEndpoint, for client: ClientContext) {
        let filter =
            service.policy.protocol == .tcp
            ? Filter(tcpTo: service.destinations(of: nil), statistics: service.name)
            : Filter(HTTPConnectionManager(routes: service.name, for: client))
        self.init(
            name: ResourceName.upstreamPrefix + service.name,
            address: Address(address),
            filterChains: [FilterChain(filters: [filter])],
            trafficDirection: Self.outbound
        )
    }

    /// The listener of a sidecar, or of a gRPC server, that accepts a service's own traffic.
    init(
        named name: String,
        inboundTo service: Service,
        at address: SocketEndpoint,
        for client: ClientContext
    ) {
        var manager = HTTPConnectionManager(routes: ResourceName.inbound, for: client)
        manager.httpFilters.insert(.authorization, at: 0)
        if client.isEnvoy, service.policy.mtls != nil {
            manager.forwardClientCertDetails = HTTPConnectionManager.sanitizeAndSet
            manager.setCurrentClientCertDetails = ClientCertDetails(uri: true)
            // Otherwise a caller could keep a connection after its last certificate has expired.
            manager.commonHttpProtocolOptions = CommonHTTPOptions(
                maxConnectionDuration: ProtoDuration(milliseconds: client.certificateMilliseconds)
            )
        }
        let filter =
            client.isEnvoy && service.policy.protocol == .tcp
            ? Filter(tcpTo: [(ResourceName.application, 1)], statistics: ResourceName.inbound)
            : Filter(manager)
        let chain = FilterChain(
            filters: [filter],
            transportSocket: .downstreamTLS(of: service, for: client)
        )
        self.init(
            name: name,
            address: Address(address),
            filterChains: [chain],
            trafficDirection: Self.inbound
        )
    }
}

extension HTTPConnectionManager {
    fileprivate static let sanitizeAndSet: Int64 = 3

    fileprivate init(routes: String, for client: ClientContext) {
        self.init(
            statPrefix: routes,
            rds: RDS(configSource: .aggregated, routeConfigName: routes),
            httpFilters: [
                Filter(name: "envoy.filters.http.router", typedConfig: RouterFilter().packed)
            ]
        )
        guard client.isEnvoy else { return }
        upgradeConfigs = [UpgradeConfig(upgradeType: "websocket")]
        // Only the policy's timeout ends a request; by default Envoy resets a quiet stream.
        streamIdleTimeout = .zero
    }
}

extension Filter {
    static let authorizationName = "envoy.filters.http.rbac"

    /// Denies every request that the routes do not allow.
    fileprivate static let authorization = Filter(
        name: authorizationName,
        typedConfig: RBACFilter(rules: RBACRules()).packed
    )

    fileprivate init(_ manager: HTTPConnectionManager) {
        self.init(
            name: "envoy.filters.network.http_connection_manager",
            typedConfig: manager.packed
        )
    }

    fileprivate init(tcpTo destinations: [(cluster: String, weight: Int)], statistics: String) {
        var proxy = TCPProxy(statPrefix: statistics)
        if destinations.count == 1 {
            proxy.cluster = destinations[0].cluster
        } else {
            proxy.weightedClusters = TCPWeightedClusters(
                clusters: destinations.map {
                    TCPClusterWeight(name: $0.cluster, weight: Int64($0.weight))
                }
            )
        }
        self.init(name: "envoy.filters.network.tcp_proxy", typedConfig: proxy.packed)
    }
}
