internal import MartletClientCore
internal import MartletKafkaWire

/// Makes a topic on the target fit to receive the source's records.
struct TopicReconciler {
    let target: any KafkaCluster
    let settings: MirrorSettings
    let monitor: MirrorMonitor

    /// The values that the target has rejected, by topic and setting; they are not sent again.
    private var rejected: [String: [String: String?]] = [:]
    var retention = RetentionClaims()

    init(target: any KafkaCluster, settings: MirrorSettings, monitor: MirrorMonitor) {
        self.target = target
        self.settings = settings
        self.monitor = monitor
    }

    /// Returns false if the copy was created or grown, and must be described again before it is used.
    ///
    /// - Throws: `MirrorError` if the topic must not be copied.
    mutating func reconcile(
        _ source: TopicDescription,
        with copy: TopicDescription?,
        _ ledger: TopicLedger,
        tenant: Residency,
        isExposed: Bool,
        isRunning: Bool,
        lifting lifted: Set<String>
    ) async throws -> Bool {
        if let failure = source.failure { throw failure }
        if let copy { try await checkOwnership(of: copy, source, ledger, isRunning) }
        if isExposed { throw MirrorError.exposed }
        let residency = source.residency.intersection(tenant)
        if settings.translatesOffsets { try residency.check(declared: settings.targetRegion) }
        let needsPin =
            !settings.translatesOffsets && !residency.contains(copy?.residency ?? Residency())
        if needsPin, residency.list.isEmpty { throw residency.violation("no cluster may store it") }
        let pin =
            needsPin
            ? [(name: TopicSettingsPlan.regions, value: residency.list.joined(separator: ","))] : []
        guard let copy else {
            try await create(source, pin, residency)
            return false
        }
        do {
            if needsPin {
                try await target.settings.setTopic(source.name, pin.map { ($0.name, $0.value) })
            }
        } catch {
            guard error.kafkaCode?.isRetriable == false else { throw error }
            throw residency.violation(explain(error))
        }
        try await retention.claim(copy, on: target, monitor)
        try await copySettings(of: source, to: copy, lifting: lifted)
        guard copy.partitions.count < source.partitions.count else { return true }
        try await target.topics.grow(source.name, to: Int32(source.partitions.count))
        return false
    }

    func notes(_ source: TopicDescription, _ copy: TopicDescription) -> TopicNotes {
        let (selection, names) = (
            settings.storedSelection, rejected[source.name]?.keys.sorted() ?? []
        )
        return TopicNotes(
            selection: selection?.topics,
            keyspaces: selection?.keyspaces,
            deferred: TopicSettingsPlan(source: source, isTranslating: settings.translatesOffsets)
                .deferred(on: copy, rejected: names),
            rejected: names
        )
    }

    mutating func retain(_ topics: Set<String>) {
        rejected = rejected.filter { topics.contains($0.key) }
        retention.retain(topics)
    }

    private func checkOwnership(
        of copy: TopicDescription,
        _ source: TopicDescription,
        _ ledger: TopicLedger,
        _ isRunning: Bool
    ) async throws {
        guard copy.identity != source.identity else {
            throw MirrorError.blocked("the source and the target are the same topic")
        }
        switch try ledger.role(of: copy) {
        case .promoted: throw MirrorError.promoted
        case .copy(let origin, let isTranslated):
            guard origin == source.identity else { throw MirrorError.topicReplaced }
            guard isTranslated == settings.translatesOffsets else {
                throw MirrorError.blocked(
                    "the copy was started \(isTranslated ? "with" : "without") --translate-offsets"
                )
            }
        // A running copier's first checkpoint may be newer than the ledger.
        case .unrelated where isRunning && settings.translatesOffsets: return
        case .unrelated:
            guard settings.translatesOffsets,
                try await target.allOffsets(.start, in: [copy])
                    == target.allOffsets(.end, in: [copy])
            else { throw MirrorError.topicExists }
        }
    }

    private func create(
        _ source: TopicDescription,
        _ pin: [(name: String, value: String)],
        _ residency: Residency
    ) async throws {
        let label =
            settings.translatesOffsets
            ? [] : [(name: PartitionImporter.sourceSetting, value: source.identity)]
        let (name, count) = (source.name, Int32(source.partitions.count))
        do {
            _ = try await target.topics.create(name, partitions: count, settings: label + pin)
        } catch {
            let (code, reason) = (error.kafkaCode, explain(error))
            if code == .topicAlreadyExists { return }
            if code == .invalidConfig, !label.isEmpty {
                // The code does not say which setting is invalid, so the label is validated alone.
                do {
                    _ = try await target.topics.create(name, settings: label, isDryRun: true)
                } catch  where error.kafkaCode == .invalidConfig {
                    throw MirrorError.blocked(
                        "the target cannot preserve offsets: upgrade it, or use --translate-offsets"
                    )
                }
            }
            guard !pin.isEmpty, code?.isRetriable == false else { throw error }
            throw residency.violation(reason)
        }
        monitor.note(MirrorMonitor.Subject(.topic, source.name), "created on the target")
    }

    private mutating func copySettings(
        of source: TopicDescription,
        to copy: TopicDescription,
        lifting lifted: Set<String>
    ) async throws {
        let plan = TopicSettingsPlan(source: source, isTranslating: settings.translatesOffsets)
        let known = rejected[source.name] ?? [:]
        // Where lifting was rejected, a change on the source must still arrive.
        let liftable = lifted.filter { known[$0] == nil }
        let changes = plan.changes(to: copy, trims: retention.mayTrim(copy.name), lifting: liftable)
            .filter {
                known[$0.name] != .some($0.value)
            }
        guard !changes.isEmpty, try await rejection(of: changes, source.name) != nil else { return }
        for change in changes {
            guard let reason = try await rejection(of: [change], source.name) else { continue }
            rejected[source.name, default: [:]][change.name] = .some(change.value)
            monitor.warn(
                MirrorMonitor.Subject(.topic, source.name),
                "the target rejects the setting \(change.name), which is not copied: \(reason.prefix(120))"
            )
        }
    }

    /// Applies the changes, or returns why they are invalid on the target.
    private func rejection(
        of changes: [(name: String, value: String?)],
        _ topic: String
    ) async throws -> String? {
        do {
            try await target.settings.setTopic(topic, changes)
            return nil
        } catch {
            guard error.kafkaCode == .invalidConfig || error.kafkaCode == .policyViolation else {
                throw error
            }
            return explain(error)
        }
    }
}
