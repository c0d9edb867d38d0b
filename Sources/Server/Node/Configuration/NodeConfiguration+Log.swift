internal import MartletModel
internal import MartletNodeRuntime
internal import MartletNodeSettings

extension NodeConfiguration {
    /// The first line of a node's log.
    func started(shardCount: Int) -> LogRecord {
        var fields: [LogRecord.Field] = [
            .text("version", Version.number), .text("id", id.hex),
            .text("cluster", cluster.hex), .text("data", dataDirectory),
        ]
        for service in ListenerConfiguration.Service.allCases {
            let addresses = listeners(of: service).map { "\($0.address)" }.joined(separator: ",")
            if !addresses.isEmpty { fields.append(.text(service.rawValue, addresses)) }
        }
        if let peer { fields.append(.text("peer", "\(peer)")) }
        fields.append(.number("shards", UInt64(shardCount)))
        return LogRecord(.info, "started", fields)
    }
}
