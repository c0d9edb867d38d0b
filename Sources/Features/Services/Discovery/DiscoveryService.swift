internal import MartletController
public import MartletNodeRuntime
public import MartletOperations

/// A node's service catalogue, with its HTTP routes and its DNS server (docs/design/services.md).
public struct DiscoveryService: Sendable {
    public let catalogs: ViewCache<Catalog>
    public let dns: DNSServer
    public let hosts: HostResolver
    public let dnsQueries = QueryCounter()
    private let metrics = DiscoveryMetrics()

    /// `domain` is the DNS zone, in lower case and without the final dot.
    public init(_ keyspaces: SystemKeyspaces, domain: String, hosts: HostResolver) {
        let (node, catalogs) = (keyspaces.node, keyspaces.cache(of: Catalog.self, in: .services))
        self.catalogs = catalogs
        self.hosts = hosts
        let holders = QueryHolders()
        let zone = ServiceZone(domain: domain, hosts: hosts) { [dnsQueries] name in
            guard let image = await node.servingMetadata(within: DiscoveryLimits.dnsLoadTime) else {
                return nil
            }
            holders.follow(image.tenancy)
            // Anyone can send queries, so those for a tenant without a catalogue start no view.
            guard let tenant = image.tenancy[name: name], !tenant.isSuspended,
                image.keyspace(named: tenant.qualify(SystemKeyspaceName.services.rawValue)) != nil
            else { return Catalog() }
            dnsQueries.add(for: tenant.id)
            return try? await catalogs.cached(of: tenant.id, within: DiscoveryLimits.dnsLoadTime)
                .view
        }
        dns = DNSServer(zone: zone, holders: holders, metrics: metrics)
    }

    public var routes: any APIRoutes { CatalogRoutes(catalogs: catalogs, metrics: metrics) }

    public func writeMetrics(into page: inout Exposition) { metrics.write(into: &page) }
}
