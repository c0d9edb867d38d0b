/// The cluster settings that steer the reconciler.
public struct BalancerSettings: Sendable, Equatable {
    public static let enableSetting = "auto.rebalance.enable"
    public static let deadNodeTimeoutSetting = "dead.node.timeout.ms"
    public static let movesPerNodeSetting = "rebalance.moves.per.node"
    public static let minBytesSetting = "rebalance.min.bytes"

    public var isPaused = false

    /// How long a node must be down before its replicas are rebuilt elsewhere.
    public var deadNodeTimeoutMilliseconds = 600_000

    /// The most replicas that arrive at one node at a time.
    public var movesPerNode = 32

    /// The least difference between two nodes' data sizes that is worth copying replicas for.
    public var minBytes = 1 << 30

    public init() {}

    /// The front validates values before they are stored.
    public init(_ image: MetadataImage) {
        for setting in image.clusterSettings {
            switch (setting.name, Int(setting.value)) {
            case (Self.enableSetting, _): isPaused = setting.value == "false"
            case (Self.deadNodeTimeoutSetting, let value?): deadNodeTimeoutMilliseconds = value
            case (Self.movesPerNodeSetting, let value?): movesPerNode = value
            case (Self.minBytesSetting, let value?): minBytes = value
            case _: continue
            }
        }
    }
}
