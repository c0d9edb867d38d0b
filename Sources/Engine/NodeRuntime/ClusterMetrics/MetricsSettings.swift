/// What a node's metrics may show.
public struct MetricsSettings: Sendable {
    /// The topics, consumer groups, keyspaces and tenants, each, that get series of their own.
    public var namesMax = 1_000

    /// Whether anonymous scrapers see names even if the cluster is secured.
    public var hasPublicNames = false

    /// Whether one of the node's client listeners requires a password or a certificate.
    public var hasSecuredListener = false

    /// Nil for a node without a disk.
    public var dataDirectory: String?

    public init() {}
}
