public import MartletClientCore
internal import MartletController
internal import MartletKafkaWire
internal import MartletUserInput

/// Decides which settings changes delete records, for the CLI, the console, the operator and the provider.
///
/// Each loss is a sentence for the user. A change whose effect cannot be determined counts as a loss.
public enum DataLoss {
    /// A setting whose value bounds what a cleanup policy keeps.
    private struct Limit {
        let name: String
        let policy: String
        let effect: String
    }

    private static let policy = "cleanup.policy"
    private static let tiering = "remote.storage.enable"
    private static let limits = [
        Limit(name: "retention.ms", policy: "delete", effect: "older records"),
        Limit(name: "retention.bytes", policy: "delete", effect: "the records beyond that size"),
        Limit(name: "min.compaction.lag.ms", policy: "compact", effect: "older overwritten values"),
        Limit(name: "delete.retention.ms", policy: "compact", effect: "older tombstones"),
    ]

    /// The topic settings that decide which records are kept.
    fileprivate static let settings = [policy, tiering] + limits.map(\.name)

    /// The losses of changing these topic settings, if their values are not known.
    public static func possible(changing names: some Sequence<String>) -> [String] {
        names.filter { settings.contains($0) }.sorted().map { "changing \($0) can delete records" }
    }

    /// The losses of changing cluster settings, whose effect depends on each topic's own settings.
    public static func possible(changingDefaults names: [String]) -> [String] {
        names.filter { name in
            name.hasPrefix("log.retention.") && name != "log.retention.check.interval.ms"
                || settings.contains { name == "log." + $0 || name == "log.cleaner." + $0 }
        }
        .map { "changing \($0) can delete records of every topic" }
            + names.filter { $0 == "offsets.retention.minutes" }.map {
                "changing \($0) can delete the offsets of idle groups"
            }
    }

    /// The loss of changing a cluster setting, if that shortens the time in the trash; nil is the default.
    public static func ofTrash(
        changing name: String,
        from old: String?,
        to new: String?
    ) -> [String] {
        let milliseconds = [old, new].map {
            $0.flatMap { Int64(SettingUnit.plain($0, of: name)) } ?? Trash.defaultRetention
        }
        guard name == Trash.retentionSetting, milliseconds[1] < milliseconds[0] else { return [] }
        return [
            "what is deleted from now on can be restored for a shorter time, or not at all"
        ]
    }

    /// Compares the values in effect before and after a change; both have all of `settings`.
    fileprivate static func between(_ old: [String: String], _ new: [String: String]) -> [String] {
        var losses: [String] = []
        if !has("compact", old), has("compact", new) {
            losses.append("turning compaction on deletes all but the last record of each key")
        }
        for limit in limits where limit.policy == "delete" || has(limit.policy, old) {
            let (before, after) = (value(of: limit, old), value(of: limit, new))
            guard after < before else { continue }
            let from = before == .max ? "unlimited" : "\(before)"
            losses.append(
                "lowering \(limit.name) from \(from) to \(after) deletes \(limit.effect)"
            )
        }
        if old[tiering] == "true", new[tiering] != "true" {
            losses.append(
                "turning tiering off deletes the records that are only in the object store"
            )
        }
        return losses
    }

    private static func has(_ wanted: String, _ values: [String: String]) -> Bool {
        (values[policy] ?? "").split(separator: ",").contains { $0 == wanted }
    }

    /// `Int64.max` stands for a limit that does not apply.
    private static func value(of limit: Limit, _ values: [String: String]) -> Int64 {
        let number = values[limit.name].flatMap { Int64($0) } ?? 0
        return has(limit.policy, values) && number >= 0 ? number : .max
    }
}

extension KafkaSettings {
    /// The ways in which a valid update would delete records, given the topic's values and its defaults.
    public func losses(of update: TopicUpdate) async throws(KafkaClientError) -> [String] {
        let possible = DataLoss.possible(changing: update.settings.keys)
        guard !possible.isEmpty else { return [] }
        let resource = DescribeConfigsRequest.Resource(
            resourceType: 2,
            resourceName: update.name,
            configurationKeys: DataLoss.settings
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
        let isKnown = DataLoss.settings.allSatisfy { old[$0] != nil && new[$0] != nil }
        return isKnown ? DataLoss.between(old, new) : possible
    }
}

extension DescribeConfigsResponse.Config {
    /// The value without the topic's own, which a cluster may have set in minutes or hours.
    fileprivate var inheritedValue: String? {
        guard origin == .topic else { return value }
        guard let synonym = synonyms.dropFirst().first else { return nil }
        let units: [String: Int64] = [".minutes": 60_000, ".hours": 3_600_000]
        guard let unit = units.first(where: { synonym.name.hasSuffix($0.key) })?.value else {
            return synonym.value
        }
        return synonym.value.flatMap { Int32($0) }.map { "\(Int64($0) * unit)" }
    }
}
