internal import Controller
internal import Groups
internal import KafkaWire
internal import Model
internal import Streams

extension KafkaFront {
    /// A setting that a topic may have.
    func sound(_ name: String, _ value: String?) -> Result<TopicSetting, TopicRefusal> {
        guard let definition = TopicSettingDefinition.named(name) else {
            return .failure(
                TopicRefusal(
                    .invalidConfig,
                    "'\(name)' is not a topic setting: expected one of "
                        + TopicSettingDefinition.all.map(\.name).joined(separator: ", ")
                )
            )
        }
        let value = definition.kind.canonical(value ?? definition.initial)
        guard value.utf8.count <= Limits.settingBytesMax else {
            let limit = Limits.settingBytesMax
            return .failure(
                TopicRefusal(.invalidConfig, "the value of \(name) is longer than \(limit) bytes")
            )
        }
        if let objection = definition.objection(value) {
            return .failure(.invalid(name, value, objection))
        }
        return .success(TopicSetting(name: name, value: value))
    }

    /// Checks what depends on more than one value; `kept` are the topic's settings that are not removed.
    func objection(
        to settings: [TopicSetting],
        on replicas: Int,
        keeping kept: [TopicSetting] = []
    ) -> TopicRefusal? {
        let result = TopicSettings(kept + settings, defaults: clusterSettings.topicDefaults)
        // A conflict that is already stored must not block unrelated changes.
        if settings.contains(where: { $0.name.hasSuffix(".compaction.lag.ms") }),
            let conflict = result.compactionLagConflict()
        {
            return conflict
        }
        guard let level = shard.metadata?.level, level < .lifecycle,
            let setting = settings.first(where: { $0.isIgnoredByOlderNodes(replicas: replicas) })
        else { return nil }
        return TopicRefusal(
            .invalidConfig,
            "\(setting.name)=\(setting.value) is not supported by every node: upgrade all nodes first"
        )
    }
}

extension TopicSettings {
    /// The error if the minimum compaction lag exceeds the maximum; `prefix` precedes both names in it.
    func compactionLagConflict(prefix: String = "") -> TopicRefusal? {
        guard compaction.lagMillisecondsMin > compaction.lagMillisecondsMax else { return nil }
        return TopicRefusal(
            .invalidConfig,
            "\(prefix)min.compaction.lag.ms (\(compaction.lagMillisecondsMin)) must not be greater "
                + "than \(prefix)max.compaction.lag.ms (\(compaction.lagMillisecondsMax))"
        )
    }
}

extension TopicSetting {
    /// Whether a leader below feature level 6 would store this setting without enforcing it.
    fileprivate func isIgnoredByOlderNodes(replicas: Int) -> Bool {
        switch name {
        case "compression.type": value != "producer"
        case "min.insync.replicas": Int(value) ?? 1 > replicas / 2 + 1
        case TopicSettings.timestampDifference: Int64(value) != .max
        default: false
        }
    }
}
