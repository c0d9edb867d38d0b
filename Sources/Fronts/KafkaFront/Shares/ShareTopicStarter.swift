internal import MartletBytes
internal import MartletController
internal import MartletCoordinatorService
internal import MartletCoordinators
internal import MartletGroups
internal import MartletKafkaWire
internal import MartletModel

/// Starts share groups in partitions from which no member has fetched, on their coordinators' shard.
struct ShareTopicStarter: RequestHandler {
    unowned let context: HandlerContext

    /// Applies `share.auto.offset.reset` to the topics that a group has just subscribed to, and assigns them.
    ///
    /// If a partition is unavailable, they stay unassigned until a later heartbeat succeeds.
    func startSubscribed(
        of id: ByteSlice,
        _ coordinator: ShareCoordinatorRuntime,
        completion: @escaping () -> Void
    ) {
        guard let record = coordinator.group(id), !record.isEmpty,
            case let topics = record.topics.filter({ $0.partitionCount == 0 }), !topics.isEmpty
        else { return completion() }
        let operation = SharePeerRequest.Operation.start(
            appliesOffsetReset: true,
            stamp: record.stamp
        )
        send(operation, toNewPartitionsOf: topics, of: id, attempts: Limits.shareAdminAttemptsMax) {
            coordinator.assign($0, to: id, completion: completion)
        }
    }

    /// Starts the groups without members in added partitions, so that retention and the lag metric see them.
    func startIdleGroups() {
        guard shard.hasSafeQueues else { return }
        for coordinator in coordinators.shareCoordinators {
            for id in coordinator.groupIDs {
                guard let record = coordinator.group(id), record.isEmpty,
                    !expandedTopics(of: record).isEmpty
                else { continue }
                // Progress that arrived after the group's deletion would stay for good.
                coordinator.freeze(id, adding: nil) { frozen in
                    guard case .success(let record) = frozen else { return }
                    send(
                        .start(appliesOffsetReset: false, stamp: record.stamp),
                        toNewPartitionsOf: expandedTopics(of: record),
                        of: id,
                        attempts: 1
                    ) {
                        coordinator.assign($0, to: id) { coordinator.unfreeze(id) { _ in } }
                    }
                }
            }
        }
    }

    private func expandedTopics(of record: ShareGroupRecord) -> [CatalogTopic] {
        record.topics.filter { $0.partitionCount > 0 && !newPartitions(of: $0).isEmpty }
    }

    /// The partitions that a group's record of the topic lacks.
    private func newPartitions(of topic: CatalogTopic) -> [GroupID] {
        guard let current = shard.metadata?.topic(TopicID(catalogID: topic.id)), !current.isDeleted
        else { return [] }
        return current.partitions.dropFirst(Int(topic.partitionCount)).map(\.group)
    }

    /// Calls `completion` with the topics and their new partition counts, or with none after a failure.
    private func send(
        _ operation: SharePeerRequest.Operation,
        toNewPartitionsOf topics: [CatalogTopic],
        of id: ByteSlice,
        attempts: Int,
        completion: @escaping ([CatalogTopic]) -> Void
    ) {
        var (requests, started) = ([SharePeerRequest](), [CatalogTopic]())
        for var topic in topics {
            let partitions = newPartitions(of: topic)
            requests += partitions.map { SharePeerRequest($0, operation) }
            topic.partitionCount += Int32(clamping: partitions.count)
            if !partitions.isEmpty { started.append(topic) }
        }
        SharePeers(context: context).send(requests, of: id, attempts: attempts) { results in
            // A partition that has too many groups reports that to the members' fetches.
            let isDone = results.allSatisfy { $0.code == .none || $0.code == .policyViolation }
            completion(isDone ? started : [])
        }
    }
}
