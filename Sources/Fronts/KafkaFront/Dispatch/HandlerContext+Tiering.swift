internal import MartletController
internal import MartletGroups
internal import MartletModel
internal import MartletNodeRuntime
internal import MartletStreams

extension HandlerContext: TieringHost {
    func makeTieringService() -> TieringService? {
        guard let settings = shared.tiering else { return nil }
        let post = router.poster
        return TieringService(environment, settings: settings, host: self) { work in
            post { front in if let service = front.context.tiering { work(service) } }
        }
    }

    func tieringPolicy(of group: GroupID) -> TieringPolicy? {
        guard let topic = shard.metadata?.partition(of: group)?.topic,
            let settings = metadata.topics.entry(of: topic)?.settings
        else { return nil }
        var policy = settings.tieringPolicy
        if !metadata.clusterSettings.compactsTopics { policy.compaction = nil }
        // The topic or its tenant may have been pinned to other regions after tiering was enabled.
        if policy.mode == .copy, !metadata.clusterSettings.isStore(within: topic.policy.regions) {
            policy.mode = .readOnly
        }
        return policy
    }

    /// Reads records that are not in memory, from the disk or from the object store.
    func readRecords(
        _ query: RecordQuery,
        of group: GroupID,
        completion: @escaping (CompletionResult) -> Void
    ) {
        let holder = shard.metadata?.holder(of: group) ?? .soleTenant
        guard holder != .soleTenant else {
            return startRead(query, of: group, completion: completion)
        }
        let isTiered = shard.partition(group)?.remote.endOffset != nil
        let gate = isTiered ? sessions.remoteGate : sessions.workerGate
        guard !gate.isFull(for: holder) else { return completion(.refused(.timedOut)) }
        gate.submit(for: holder) { [unowned self] in
            startRead(query, of: group) {
                gate.finish(for: holder)
                completion($0)
            }
            return true
        }
    }

    private func startRead(
        _ query: RecordQuery,
        of group: GroupID,
        completion: @escaping (CompletionResult) -> Void
    ) {
        guard shard.partition(group)?.remote.endOffset != nil else {
            return shard.read(query, of: group, for: waiter(completion))
        }
        guard let tiering else { return completion(.refused(.groupDamaged)) }
        tiering.read(query, of: group, completion: completion)
    }
}
