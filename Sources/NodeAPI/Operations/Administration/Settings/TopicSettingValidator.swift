internal import MartletController
internal import MartletHost
internal import MartletKafkaWire
internal import MartletModel
internal import MartletNodeRuntime
internal import MartletStreams

/// Checks the topic settings in a request.
struct TopicSettingValidator {
    let context: OperationContext

    /// Whether the settings come from a backup, whose cluster's defaults may have come to conflict with them.
    var isRestore = false

    var image: MetadataImage { context.image }
    var clusterSettings: ClusterSettings { context.clusterSettings }

    /// Returns a setting in its stored form, or the reason why it is invalid.
    func validate(_ name: String, _ value: String?) -> Result<TopicSetting, AdminError> {
        if name == RetentionHandover.setting { return RetentionHandover.validate(value ?? "") }
        if name == AcceptedLoss.setting { return validate(acceptedLoss: value) }
        guard let definition = TopicSettingDefinition.named(name) else {
            let known = TopicSettingDefinition.all.map(\.name)
            let hint =
                Suggestion.nearest(to: name, among: known).map { "did you mean '\($0)'?" }
                ?? "expected one of " + known.joined(separator: ", ")
            return .failure(AdminError(.invalidConfig, "'\(name)' is not a topic setting: \(hint)"))
        }
        return Result { () throws(AdminError) in
            try definition.validated(value ?? definition.defaultValue ?? "")
        }
    }

    private func validate(acceptedLoss value: String?) -> Result<TopicSetting, AdminError> {
        if let value, AcceptedLoss(value) == nil || value.utf8.count > AdminLimits.settingBytesMax {
            return .failure(
                .invalid(AcceptedLoss.setting, value, "expected PARTITION:FIRST-LAST:RENEWAL")
            )
        }
        return .success(TopicSetting(name: AcceptedLoss.setting, value: value ?? ""))
    }

    /// Throws if a valid setting would be ignored; `former` is nil for a new topic.
    ///
    /// A restore, and a creation for an import, keep what an earlier release has stored.
    func requireEffect(of settings: [TopicSetting], was former: TopicRecord? = nil) throws {
        let source = settings.last { $0.name == TopicSettingDefinition.importSource.name }
        let isImport = former == nil && source?.value.isEmpty == false
        guard !isImport, !context.authority.identity.has(.restore) else { return }
        for setting in settings {
            guard let definition = TopicSettingDefinition.named(setting.name) else { continue }
            let current = clusterSettings.describe(
                definition,
                override: former?.setting(setting.name)
            )
            try definition.requireEffect(of: setting.value, current: current.value)
        }
    }

    /// Checks what depends on more than one value; `kept` are the topic's settings that are not removed.
    func conflict(in settings: [TopicSetting], keeping kept: [TopicSetting] = []) -> AdminError? {
        // A conflict that is already stored must not block unrelated changes.
        guard !isRestore, settings.contains(where: { $0.name.hasSuffix(".compaction.lag.ms") })
        else { return nil }
        return TopicSettings(kept + settings, defaults: clusterSettings.topicDefaults)
            .compactionLagConflict()
    }
}

extension TopicSettings {
    /// The error if the minimum compaction lag exceeds the maximum; `prefix` precedes both names in it.
    func compactionLagConflict(prefix: String = "") -> AdminError? {
        guard compaction.lagMillisecondsMin > compaction.lagMillisecondsMax else { return nil }
        return AdminError(
            .invalidConfig,
            "\(prefix)min.compaction.lag.ms (\(compaction.lagMillisecondsMin)) must not be greater "
                + "than \(prefix)max.compaction.lag.ms (\(compaction.lagMillisecondsMax))"
        )
    }
}
