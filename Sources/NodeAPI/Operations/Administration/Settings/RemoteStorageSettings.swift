internal import MartletController
internal import MartletKafkaWire
internal import MartletModel
public import MartletNodeRuntime
internal import MartletStreams

/// A topic's settings for tiered storage (KIP-405, KIP-950).
public struct RemoteStorageSettings: Sendable, Equatable {
    /// The value of a local limit that stands for the topic's total limit.
    static let inherited: Int64 = -2

    /// The inherited local limit of a compacted topic without `retention.ms`: 7 days.
    static let compactedLocalMilliseconds: Int64 = 604_800_000

    public var isEnabled = false
    var isCopyDisabled = false
    var deletesOnDisable = false

    /// `local.retention.ms` and `local.retention.bytes`; -1 is no limit.
    var localMilliseconds = inherited
    var localBytes = inherited
}

extension TopicSettings {
    public var tieringPolicy: TieringPolicy {
        func limit(_ local: Int64, _ total: Int64?) -> Int64? {
            local == RemoteStorageSettings.inherited ? total : local < 0 ? nil : local
        }
        var policy = TieringPolicy()
        if remote.isEnabled {
            policy.mode = remote.isCopyDisabled ? .readOnly : .copy
        } else if remote.deletesOnDisable {
            policy.mode = .discard
        }
        policy.localMilliseconds = limit(remote.localMilliseconds, inheritedLocalMilliseconds)
        policy.localBytes = limit(remote.localBytes, retentionBytes).map { Int(clamping: $0) }
        policy.roll = rollPolicy
        policy.compaction = isCompacted ? compaction : nil
        return policy
    }

    /// Uploads are compacted only once they have left the disks, so a compacted topic always has a limit.
    private var inheritedLocalMilliseconds: Int64? {
        guard isCompacted else { return retentionMilliseconds }
        let age = retentionMilliseconds ?? RemoteStorageSettings.compactedLocalMilliseconds
        return min(age, compaction.lagMillisecondsMax)
    }

    /// What is wrong with the local limits of a tiered topic, by Kafka's rules.
    fileprivate var localRetentionProblem: String? {
        let limits = [
            ("ms", remote.localMilliseconds, retentionMilliseconds ?? -1),
            ("bytes", remote.localBytes, retentionBytes ?? -1),
        ]
        for (unit, local, total) in limits where local != RemoteStorageSettings.inherited {
            if total >= 0, local < 0 || local > total {
                return
                    "local.retention.\(unit) (\(local)) must not exceed retention.\(unit) (\(total))"
            }
            if remote.isCopyDisabled, local != total {
                return "with remote.log.copy.disable=true, local.retention.\(unit) must be -2 or "
                    + "equal to retention.\(unit), because it no longer has an effect"
            }
        }
        return nil
    }
}

extension TopicSettingDefinition {
    static let ofRemoteStorage: [TopicSettingDefinition] = [
        TopicSettingDefinition(
            name: "local.retention.bytes",
            kind: .long,
            defaultValue: "-2",
            documentation:
                "The replica size above which uploaded records leave the disks; -2 is "
                + "retention.bytes, and -1 is no limit.",
            rule: number(-2...Int64.max),
            apply: { $1.remote.localBytes = Int64($0) ?? RemoteStorageSettings.inherited }
        ),
        TopicSettingDefinition(
            name: "local.retention.ms",
            kind: .long,
            defaultValue: "-2",
            documentation:
                "The age after which uploaded records leave the disks; -2 is retention.ms, and -1 "
                + "is no limit. In a compacted topic, -2 is at most max.compaction.lag.ms, and 7 "
                + "days if retention.ms is -1.",
            rule: number(-2...Int64.max),
            apply: { $1.remote.localMilliseconds = Int64($0) ?? RemoteStorageSettings.inherited }
        ),
        TopicSettingDefinition(
            name: "remote.log.copy.disable",
            kind: .boolean,
            defaultValue: "false",
            documentation: "Stops uploads; what has been uploaded stays readable until it expires.",
            rule: oneOf("false", "true"),
            apply: { $1.remote.isCopyDisabled = $0 == "true" }
        ),
        TopicSettingDefinition(
            name: "remote.log.delete.on.disable",
            kind: .boolean,
            defaultValue: "false",
            documentation:
                "Allows remote.storage.enable to be turned off, which deletes the records that are "
                + "only in the object store.",
            rule: oneOf("false", "true"),
            apply: { $1.remote.deletesOnDisable = $0 == "true" }
        ),
        TopicSettingDefinition(
            name: "remote.storage.enable",
            kind: .boolean,
            defaultValue: "false",
            documentation: "Whether records are uploaded to the object store.",
            rule: oneOf("false", "true"),
            apply: { $1.remote.isEnabled = $0 == "true" }
        ),
    ]
}

