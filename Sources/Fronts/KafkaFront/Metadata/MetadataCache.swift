internal import MartletController
internal import MartletGroups
internal import MartletModel
internal import MartletStreams

/// Views of one shard's copy of the cluster metadata; each is current whenever it is read.
///
/// A view is rebuilt only if its own part of the metadata has changed.
final class MetadataCache {
    private let shard: Shard
    private let defaults: KafkaFrontSettings
    private var version: UInt64?

    private let topicIndex = TopicIndex()
    private var brokerIndex = (source: [NodeRecord](), value: BrokerIndex())
    private var settings = ClusterSettings()
    private var connectionLimits = ConnectionLimits.builtIn
    private var addressLimits: [HostAddress: Int] = [:]
    private var groups: (source: [GroupConfig]?, value: GroupSettings)

    init(shard: Shard, defaults: KafkaFrontSettings) {
        self.shard = shard
        self.defaults = defaults
        groups = (nil, defaults.groups)
    }

    var topics: TopicIndex {
        refresh()
        return topicIndex
    }

    var brokers: BrokerIndex {
        refresh()
        return brokerIndex.value
    }

    var clusterSettings: ClusterSettings {
        refresh()
        return settings
    }

    var limits: ConnectionLimits {
        refresh()
        return connectionLimits
    }

    var groupSettings: GroupSettings {
        refresh()
        let configs = shard.metadata?.groupConfigs ?? []
        if configs != groups.source {
            groups.value = GroupSetting.coordinatorSettings(
                configs,
                defaults: defaults.groups,
                settings
            )
        }
        // Sharing the array's storage makes the next comparison O(1).
        groups.source = configs
        var value = groups.value
        (value.topicNames, value.deletedTopics) = (topicIndex.pinnedNames, topicIndex.deletedKeys)
        return value
    }

    var transactionSettings: TransactionSettings {
        refresh()
        var result = defaults.transactions
        settings.assign(.transactionTimeoutMax, to: &result.timeoutMax)
        settings.assign(.transactionTimeoutCheck, to: &result.timeoutCheckInterval)
        settings.assign(.transactionalIDExpiration, to: &result.idRetention)
        settings.assign(.transactionalIDCheck, to: &result.idCheckInterval)
        return result
    }

    /// The most connections that the address may have to this node.
    func connectionLimit(of address: HostAddress) -> Int {
        refresh()
        return addressLimits[address] ?? Int(settings[.connectionsPerAddress])
    }

    private func refresh() {
        let current = shard.metadataVersion
        guard current != version, let image = shard.metadata else { return }
        version = current
        if image.clusterSettings != settings.stored {
            settings = ClusterSettings(image.clusterSettings)
            connectionLimits = ConnectionLimits(settings)
            addressLimits = settings.connectionLimitsByAddress
            groups.source = nil
        }
        if image.nodes != brokerIndex.source {
            brokerIndex = (image.nodes, BrokerIndex(image.nodes))
        }
        topicIndex.update(image.topics, defaults: settings.topicDefaults)
    }
}
