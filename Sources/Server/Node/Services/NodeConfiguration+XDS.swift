internal import MartletNodeRuntime
internal import MartletNodeSettings
internal import MartletServices

extension NodeConfiguration {
    private var servesXDS: Bool { !listeners(of: .xds).isEmpty }

    /// The front that ``xdsServer(_:home:metrics:log:)`` needs, if there is a server.
    var xdsFronts: [FrontFactory] { servesXDS ? [XDSFront.factory] : [] }

    /// Nil unless the node has an xDS listener.
    func xdsServer(
        _ services: NodeServices,
        home: ShardLoop,
        metrics: ServiceMetrics,
        log: Log
    ) -> XDSServer? {
        guard servesXDS else { return nil }
        metrics.add(services.certificates.metrics.write)
        return XDSServer(
            authenticator: services.authenticator,
            catalogs: services.discovery.catalogs,
            hosts: services.discovery.hosts,
            issuer: services.certificates,
            memory: connectionBudget(),
            log: log,
            homeLoop: home.loop
        ) { home.runtime.front(XDSFront.self) }
    }
}
