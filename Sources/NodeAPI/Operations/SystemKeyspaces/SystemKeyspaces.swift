public import MartletController
internal import Synchronization

/// Creates a node's view caches, and stops them with the node.
public final class SystemKeyspaces: Sendable {
    public let node: LocalNode
    private let stops = Mutex<[@Sendable () async -> Void]>([])

    public init(on node: LocalNode) { self.node = node }

    /// A new cache, which does nothing until it is used.
    public func cache<View>(of view: View.Type, in name: SystemKeyspaceName) -> ViewCache<View> {
        let cache = ViewCache<View>(SystemKeyspace(name, on: node))
        stops.withLock { $0.append { await cache.stop() } }
        return cache
    }

    /// Ends all watches and subscriptions; it must be called before the node's event loops stop.
    public func stop() async {
        for stop in stops.withLock({ $0 }) { await stop() }
    }
}
