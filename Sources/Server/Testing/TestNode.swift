public import MartletClient
internal import MartletClientCore

/// One node of a ``TestCluster``, whose addresses stay the same across restarts.
public struct TestNode: Sendable, Hashable, CustomStringConvertible {
    /// The node's name, such as `n1`.
    public let name: String

    let etcd: Endpoint
    let kafka: Endpoint
    let http: Endpoint
    let credentials: TestCredentials?
    let runner: NodeRunner

    /// The address of the etcd API, as `host:port`.
    public var etcdEndpoint: String { "\(etcd)" }

    /// The address of the Kafka API, as `host:port`.
    public var kafkaEndpoint: String { "\(kafka)" }

    /// The plaintext address of the health checks, the metrics and the admin API, as `host:port`.
    public var httpEndpoint: String { "\(http)" }

    /// A configuration for a `CoordinationClient` that uses only this node.
    public var coordinationConfiguration: ClientConfiguration {
        ClientConfiguration(endpoints: [etcdEndpoint], credentials)
    }

    /// A configuration for a `StreamsClient` that learns the other brokers from this node.
    public var streamsConfiguration: ClientConfiguration {
        ClientConfiguration(endpoints: [kafkaEndpoint], credentials)
    }

    /// The node's name.
    public var description: String { name }

    /// Whether two values stand for the same node of the same cluster.
    public static func == (left: TestNode, right: TestNode) -> Bool { left.runner === right.runner }

    /// Hashes the node's identity.
    ///
    /// - Parameter hasher: The hasher to feed.
    public func hash(into hasher: inout Hasher) { hasher.combine(ObjectIdentifier(runner)) }
}
