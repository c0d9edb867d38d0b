public import MartletModel

/// What clients ask of one group, in bytes per second, wherever its replicas are.
public struct GroupRate: Sendable, Equatable {
    /// What a request counts for besides its payload, so that many small ones are load too.
    public static let requestBytes = 4 << 10

    /// The bound on `written` and `fetched`, which keeps the planner's sums from overflowing.
    private static let bytesMax = 1 << 34

    public let group: GroupID
    public let written: Int

    /// Zero for a keyspace, whose reads are served wherever its clients connect.
    public let fetched: Int

    public init(_ group: GroupID, written: Int, fetched: Int = 0) {
        self.group = group
        self.written = min(written, Self.bytesMax)
        self.fetched = min(fetched, Self.bytesMax)
    }

    public var total: Int { written + fetched }

    /// Whether one rate is below another by more than noise would explain.
    static func isClearlyBelow(_ cold: Int, _ hot: Int) -> Bool { 3 * cold < 2 * hot }

    /// The load on one of `replicas` nodes: each receives the writes, and the leader sends all copies.
    func load(isLeader: Bool, replicas: Int) -> Int {
        isLeader ? written * replicas + fetched : written
    }
}
