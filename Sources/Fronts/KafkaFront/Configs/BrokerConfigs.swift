internal import MartletController
internal import MartletGroups
internal import MartletKafkaWire
internal import MartletModel

/// The broker resources of the config APIs.
///
/// The empty name holds the cluster settings, and a broker ID shows the values in effect on that broker.
struct BrokerConfigs: RequestHandler {
    unowned let context: HandlerContext

    func describe(
        _ wanted: DescribeConfigsRequest.Resource,
        _ request: DescribeConfigsRequest,
        _ answer: inout DescribeConfigsResponse.Resource
    ) {
        let (name, own) = (wanted.resourceName, brokers.number(of: node))
        guard name.isEmpty || name == "\(own)" else {
            answer.errorCode = .invalidRequest
            answer.errorMessage = "this is broker \(own): send the request to broker '\(name)'"
            return
        }
        answer.configs = (name.isEmpty ? storedClusterEntries : brokerEntries)
            .filter { wanted.includes($0.name) }
            .sorted { $0.name < $1.name }
            .map { $0.response(to: request) }
    }

    /// As in Kafka, the cluster resource lists only what was set.
    private var storedClusterEntries: [ConfigEntry] {
        let stored = ClusterSetting.all.filter { clusterSettings.storedValue(of: $0) != nil }
        return stored.map { clusterSettings.describe($0, voters: voterCount) }
            + [copyRate(of: NodeID(0))].filter { $0.source == .cluster }
    }

    private var brokerEntries: [ConfigEntry] {
        let number = "\(brokers.number(of: node))"
        let own = [
            ConfigEntry("broker.id", .int, number, .node),
            ConfigEntry("broker.rack", .string, brokers.broker(of: node)?.rack, .node),
            ConfigEntry("log.dirs", .string, settings.dataDirectory, .node),
            ConfigEntry("node.id", .int, number, .node), copyRate(of: node),
            ConfigEntry(GroupSetting.assignorOffload.brokerName, .boolean, "false"),
        ]
        let voters = voterCount
        let shared = ClusterSetting.all.map { clusterSettings.describe($0, voters: voters) }
        return own + shared
    }

    /// The replication throttle of a node in bytes per second; node 0 stands for the cluster default.
    private func copyRate(of node: NodeID) -> ConfigEntry {
        let throttles = shard.metadata?.throttles ?? []
        let own = throttles.contains { $0.node == node && node != NodeID(0) }
        let rate = shard.metadata?.throttle(of: node)
        var entry = ConfigEntry(
            BrokerThrottle.leaders.rawValue,
            .long,
            "\(sendRate(of: node))",
            rate == nil ? .byDefault : own ? .broker : .cluster
        )
        entry.documentation = "The bytes per second at which a node sends copies of replicas."
        return entry
    }

    private func sendRate(of node: NodeID) -> UInt64 {
        shard.metadata?.throttle(of: node) ?? UInt64(shard.copyBytesPerSecond)
    }

    /// The control record for an alteration of a broker resource, or nil if nothing is stored.
    func record(
        for alteration: ConfigAlteration,
        isRestore: Bool
    ) throws(AdminError) -> ClusterRecord? {
        let broker = alteration.resource.name
        let node =
            broker.isEmpty
            ? NodeID(0) : brokers.brokers.first { "\($0.id.number)" == broker }?.node
        guard let node else {
            throw AdminError(.brokerIDNotRegistered, "broker '\(broker)' does not exist")
        }
        var change = ClusterConfigChange()
        if alteration.replacesAll {
            change.throttle = CopyThrottle(node: node, bytesPerSecond: nil)
            if broker.isEmpty { change.removed = clusterSettings.stored.replaceableNames }
        }
        var followerRate: UInt64?
        for (name, operation) in try alteration.operations() {
            if let throttle = BrokerThrottle(rawValue: name) {
                let rate = try throttle.rate(after: operation)
                switch throttle {
                case .leaders: change.throttle = CopyThrottle(node: node, bytesPerSecond: rate)
                case .followers: followerRate = rate
                case .directories: break
                }
            } else if broker.isEmpty, let setting = ClusterSetting.named(name) {
                try clusterSettings.add(operation, on: setting, to: &change)
            } else {
                throw rejection(ofBrokerSetting: name)
            }
        }
        if let followerRate, followerRate < change.throttle?.bytesPerSecond ?? sendRate(of: node) {
            throw AdminError.invalid(
                BrokerThrottle.followers.rawValue,
                "\(followerRate)",
                "only senders are throttled: set \(BrokerThrottle.leaders.rawValue) to at most this rate"
            )
        }
        guard !change.settings.isEmpty || !change.removed.isEmpty else {
            return change.throttle.map { .copiesThrottled($0) }
        }
        if !isRestore { try clusterSettings.requireEffect(of: change) }
        try clusterSettings.validate(change, voters: voterCount)
        return .clusterConfigured(change)
    }

    private func rejection(ofBrokerSetting name: String) -> AdminError {
        let reason =
            if ClusterSetting.named(name) != nil {
                "'\(name)' cannot be set for a single broker: use an empty broker name "
                    + "(--entity-default) or 'martlet cluster config set'"
            } else if let setting = ClusterSetting.defaults(of: name).first {
                "'\(name)' is a topic setting: its cluster default is '\(setting.name)'"
            } else if let alternative = UnsupportedBrokerSettings.alternative(to: name) {
                "'\(name)' is not supported: \(alternative)"
            } else {
                "'\(name)' is not a cluster setting: see 'martlet cluster config list'"
            }
        return AdminError(.invalidRequest, reason)
    }
}

/// The broker settings that Kafka's reassignment tool sets, and deletes when it is done.
///
/// Replication is throttled at the sender, so a follower's rate must not be lower. Nothing moves between
/// directories, which keeps any limit on that.
enum BrokerThrottle: String {
    case leaders = "leader.replication.throttled.rate"
    case followers = "follower.replication.throttled.rate"
    case directories = "replica.alter.log.dirs.io.max.bytes.per.second"

    /// The rate in bytes per second that an operation sets, or nil if it removes the throttle.
    func rate(after operation: SettingEdit) throws(AdminError) -> UInt64? {
        guard let value = try operation.scalarValue(of: rawValue) else { return nil }
        if let reason = ClusterSetting.number(0...Int64.max)(value) {
            throw AdminError.invalid(rawValue, value, reason)
        }
        return UInt64(value)
    }
}