extension ClusterSetting {
    static let remoteRegion = ClusterSetting(
        name: "remote.storage.region",
        kind: .string,
        defaultValue: "",
        documentation:
            "The placement region that the object store is in. A topic that is pinned to regions "
            + "is tiered only if they include this one.",
        rule: { $0.isEmpty || RegionName.isValid($0) ? nil : "expected \(RegionName.rule)" }
    )
}

extension ClusterSettings {
    /// Whether records that are pinned to `regions` may be uploaded; empty allows every region.
    public func isStore(within regions: [String]) -> Bool {
        regions.isEmpty || regions.contains(storedValue(of: .remoteRegion) ?? "")
    }

    fileprivate func storeProblem(_ topic: String, in regions: [String]) -> String? {
        guard !isStore(within: regions) else { return nil }
        return "the tiered topic \(TenantName.localName(of: topic)) must stay in "
            + "\(regions.joined(separator: ", ")): if the object store is there, say so with the "
            + "cluster setting \(ClusterSetting.remoteRegion.name); or leave earlier uploads where "
            + "they are with remote.log.copy.disable=true"
    }
}

extension TopicSettingValidator {
    /// Checks all settings that a topic is to have; `former` is nil for a new topic.
    func remoteStorageConflict(
        in settings: [TopicSetting],
        of name: String,
        was former: TopicRecord? = nil
    ) -> AdminError? {
        let defaults = clusterSettings.topicDefaults
        let new = TopicSettings(settings, defaults: defaults)
        let old = TopicSettings(former?.settings ?? [], defaults: defaults)
        var problem: String?
        if new.remote.isEnabled {
            // A conflict that a change of the defaults caused must not block unrelated changes.
            let isKnown =
                old.remote.isEnabled && old.localRetentionProblem == new.localRetentionProblem
            problem = isKnown || isRestore ? nil : new.localRetentionProblem
            let regions = regions(of: name, with: settings)
            if !old.remote.isEnabled {
                problem =
                    problem ?? obstacle(to: name) ?? clusterSettings.storeProblem(name, in: regions)
            } else if !new.remote.isCopyDisabled,
                old.remote.isCopyDisabled || Set(regions) != Set(former?.policy.regions ?? [])
            {
                problem = problem ?? clusterSettings.storeProblem(name, in: regions)
            }
        } else if old.remote.isEnabled, !new.remote.deletesOnDisable {
            problem =
                "turning remote.storage.enable off deletes the records that are only in the object "
                + "store: confirm it with remote.log.delete.on.disable=true, or keep them and stop "
                + "uploading with remote.log.copy.disable=true"
        }
        return problem.map { AdminError(.invalidConfig, $0) }
    }

    /// Why tiering cannot be turned on for a topic.
    private func obstacle(to name: String) -> String? {
        guard let store = context.topics?.tiering else {
            return "tiered storage is not available: this node has no object store"
        }
        guard store.isStoreShared || image.members.count == 1 else {
            return "tiered storage needs an object store that all nodes share: start them with "
                + "the same --object-store"
        }
        return SystemTopic.isReserved(name) ? "a system topic cannot be tiered" : nil
    }

    private func regions(of name: String, with settings: [TopicSetting]) -> [String] {
        let pinned = settings.last { $0.name == PlacementPolicy.regionsSetting }?.value ?? ""
        return pinned.isEmpty
            ? image.tenancy.owner(of: name)?.regions ?? []
            : pinned.split(separator: ",").map(String.init)
    }
}

extension OperationContext {
    /// Throws if pinning a tenant to `regions` would leave the uploads of one of its topics outside them.
    func requireStore(within regions: [String], for tenant: TenantRecord) throws {
        guard regions != tenant.regions else { return }
        for topic in image.topics(of: tenant) {
            let settings = TopicSettings(topic.settings, defaults: clusterSettings.topicDefaults)
            guard settings.tieringPolicy.mode == .copy,
                let problem = clusterSettings.storeProblem(topic.name, in: regions)
            else { continue }
            throw AdminError(.invalidConfig, problem)
        }
    }
}
