/// What one node served in an interval of its recent history.
public struct TrafficInterval: Codable, Sendable, Equatable {
    /// The length of an interval, on which all versions must agree.
    public static let milliseconds: Int64 = 5_000

    /// The intervals that a node remembers.
    public static let keptCount = 120

    public var requests: UInt64 = 0
    public var bytesIn: UInt64 = 0
    public var bytesOut: UInt64 = 0
    public var throttled: UInt64 = 0

    /// Microseconds of CPU time; nil in a tenant's history.
    public var cpuUs: UInt64?

    public init() {}

    public mutating func add(_ other: TrafficInterval) {
        requests &+= other.requests
        bytesIn &+= other.bytesIn
        bytesOut &+= other.bytesOut
        throttled &+= other.throttled
        if let more = other.cpuUs { cpuUs = (cpuUs ?? 0) &+ more }
    }
}
