internal import MartletCacheStore
internal import MartletController
internal import MartletModel
internal import MartletRESPWire
internal import Synchronization

/// The reply to `INFO`: one tenant's share of one node, and nothing of other tenants.
struct ServerInfo {
    private enum Section: String, CaseIterable {
        case server, clients, memory, persistence, stats, replication, commandstats, cluster,
            keyspace
    }

    /// The release of Redis whose replies clients can expect, and by which they choose commands.
    static let redisVersion = "7.2.4"

    let node: CacheNode
    let tenant: TenantID

    func text(for request: Request) -> String {
        let wanted = Set((1..<request.count).map(request.keyword))
        let isAll = wanted.contains("all") || wanted.contains("everything")
        let isDefault = wanted.isEmpty || wanted.contains("default")
        var parts: [String] = []
        for section in Section.allCases {
            let name = section.rawValue
            guard
                isAll || isDefault && section != .commandstats
                    || wanted.contains(Keyword(stringLiteral: name))
            else { continue }
            let title = "# \(name.prefix(1).uppercased())\(name.dropFirst())"
            parts.append(([title] + lines(of: section)).map { "\($0)\r\n" }.joined())
        }
        return parts.joined(separator: "\r\n")
    }

    private func lines(of section: Section) -> [String] {
        let (traffic, now) = (node.traffic.counts(of: tenant), node.now())
        switch section {
        case .server:
            let seconds = (now.instant.number - node.traffic[0].startedAt.number) / 1_000_000_000
            return [
                "redis_version:\(Self.redisVersion)", "redis_mode:standalone",
                "server_name:martlet", "martlet_version:\(node.settings.version)",
                "uptime_in_seconds:\(seconds)", "uptime_in_days:\(seconds / 86_400)",
            ]
        case .clients: return ["connected_clients:\(traffic.openConnections)", "blocked_clients:0"]
        case .memory:
            let used = node.state.withLock { $0.store.usage(of: tenant).bytes }
            return [
                "used_memory:\(used)", "maxmemory:\(node.settings.memoryBytes)",
                "maxmemory_policy:allkeys-\(node.settings.eviction.rawValue)",
            ]
        case .persistence: return ["loading:0", "rdb_bgsave_in_progress:0", "aof_enabled:0"]
        case .stats:
            let store = node.state.withLock { $0.store.counters(of: tenant) }
            return [
                "total_connections_received:\(traffic.connections)",
                "total_commands_processed:\(traffic.calls.reduce(0, +))",
                "total_net_input_bytes:\(traffic.inputBytes)",
                "total_net_output_bytes:\(traffic.outputBytes)",
                "expired_keys:\(store.expired)", "evicted_keys:\(store.evicted)",
                "keyspace_hits:\(store.hits)", "keyspace_misses:\(store.misses)",
            ]
        case .replication: return ["role:master", "connected_slaves:0"]
        case .commandstats:
            // Commands are not timed, but redis_exporter skips a line without the times.
            return zip(Command.allCases, traffic.calls).filter { $1 > 0 && !$0.isInternal }
                .map { "cmdstat_\($0.name):calls=\($1),usec=0,usec_per_call=0.00" }
        case .cluster: return ["cluster_enabled:0"]
        case .keyspace:
            let sizes = node.state.withLock {
                $0.store.databases(of: tenant, now: now.milliseconds)
            }
            return sizes.map {
                "db\($0.database):keys=\($0.keys),expires=\($0.expiring),avg_ttl=\($0.averageLifetime)"
            }
        }
    }
}
