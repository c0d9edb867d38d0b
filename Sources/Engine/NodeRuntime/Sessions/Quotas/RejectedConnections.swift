public import MartletController
public import MartletModel

/// The client connections that one shard has rejected or closed because of a limit.
public struct RejectedConnections {
    public enum Limit: String, Sendable, CaseIterable {
        /// What the node's open file limit and memory leave for clients.
        case files

        /// The most connections of one protocol.
        case port

        /// Kafka's `max.connections` and `max.connections.per.ip`.
        case address

        /// The part of a port's connections that one tenant, or all clients without a login, may hold.
        case share

        /// The `connections` quota of a tenant or user.
        case quota
    }

    public struct Cause: Hashable, Sendable {
        public let limit: Limit
        public let tenant: TenantID?
    }

    private static let recentNanoseconds: UInt64 = 60_000_000_000

    public private(set) var counts: [Limit: UInt64] = [:]
    private var recentUntil: [Cause: Instant] = [:]

    /// The causes of the last minute, in any order.
    public func recent(at now: Instant) -> [Cause] {
        recentUntil.filter { now < $0.value }.map(\.key)
    }

    mutating func note(_ cause: Cause, at now: Instant) {
        counts[cause.limit, default: 0] += 1
        if recentUntil.updateValue(now + Self.recentNanoseconds, forKey: cause) == nil {
            recentUntil = recentUntil.filter { now < $0.value }
        }
    }
}
