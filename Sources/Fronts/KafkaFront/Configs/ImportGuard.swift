internal import MartletController
internal import MartletGroups
internal import MartletKafkaWire
internal import MartletModel
internal import MartletNodeRuntime
internal import MartletStreams

/// Keeps a settings change from ending a mirror or a restore; it runs on the home shard.
///
/// A promotion finishes the import in every partition, and then removes `import.source` with an ordinary
/// request. The state of the first partition therefore tells a promotion from any other change.
struct ImportGuard: RequestHandler {
    typealias Progress = ImportQuery.Response

    /// The starts of the sources that mirrors and restores set before their first import command.
    private static let managedPrefixes = ["mirror:", "backup:"]

    unowned let context: HandlerContext

    /// Replaces each change that would end an import by its rejection.
    func screen(
        _ changes: [MetadataProposer.Change],
        completion: @escaping ([MetadataProposer.Change]) -> Void
    ) {
        let results = ResultCollector<MetadataProposer.Change>(
            count: changes.count,
            completion: completion
        )
        for (slot, change) in changes.enumerated() {
            guard let (group, source) = endedImport(change) else {
                results.set(change, at: slot)
                continue
            }
            askLeader(of: group) { progress in
                // The topic may have been replaced in the meantime.
                let isSame = (endedImport(change)?.group ?? group) == group
                let error = Self.rejection(isSame ? progress : .unknown, source: source)
                results.set(error.map { .failure($0) } ?? change, at: slot)
            }
        }
    }

    /// The first partition and the source of the topic, if the change removes or replaces that source.
    private func endedImport(_ change: MetadataProposer.Change) -> (group: GroupID, source: String)?
    {
        let setting = TopicSettingDefinition.importSource.name
        guard case .success(.topicConfigured(let name, let settings, let removed)?) = change,
            let topic = shard.metadata?.topic(named: name), let first = topic.partitions.first,
            let source = topic.setting(setting), !source.isEmpty
        else { return nil }
        let new = settings.last { $0.name == setting }
        let isEnded = new.map { ExactName($0.value) != ExactName(source) }
        return isEnded ?? removed.contains(setting) ? (first.group, source) : nil
    }

    private static func rejection(_ progress: Progress, source: String) -> AdminError? {
        switch progress {
        case .ended: return nil
        case .notStarted where !managedPrefixes.contains(where: { source.hasPrefix($0) }):
            return nil
        case .notStarted, .running:
            return AdminError(
                .policyViolation,
                "import.source cannot be changed while a mirror or a restore fills the topic: "
                    + "run 'martlet mirror promote', finish the restore, or delete the topic"
            )
        case .unknown:
            return AdminError(
                .leaderNotAvailable,
                "cannot tell whether the topic's import has ended, because the leader of its "
                    + "partition 0 did not answer: retry"
            )
        }
    }

    private func askLeader(of group: GroupID, completion: @escaping (Progress) -> Void) {
        guard let leader = shard.seekLeader(of: group)?.node else { return completion(.unknown) }
        context.peers.call(ImportQuery(group), at: leader) { completion($0 ?? .unknown) }
    }

    func inspect(_ query: ImportQuery, completion: @escaping (Progress) -> Void) {
        let group = query.group
        context.router.call(
            shard.owner(of: group),
            { front, completion in completion(Self.progress(of: group, on: front.context.shard)) },
            completion: completion
        )
    }

    private static func progress(of group: GroupID, on shard: Shard) -> Progress {
        guard let partition = try? LocalReplica(of: group, on: shard).partition else {
            return .unknown
        }
        switch partition.imports {
        case .unused: return partition.highWatermark > .zero ? .ended : .notStarted
        case .active: return .running
        case .finished: return .ended
        }
    }
}
