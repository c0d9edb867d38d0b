internal import MartletCacheStore
internal import MartletController
internal import MartletFormats
internal import MartletGroups
internal import MartletModel
internal import MartletNodeRuntime
internal import Synchronization

/// `INFO` and `CONFIG`: one tenant's keys in all homes, its traffic on this node, and nothing of other tenants.
struct ServerInfo {
    private enum Section: String, CaseIterable {
        case server, clients, memory, persistence, stats, replication, commandstats, cluster,
            keyspace
    }

    /// The release of Redis whose replies clients can expect, and by which they choose commands.
    static let redisVersion = "7.2.4"

    let client: ClientState

    private var node: CacheNode { client.front.node }
    private var tenant: TenantID { client.access.identity.tenant }

    /// Writes the reply, or returns the call that gets it; sizes are left out if a home does not answer.
    func info(_ request: Request, _ reply: inout RESPWriter) -> Round.Call? {
        let wanted = Set((1..<request.count).map(request.keyword))
        let isAll = wanted.contains("all") || wanted.contains("everything")
        let isDefault = wanted.isEmpty || wanted.contains("default")
        let sections = Section.allCases.filter {
            isAll || isDefault && $0 != .commandstats
                || wanted.contains(Keyword(stringLiteral: $0.rawValue))
        }
        let hasSizes =
            client.access.mayListKeys
            && (sections.contains(.memory) || sections.contains(.keyspace))
        let hasSettings = sections.contains(.memory) || sections.contains(.persistence)
        let command: Command? = hasSizes ? .usage : hasSettings && client.rules == nil ? .ping : nil
        return answer(after: command, &reply) { result, reply in
            let homes = result.elements.filter { !$0.elements.isEmpty }.map(HomeUsage.init)
            let parts = sections.map { section in
                let title =
                    "# \(section.rawValue.prefix(1).uppercased())\(section.rawValue.dropFirst())"
                return ([title] + lines(of: section, homes)).map { "\($0)\r\n" }.joined()
            }
            reply.verbatim(parts.joined(separator: "\r\n"))
        }
    }

    func config(_ request: Request, _ reply: inout RESPWriter) throws(CommandError) -> Round.Call? {
        guard !["set", "rewrite", "resetstat"].contains(request.keyword(1)) else {
            throw CommandError(
                "ERR CONFIG is read-only: use the node's settings, or 'martlet cache prefix set'"
            )
        }
        guard request.keyword(1) == "get", request.count > 2 else {
            try reply.help(request, served: "GET")
            return nil
        }
        var patterns: [Glob] = []
        for index in 2..<min(request.count, 64) {
            patterns.append(
                Glob(ByteSlice(try ScanOptions.pattern(request[index]).text.lowercased()))
            )
        }
        return answer(after: client.rules == nil ? .ping : nil, &reply) { _, reply in
            let found = settings.filter { name, _ in
                patterns.contains { $0.matches(ByteSlice(name)) }
            }
            reply.map(found.count)
            for (name, value) in found { reply.pairs([name: value]) }
        }
    }

    /// `SLOWLOG` and `LATENCY`, as on a server that has both turned off.
    static func describeTimes(
        _ command: Command,
        _ request: Request,
        _ reply: inout RESPWriter
    ) throws(CommandError) {
        switch (command, request.keyword(1)) {
        case (.slowlog, "get") where request.count > 2 && request[2].integer ?? -2 < -1:
            throw CommandError("ERR count should be greater than or equal to -1")
        case (.slowlog, "get"), (.latency, "latest"), (.latency, "history"): reply.array(0)
        case (.slowlog, "len"), (.latency, "reset"): reply.integer(0)
        case (.slowlog, "reset"): reply.ok()
        case (.latency, "histogram"): reply.map(0)
        case (.slowlog, _): try reply.help(request, served: "GET LEN RESET")
        default: try reply.help(request, served: "LATEST HISTORY HISTOGRAM RESET")
        }
    }

    /// Any command for a home has the tenant's rules read first.
    private func answer(
        after command: Command?,
        _ reply: inout RESPWriter,
        _ write: @escaping (Reply, inout RESPWriter) -> Void
    ) -> Round.Call? {
        guard let command else {
            write(.null, &reply)
            return nil
        }
        let version = reply.version
        return Round.Call(
            operation: Operation(command),
            finish: { result in RESPWriter.encode(version) { write(result.decoded, &$0) } }
        )
    }

