internal import MartletClientCore
internal import MartletKafkaWire

/// Writes the settings and start offsets of one share group that has no members on the target.
struct ShareGroupCopier {
    private let name: String
    private let source: ShareGroupAdmin
    private let target: ShareGroupAdmin

    init(_ name: String, from source: any KafkaCluster, to target: any KafkaCluster) {
        self.name = name
        self.source = ShareGroupAdmin(source)
        self.target = ShareGroupAdmin(target)
    }

    /// Copies the settings first, so that a group whose offsets have arrived has its dead-letter topic.
    ///
    /// - Returns: Why settings were rejected; everything else is copied.
    func copy(startOffsets: [TopicPartition: Int64]) async throws -> [String] {
        let problems = try await copySettings()
        let offsets = startOffsets.map {
            CommittedOffset(topic: $0.key.topic, partition: $0.key.index, offset: $0.value)
        }
        for chunk in offsets.chunks(of: MirrorLimits.itemsPerRequestMax) {
            try await target.reset(name, to: chunk)
        }
        return problems
    }

    /// The names of the settings that differ.
    func differingSettings() async throws -> [String] {
        let (wanted, current) = (try await settings(on: source), try await settings(on: target))
        return Set(wanted.keys).union(current.keys).sorted().filter { wanted[$0] != current[$0] }
    }

    /// Returns the rejections, and throws the errors that the next attempt may not have.
    private func copySettings() async throws -> [String] {
        let wanted: [String: String]
        let current: [String: String]
        do {
            (wanted, current) = (try await settings(on: source), try await settings(on: target))
        } catch {
            guard !error.isRetriable else { throw error }
            return ["its settings are not copied: \(explain(error))"]
        }
        var problems: [String] = []
        for key in Set(wanted.keys).union(current.keys).sorted() where wanted[key] != current[key] {
            do {
                try await target.changeSettings(of: name, [key: wanted[key]])
            } catch {
                guard !error.isRetriable else { throw error }
                problems.append("the target rejects the setting \(key): \(explain(error))")
            }
        }
        return problems
    }

    /// The settings that the group does not have from its cluster's defaults.
    private func settings(
        on cluster: ShareGroupAdmin
    ) async throws(KafkaClientError) -> [String: String] {
        try await cluster.settings(of: name).filter { !$0.isDefault }
            .reduce(into: [:]) { $0[$1.name] = $1.value }
    }
}
