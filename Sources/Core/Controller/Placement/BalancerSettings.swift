/// The cluster settings that steer the reconciler.
public struct BalancerSettings: Sendable, Equatable {
    public static let enableSetting = "auto.rebalance.enable"
    public static let deadNodeTimeoutSetting = "dead.node.timeout.ms"
    public static let movesPerNodeSetting = "rebalance.moves.per.node"
    public static let minBytesSetting = "rebalance.min.bytes"
    public static let minLoadSetting = "rebalance.min.load.bytes"
    public static let loadIntervalSetting = "rebalance.load.interval.ms"

    public var isPaused = false

    /// How long a node must be down before its replicas are rebuilt elsewhere.
    public var deadNodeTimeoutMilliseconds = 600_000

    /// The most replicas that arrive at one node at a time.
    public var movesPerNode = 32

    /// The least difference between two nodes' data sizes that is worth copying replicas for.
    public var minBytes = 1 << 30

    /// The least excess of a node's load over the mean that is worth a move, in bytes per second.
    public var minLoad = 16 << 20

    /// The length of each measurement of load, and the time between the moves that it causes.
    public var loadIntervalMilliseconds = 60_000

    public init() {}

    /// The front validates values before they are stored.
    public init(_ image: MetadataImage) {
        for setting in image.clusterSettings {
            switch (setting.name, Int(setting.value)) {
            case (Self.enableSetting, _): isPaused = setting.value == "false"
            case (Self.deadNodeTimeoutSetting, let value?): deadNodeTimeoutMilliseconds = value
            case (Self.movesPerNodeSetting, let value?): movesPerNode = value
            case (Self.minBytesSetting, let value?): minBytes = value
            case (Self.minLoadSetting, let value?): minLoad = value
            case (Self.loadIntervalSetting, let value?): loadIntervalMilliseconds = max(1, value)
            case _: continue
            }
        }
    }
}
