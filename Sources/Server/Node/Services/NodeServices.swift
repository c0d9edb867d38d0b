internal import MartletAdminAPI
internal import MartletCacheFront
internal import MartletGroups
internal import MartletNodeRuntime
internal import MartletNodeSettings
internal import MartletOperations
internal import MartletServices

/// The services that a node runs as clients of its own fronts.
final class NodeServices: Sendable {
    let authenticator: Authenticator
    let initialAdmin: InitialAdmin
    let routes: [any APIRoutes]
    let flags: FlagService
    let discovery: DiscoveryService
    let certificates: CertificateIssuer
    let schemas: SchemaRegistry

    /// The memory of SQL queries, and of scans that meet a large batch.
    let largeWork: LargeWorkQueue
    private let keyspaces: SystemKeyspaces
    let cache: CacheNode

    init(
        _ configuration: NodeConfiguration,
        node: LocalNode,
        runtime: NodeRuntime,
        cache: CacheNode,
        log: Log
    ) {
        initialAdmin = InitialAdmin(configuration)
        authenticator = Authenticator(
            node: node,
            allowsAnonymous: configuration.adminAPI.mode == .anonymous && !initialAdmin.isPending,
            audit: runtime.audit,
            tokens: runtime.settings.tokens,
            logins: runtime.logins
        )
        keyspaces = SystemKeyspaces(on: node)
        self.cache = cache
        cache.start(with: keyspaces)
        flags = FlagService(keyspaces)
        schemas = SchemaRegistry(
            keyspaces,
            parsedBytesMax: configuration.memory.bufferBytes,
            parsingBytesMax: configuration.memory.bufferBytes,
            parsingPool: configuration.pools.requests
        )
        let dns = configuration.dns
        let hosts = HostResolver(log: log) { dns.resolves($0, for: $1) }
        discovery = DiscoveryService(keyspaces, domain: dns.domain, hosts: hosts)
        certificates = CertificateIssuer(
            keyspace: discovery.catalogs.keyspace,
            lifetimeNanoseconds: configuration.xdsCertificateNanoseconds
        )
        largeWork = LargeWorkQueue(in: configuration.pools)
        let queries = QueryRoutes(
            schemas,
            concurrency: configuration.adminAPI.concurrentQueries,
            memory: largeWork
        )
        let joinHost = JoinHost(configuration)
        routes = [
            JoinTokenRoutes(host: joinHost),
            JoinRoutes(host: joinHost, authenticator: authenticator),
            flags, discovery.routes, certificates.routes, queries, schemas, MirrorRoutes(),
            CacheRoutes(cache, runtime: runtime), ProfileRoutes(nodeName: configuration.name),
        ]
    }

    func stop() async {
        await initialAdmin.stop()
        await discovery.dns.stop()
        await cache.stop()
        await keyspaces.stop()
    }
}
