internal import MartletModel
internal import MartletNodeSettings
internal import Synchronization

/// Chooses the shard for each connection of one protocol: the one with the fewest, after a preference.
///
/// The default keyspace is on the home shard, so a few etcd connections are fastest there, and Kafka's bulk
/// traffic is kept away from it. Many connections spread over all shards.
final class ConnectionPlacement: Sendable {
    /// How many more connections a preferred shard takes than the others.
    static let preference = 8

    /// The open connections plus the handicap, indexed by shard.
    private let loads: Mutex<[Int]>

    init(for service: ListenerConfiguration.Service, shardCount: Int) {
        let handicaps = (0..<shardCount).map { number in
            let isHome = number == ShardID.home.number
            return switch service {
            case .etcd: isHome ? 0 : Self.preference
            case .kafka: isHome ? Self.preference : 0
            case .resp: 0
            case .http, .dns, .xds: isHome ? 0 : Int.max / 2
            }
        }
        loads = Mutex(handicaps)
    }

    /// Counts a new connection, which must be passed to `release` when it closes.
    func assign() -> ShardID {
        loads.withLock { loads in
            let number = loads.indices.min { loads[$0] < loads[$1] } ?? ShardID.home.number
            loads[number] += 1
            return ShardID(number)
        }
    }

    /// Counts a connection that has moved to a shard.
    func add(to shard: ShardID) { loads.withLock { $0[shard.number] += 1 } }

    func release(_ shard: ShardID) { loads.withLock { $0[shard.number] -= 1 } }
}
