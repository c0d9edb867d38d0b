internal import MartletServiceModel

extension Cluster {
    private static let eds: Int64 = 3
    private static let connectLimit = ProtoDuration(seconds: 2)

    /// Retries may be a fifth of the requests in progress, or this many; Envoy's default is 3 in all.
    private static let retryConcurrencyMin = 16

    init(_ subset: Subset, of service: Service, for client: ClientContext) {
        let policy = service.policy
        self.init(
            name: subset.clusterName,
            discoveryType: Self.eds,
            edsClusterConfig: EDSClusterConfig(edsConfig: .aggregated),
            outlierDetection: policy.outlierEjection.map { OutlierDetection($0, for: client) }
        )
        if policy.mtls != nil, client.profile.service != nil {
            transportSocket = .upstreamTLS(to: service, for: client)
        }
        guard client.isEnvoy else { return }
        connectTimeout = Self.connectLimit
        typedExtensionProtocolOptions = Self.protocolOptions(policy.protocol)
        let budget = RetryBudget(minRetryConcurrency: UInt32Value(Self.retryConcurrencyMin))
        circuitBreakers = CircuitBreakers(thresholds: [Thresholds(retryBudget: budget)])
        // By default Envoy uses draining and ejected hosts once they are the majority, and delays changes
        // of weight and health by a second.
        commonLbConfig = CommonLBConfig(
            healthyPanicThreshold: EmptyMessage(),
            updateMergeWindow: .zero
        )
    }

    /// The cluster through which a sidecar reaches its application.
    init(application: SocketEndpoint, speaking protocol: ServicePolicy.ApplicationProtocol) {
        let endpoint = LBEndpoint(endpoint: Endpoint(address: Address(application)))
        self.init(
            name: ResourceName.application,
            connectTimeout: Self.connectLimit,
            loadAssignment: ClusterLoadAssignment(
                clusterName: ResourceName.application,
                endpoints: [LocalityEndpoints(lbEndpoints: [endpoint])]
            ),
            typedExtensionProtocolOptions: Self.protocolOptions(`protocol`)
        )
    }

    private static func protocolOptions(_ protocol: ServicePolicy.ApplicationProtocol) -> [AnyEntry]
    {
        guard `protocol` == .grpc else { return [] }
        let http2 = ExplicitHTTPConfig(http2ProtocolOptions: EmptyMessage())
        let options = UpstreamHTTPOptions(explicitHttpConfig: http2)
        return [AnyEntry(key: UpstreamHTTPOptions.typeName, value: options.packed)]
    }
}

extension OutlierDetection {
    fileprivate init(_ rules: ServicePolicy.OutlierEjection, for client: ClientContext) {
        // Envoy ejects at the threshold, and gRPC only above it.
        let threshold = min(rules.failurePercent ?? 50, client.isEnvoy ? 100 : 99)
        self.init(
            consecutive5xx: UInt32Value(rules.consecutiveErrors ?? 5),
            interval: ProtoDuration(milliseconds: rules.intervalMs ?? 10_000),
            baseEjectionTime: ProtoDuration(milliseconds: rules.ejectionMs ?? 30_000),
            maxEjectionPercent: UInt32Value(rules.maxEjectedPercent ?? 50),
            enforcingSuccessRate: UInt32Value(0),
            failurePercentageThreshold: UInt32Value(threshold),
            enforcingFailurePercentage: UInt32Value(100),
            // With 1, gRPC would eject a service's only instance.
            failurePercentageMinimumHosts: UInt32Value(2),
            failurePercentageRequestVolume: UInt32Value(rules.minimumRequests ?? 10)
        )
    }
}
