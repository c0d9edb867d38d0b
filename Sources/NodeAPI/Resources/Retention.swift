public import MartletClientCore
internal import MartletController
internal import MartletHost
public import MartletKafkaWire

/// Decides which settings changes delete records, for the CLI, the console, the operator and the provider.
///
/// See docs/design/administration.md.
public enum Retention {
    /// A setting whose value bounds what a cleanup policy keeps.
    fileprivate struct Limit {
        let name: String
        let clusterName: String
        let policy: String
        let effect: String

        /// Nil unless `new` keeps less than `old`; a missing or negative value is no limit.
        func loss(from old: String?, to new: String?, as name: String) -> String? {
            let values = [old, new].map { $0.flatMap { Int64($0) } ?? -1 }.map {
                $0 < 0 ? .max : $0
            }
            guard values[1] < values[0] else { return nil }
            let from = values[0] == .max ? "unlimited" : "\(values[0])"
            return "lowering \(name) from \(from) to \(values[1]) deletes \(effect)"
        }
    }

    fileprivate static let policy = "cleanup.policy"
    fileprivate static let age = "retention.ms"
    private static let tiering = "remote.storage.enable"
    fileprivate static let limits = [
        Limit(
            name: age,
            clusterName: "log.retention.ms",
            policy: "delete",
            effect: "older records"
        ),
        Limit(
            name: "retention.bytes",
            clusterName: "log.retention.bytes",
            policy: "delete",
            effect: "the records beyond that size"
        ),
        Limit(
            name: "min.compaction.lag.ms",
            clusterName: "log.cleaner.min.compaction.lag.ms",
            policy: "compact",
            effect: "older overwritten values"
        ),
        Limit(
            name: "delete.retention.ms",
            clusterName: "log.cleaner.delete.retention.ms",
            policy: "compact",
            effect: "older tombstones"
        ),
    ]

    /// The topic settings that decide which records are kept.
    fileprivate static let settings = [policy, tiering] + limits.map(\.name)

    /// The losses of changing these topic settings, if their values are not known.
    public static func possibleLosses(changing names: some Sequence<String>) -> [String] {
        names.filter { settings.contains($0) }.sorted().map { "changing \($0) can delete records" }
    }

    /// Compares a topic's values before and after a change; each loss has the setting that states it.
    fileprivate static func losses(
        from old: [String: String],
        to new: [String: String]
    ) -> [(setting: String, text: String)] {
        var losses: [(setting: String, text: String)] = []
        let (before, after) = (policies(old[policy]), policies(new[policy]))
        if !before.contains("compact"), after.contains("compact") {
            let text = "turning compaction on deletes all but the last record of each key"
            losses.append((policy, text))
        }
        for limit in limits where after.contains(limit.policy) {
            let applied = before.contains(limit.policy) ? old[limit.name] : nil
            guard applied != nil || limit.policy == "delete",
                let text = limit.loss(from: applied, to: new[limit.name], as: limit.name)
            else { continue }
            losses.append((limit.name, text))
        }
        if old[tiering] == "true", new[tiering] != "true" {
            let text = "turning tiering off deletes the records that are only in the object store"
            losses.append((tiering, text))
        }
        return losses
    }

    fileprivate static func policies(_ list: String?) -> Set<String> {
        Set((list ?? "").split(separator: ",").map(\.trimmed))
    }
}

extension KafkaSettings {
    /// The plan of a valid update, given the topic's values, its defaults and its records.
    ///
    /// A loss is an effect only if the update gives the value that causes it, and no stored record is affected.
    public func plan(for update: TopicUpdate) async throws(KafkaClientError) -> LossPlan {
        var plan = LossPlan("change topic \(update.name)")
        let fix = "give a value that keeps them"
        let possible = Retention.possibleLosses(changing: update.settings.keys)
        guard !possible.isEmpty else { return plan }
        let (old, new) = try await values(around: update)
        guard Retention.settings.allSatisfy({ old[$0] != nil && new[$0] != nil }) else {
            for text in possible {
                let fix = "log in as a user that may describe the topic's settings"
                plan.add(.unknown, LossPlan.retentionRisk, text, fix: fix)
            }
            return plan
        }
        for (setting, text) in Retention.losses(from: old, to: new) {
            let age = setting == Retention.age ? new[setting].flatMap { Int64($0) } : nil
            guard case .some(.some) = update.settings[setting] else {
                plan.add(.loss, LossPlan.retentionRisk, text, fix: fix)
                continue
            }
            switch try? await hasRecords(update.name, before: age.map(RecordPosition.ago) ?? .end) {
            case false?: plan.effects.append(text)
            case true?: plan.add(.loss, LossPlan.retentionRisk, text, fix: fix)
            case nil: plan.add(.unknown, LossPlan.retentionRisk, text, fix: fix)
            }
        }
        return plan
    }