    /// The settings of the keys under no rule; empty while the rules are unknown.
    private var storage: [(String, String)] {
        guard let rules = client.rules else { return [] }
        let (isDurable, eviction) = (
            rules.home(of: .empty, in: 0).prefix != nil, node.settings.eviction
        )
        let limit =
            isDurable ? client.front.context.shard.quotaBytes ?? 0 : node.settings.memoryBytes
        return [
            ("maxmemory", String(limit)),
            ("maxmemory-policy", isDurable ? "noeviction" : eviction.redisName),
            ("appendonly", isDurable ? "yes" : "no"), ("appendfsync", isDurable ? "always" : "no"),
        ]
    }

    private var settings: [(String, String)] {
        storage + [
            ("databases", String(CacheKey.databaseCount)), ("save", ""), ("timeout", "0"),
            ("notify-keyspace-events", ""), ("cluster-enabled", "no"),
            ("proto-max-bulk-len", String(node.settings.stringBytesMax)),
            ("slowlog-log-slower-than", "-1"),
            ("latency-monitor-threshold", "0"), ("latency-tracking", "no"),
        ]
    }

    private func lines(of section: Section, _ homes: [HomeUsage]) -> [String] {
        let (traffic, now) = (node.traffic.counts(of: tenant), node.now())
        switch section {
        case .server:
            let seconds = (now.instant.number - node.traffic[0].startedAt.number) / 1_000_000_000
            return [
                "redis_version:\(Self.redisVersion)", "redis_mode:standalone",
                "server_name:martlet", "martlet_version:\(node.settings.version)",
                "uptime_in_seconds:\(seconds)", "uptime_in_days:\(seconds / 86_400)",
            ]
        case .clients:
            let keys = node.audience.blocked.countKeys(of: tenant)
            return [
                "connected_clients:\(traffic.openConnections)",
                "blocked_clients:\(traffic.blocked)",
                "pubsub_clients:\(traffic.subscribed)",
                "total_blocking_keys:\(keys.all)", "total_blocking_keys_on_nokey:\(keys.ofGroups)",
            ]
        case .memory:
            let used = homes.reduce(0) { $0 + $1.byteCount }
            let sizes = ["used_memory:\(used)", "used_memory_human:\(used >> 10)K"]
            return (homes.isEmpty ? [] : sizes)
                + storage.prefix(2).map { "\($0.replacing("-", with: "_")):\($1)" }
        case .persistence:
            let isLogged = storage.contains { $0 == ("appendonly", "yes") }
            return ["loading:0", "rdb_bgsave_in_progress:0", "aof_enabled:\(isLogged ? 1 : 0)"]
        case .stats:
            let store = node.state.withLock { $0.store.counters(of: tenant) }
            return [
                "total_connections_received:\(traffic.connections)",
                "total_commands_processed:\(traffic.calls.reduce(0, +))",
                "total_net_input_bytes:\(traffic.inputBytes)",
                "total_net_output_bytes:\(traffic.outputBytes)",
                "expired_keys:\(store.expired)", "evicted_keys:\(store.evicted)",
                "keyspace_hits:\(store.hits)", "keyspace_misses:\(store.misses)",
                "pubsub_channels:\(node.audience.names(of: .channel, in: tenant).count)",
                "pubsub_patterns:\(node.audience.names(of: .pattern, in: tenant).count)",
            ]
        case .replication: return ["role:master", "connected_slaves:0"]
        case .commandstats:
            // Commands are not timed, but redis_exporter skips a line without the times.
            return zip(Command.allCases, traffic.calls).filter { $1 > 0 && !$0.isInternal }
                .map { "cmdstat_\($0.name):calls=\($1),usec=0,usec_per_call=0.00" }
        case .cluster: return ["cluster_enabled:0"]
        case .keyspace:
            let databases = Dictionary(grouping: homes.flatMap(\.databases), by: \.database)
            return databases.sorted { $0.key < $1.key }.map { database, sizes in
                let (keys, expiring) = sizes.reduce((0, 0)) { ($0.0 + $1.keys, $0.1 + $1.expiring) }
                let lifetime = sizes.max { $0.expiring < $1.expiring }?.averageLifetime ?? 0
                return "db\(database):keys=\(keys),expires=\(expiring),avg_ttl=\(lifetime)"
            }
        }
    }
}
