public import MartletController
internal import MartletGroups
public import MartletKafkaFront
public import MartletNodeRuntime
public import MartletSessions
public import NIOCore

/// A running node, as asynchronous code in the same process sees it.
public struct LocalNode: Sendable {
    /// The home shard's event loop.
    let loop: any EventLoop

    /// Returns the home shard; it may be called only on `loop`.
    let home: @Sendable () -> ShardRuntime

    /// The listener whose brokers and authentication mode Kafka clients get; nil if the node has none.
    let kafka: KafkaListener?

    /// Counts one descriptor for as long as the channel is open, or throws if none is left.
    let admit: @Sendable (any Channel) throws -> Void

    public init(
        loop: any EventLoop,
        kafka: KafkaListener?,
        home: @escaping @Sendable () -> ShardRuntime,
        admit: @escaping @Sendable (any Channel) throws -> Void
    ) {
        self.loop = loop
        self.kafka = kafka
        self.home = home
        self.admit = admit
    }

    /// The cluster's metadata as this node has applied it; nil until it has any.
    public func metadata() async -> MetadataImage? {
        try? await loop.submit { home().shard.metadata }.get()
    }

    /// Returns a client for a caller that has been authenticated, or for an anonymous one.
    public func client(as identity: Identity, from peer: SessionPeer) -> NodeClient {
        NodeClient(node: self, caller: InternalCaller(identity: identity, host: peer.host))
    }
}