    private func hasRecords(_ topic: String, before position: RecordPosition) async throws -> Bool {
        let starts = try await RecordPosition.start.offsets(in: topic, partitions: [], of: cluster)
        let ends = try await position.offsets(in: topic, partitions: [], of: cluster)
        return starts.contains { ends[$0.key] ?? .max > $0.value }
    }

    private func values(
        around update: TopicUpdate
    ) async throws(KafkaClientError) -> (old: [String: String], new: [String: String]) {
        let resource = DescribeConfigsRequest.Resource(
            resourceType: 2,
            resourceName: update.name,
            configurationKeys: Retention.settings
        )
        let response: DescribeConfigsResponse = try await cluster.call(
            DescribeConfigsRequest(resources: [resource], includeSynonyms: true)
        )
        var old: [String: String] = [:]
        var new: [String: String] = [:]
        for config in response.resources.flatMap(\.configs) {
            var value = config.value
            if let given = update.settings[config.name] {
                value =
                    given.map { SettingUnit.plain($0, of: config.name) } ?? config.inheritedValue
            }
            old[config.name] = config.value
            new[config.name] = value?.filter { !$0.isWhitespace }.lowercased()
        }
        return (old, new)
    }
}

extension LossPlan {
    /// The plan of a valid change of cluster settings, in which nil restores a default.
    ///
    /// No client sees the topics of all tenants, so every default that keeps less is a risk.
    public init(
        changingCluster changes: [(name: String, value: String?)],
        from current: [DescribeConfigsResponse.Config]
    ) {
        self.init("change \(Self.excerpt(of: changes.map(\.name)))")
        let old = ClusterValues(current)
        var new = old
        for (name, value) in changes {
            new.stored[name] = value.map { SettingUnit.plain($0.trimmed, of: name) }
        }
        let (policy, offsets) = ("log." + Retention.policy, "offsets.retention.minutes")
        var losses = Retention.limits.compactMap {
            $0.loss(from: old[$0.clusterName], to: new[$0.clusterName], as: $0.clusterName)
        }
        if !Retention.policies(new[policy]).isSubset(of: Retention.policies(old[policy])) {
            losses.append("changing \(policy) to \(new[policy] ?? "") deletes records")
        }
        losses = losses.map { "\($0) of every topic that has no value of its own" }
        func isLowered(_ name: String) -> Bool {
            new[name].flatMap { Int64($0) } ?? 0 < old[name].flatMap { Int64($0) } ?? 0
        }
        if isLowered(offsets) {
            losses.append("lowering \(offsets) deletes the offsets of idle groups")
        }
        for text in losses {
            add(.loss, Self.retentionRisk, text, fix: "give a value that keeps them")
        }
        guard isLowered(Trash.retentionSetting) else { return }
        effects.append(
            "what is deleted from now on can be restored for a shorter time, or not at all"
        )
    }
}

/// The cluster settings that were made, on top of their defaults.
private struct ClusterValues {
    var stored: [String: String] = [:]
    private var defaults: [String: String] = [:]

    init(_ configs: [DescribeConfigsResponse.Config]) {
        for synonym in configs.flatMap(\.synonyms) {
            if synonym.source == DescribeConfigsResponse.Config.clusterSource {
                stored[synonym.name] = synonym.value
            } else {
                defaults[synonym.name] = synonym.value
            }
        }
    }

    /// A duration in milliseconds may have been set in a coarser unit.
    subscript(name: String) -> String? {
        let stem = name.hasSuffix(".ms") ? String(name.dropLast(3)) : nil
        let names = [name] + (stem.map { [$0 + ".minutes", $0 + ".hours"] } ?? [])
        let values = [stored, defaults].flatMap { layer in
            names.map { $0 == name ? layer[$0] : milliseconds(layer[$0], of: $0) }
        }
        return values.compactMap(\.self).first
    }
}

/// Converts the value of a setting whose name ends in a coarser unit, and returns any other as it is.
private func milliseconds(_ value: String?, of name: String) -> String? {
    let units: [String: Int64] = [".minutes": 60_000, ".hours": 3_600_000]
    guard let unit = units.first(where: { name.hasSuffix($0.key) })?.value else { return value }
    return value.flatMap { Int32($0) }.map { "\(Int64($0) * unit)" }
}

extension DescribeConfigsResponse.Config {
    /// The value without the topic's own.
    fileprivate var inheritedValue: String? {
        guard origin == .topic else { return value }
        return synonyms.dropFirst().first.flatMap { milliseconds($0.value, of: $0.name) }
    }
}
