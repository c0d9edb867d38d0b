internal import MartletAPIKit
internal import MartletCacheFront
internal import MartletNodeClient
internal import MartletNodeRuntime
internal import MartletNodeSettings
internal import MartletSystemKeyspaces
internal import MartletTelemetry

/// The services that a node runs as clients of its own fronts.
final class NodeServices: Sendable {
    let authenticator: Authenticator
    let routes: [any APIRoutes]
    private let keyspaces: SystemKeyspaces
    let cache: CacheNode

    init(
        _ configuration: NodeConfiguration,
        node: LocalNode,
        runtime: NodeRuntime,
        cache: CacheNode,
        log: Log
    ) {
        authenticator = Authenticator(
            node: node,
            allowsAnonymous: configuration.adminAPI.mode == .anonymous,
            audit: runtime.audit,
            tokens: runtime.settings.tokens
        )
        keyspaces = SystemKeyspaces(on: node)
        self.cache = cache
        cache.start(with: keyspaces)
        routes = [CacheRoutes(cache, runtime: runtime)]
    }

    func stop() async {
        await cache.stop()
        await keyspaces.stop()
    }
}
