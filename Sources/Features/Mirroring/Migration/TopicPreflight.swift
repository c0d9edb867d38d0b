internal import MartletClientCore
internal import MartletKafkaWire
internal import MartletModel

/// Compares a topic with the copy that a mirror would make; the target judges it in dry runs.
struct TopicPreflight {
    private let topic: TopicDescription

    /// The target's topic of the same name.
    private let copy: TopicDescription?
    private let target: any KafkaCluster

    static func check(
        _ filter: NameFilter,
        from source: ClusterAddress.Port,
        to target: ClusterAddress.Port,
        _ report: inout Preflight
    ) async throws {
        let (topics, listed) = try await source.withKafka {
            let topics = try await TopicDescription.all(matching: filter, on: $0)
            let listed = try await $0.metadata(of: nil)
            return (topics, listed)
        }
        let selected = listed.topics.filter { !$0.isInternal }.compactMap { $0.name?.text }
        for name in selected where name.hasPrefix("__") && filter.matches(name) {
            report.add(.difference, "topic", name, "a name that starts with __ is not mirrored")
        }
        for name in filter.literals where !selected.contains(name) {
            report.add(.blocker, "topic", name, "the source lacks it, or hides it from this login")
        }
        if topics["_schemas"] != nil {
            let message = "Martlet's registry does not read it: export and import the schemas"
            report.add(.difference, "topic", "_schemas", message)
        }
        try await target.withKafka { client in
            let copies = try await TopicDescription.all(matching: filter, on: client)
            for (name, topic) in topics {
                let preflight = TopicPreflight(topic: topic, copy: copies[name], target: client)
                await report.attempt("topic", name) { report in
                    for (severity, message) in try await preflight.findings() {
                        report.add(severity, "topic", name, message)
                    }
                }
            }
        }
    }

    private func findings() async throws -> [(Preflight.Severity, String)] {
        if let failure = topic.failure ?? copy?.failure { throw failure }
        if let copy, copy.importSource != topic.identity {
            return [(.blocker, "the target has a topic of this name that is not mirrored from it")]
        }
        if copy == nil, let reason = try await rejection(of: [:]) { return [(.blocker, reason)] }
        var wanted = TopicSettingsPlan(source: topic, isTranslating: false).wanted
        if let size = wanted["max.message.bytes"].flatMap({ Int($0) }) {
            wanted["max.message.bytes"] = "\(min(size, RecordLimits.batchBytesMax))"
        }
        let (defaults, replicas) = try await dryRun([:])
        var rejected: [String: String] = [:]
        if try await rejection(of: wanted) != nil {
            for (name, value) in wanted {
                rejected[name] =
                    defaults[name] == nil
                    ? "the target has no such setting" : try await rejection(of: [name: value])
            }
        }
        var differences: [String] = []
        let values = topic.effectiveSettings
        for setting in topic.settings
        where setting.name != PartitionImporter.sourceSetting && rejected[setting.name] == nil {
            let name = setting.name
            guard let old = values[name] else { continue }
            if let new = wanted[name] ?? defaults[name] {
                if new != old { differences.append("\(name) changes from '\(old)' to '\(new)'") }
            } else if !setting.isBuiltIn {
                differences.append("\(name)=\(old) is not copied: the target has no such setting")
            }
        }
        if case let old = Self.replicas(of: topic), replicas < old {
            differences.append("the replication factor falls from \(old) to \(replicas)")
        }
        return rejected.map { (.blocker, "\($0.key) cannot be copied: \($0.value)") }
            + differences.map { (.difference, $0) }
    }

    /// Has the target validate settings; without any, it returns those that the copy starts from.
    private func dryRun(
        _ settings: [String: String]
    ) async throws -> (settings: [String: String], replicas: Int) {
        if let copy {
            try await target.settings.setTopic(
                topic.name,
                settings.map { ($0, $1) },
                isDryRun: true
            )
            return (copy.effectiveSettings, Self.replicas(of: copy))
        }
        let created = try await target.topics.create(
            topic.name,
            partitions: Int32(topic.partitions.count),
            settings: settings.map { ($0, $1) },
            isDryRun: true
        )
        try created.topicConfigErrorCode.require("the target's topic settings")
        let values = (created.configs ?? []).map { ($0.name, $0.value ?? "") }
        return (Dictionary(values) { $1 }, Int(created.replicationFactor))
    }

    private func rejection(of settings: [String: String]) async throws -> String? {
        do {
            _ = try await dryRun(settings)
            return nil
        } catch {
            guard error.kafkaCode?.isRetriable == false else { throw error }
            return explain(error)
        }
    }

    private static func replicas(of topic: TopicDescription) -> Int {
        topic.metadata.partitions.map(\.replicaNodes.count).min() ?? 0
    }
}
