internal import MartletController
internal import MartletGroups
internal import MartletKafkaWire
internal import MartletModel
internal import MartletNodeRuntime
internal import MartletStreams

/// Both sides of the requests between share coordinators and partition leaders, which go via home shards.
struct SharePeers: RequestHandler {
    unowned let context: HandlerContext

    /// Sends one request, once, from any shard.
    func send(
        _ request: SharePeerRequest,
        of group: ByteSlice,
        completion: @escaping (SharePeerResult) -> Void
    ) {
        send([request], of: group, attempts: 1) { completion($0[0]) }
    }

    /// Sends requests from any shard, and repeats those that found no leader; results are in order.
    func send(
        _ requests: [SharePeerRequest],
        of group: ByteSlice,
        attempts: Int = Limits.shareAdminAttemptsMax,
        completion: @escaping ([SharePeerResult]) -> Void
    ) {
        guard context.isHome else {
            return context.router.call(
                .home,
                {
                    Self(context: $0.context).send(
                        requests,
                        of: group,
                        attempts: attempts,
                        completion: $1
                    )
                },
                completion: completion
            )
        }
        let collector = ResultCollector<SharePeerResult>(count: requests.count) { results in
            let failed = results.indices.filter { results[$0].mayBeRetried }
            guard attempts > 1, !failed.isEmpty else { return completion(results) }
            let holder = context.quotas.tenancy.holder(of: TenantID(owning: group))
            context.deferred.run(
                when: { false },
                by: now + Limits.shareRetryNanoseconds,
                for: holder
            ) {
                send(failed.map { requests[$0] }, of: group, attempts: attempts - 1) { retried in
                    var merged = results
                    for (slot, result) in zip(failed, retried) { merged[slot] = result }
                    completion(merged)
                }
            }
        }
        var slotsByNode: [NodeID: [Int]] = [:]
        for (slot, request) in requests.enumerated() {
            let leader =
                request.operation == .admit
                ? coordinators.leader(for: group) : shard.seekLeader(of: request.partition)?.node
            guard let leader else {
                collector.set(SharePeerResult(.leaderNotAvailable), at: slot)
                continue
            }
            slotsByNode[leader, default: []].append(slot)
        }
        for leader in slotsByNode.keys.sorted() {
            let slots = slotsByNode[leader] ?? []
            send(slots.map { requests[$0] }, of: group, to: leader) { results in
                for (slot, result) in zip(slots, results) { collector.set(result, at: slot) }
            }
        }
    }

    private func send(
        _ requests: [SharePeerRequest],
        of group: ByteSlice,
        to leader: NodeID,
        completion: @escaping ([SharePeerResult]) -> Void
    ) {
        context.peers.call(SharePeerBatch(requests, of: group), at: leader) {
            completion($0 ?? requests.map { _ in SharePeerResult(.requestTimedOut) })
        }
    }

    func serve(
        _ requests: [SharePeerRequest],
        of group: ByteSlice,
        completion: @escaping ([SharePeerResult]) -> Void
    ) {
        let coordinator = coordinators.coordinator(for: group)
        let items = requests.map {
            RequestedPartition(
                fields: $0,
                group: $0.operation == .admit ? coordinator : $0.partition
            )
        }
        context.router.scatter(
            items,
            { front, items, completion in
                let results = ResultCollector(count: items.count, completion: completion)
                for (slot, item) in items.enumerated() {
                    SharePeers(context: front.context).execute(item.fields, of: group) {
                        results.set($0, at: slot)
                    }
                }
            },
            completion: completion
        )
    }

    private func execute(
        _ request: SharePeerRequest,
        of group: ByteSlice,
        completion: @escaping (SharePeerResult) -> Void
    ) {
        let (id, finish) = (request.partition, { completion(SharePeerResult($0)) })
        switch request.operation {
        case .admit: completion(admit(group, to: id))
        case .describe(let isSubscribed):
            completion(context.shares.describe(group, in: id, isSubscribed: isSubscribed))
        case .start(let appliesOffsetReset, let stamp):
            guard let initializer = context.shares.initializer(of: group, in: id) else {
                return finish(.notLeaderOrFollower)
            }
            initializer.start(appliesOffsetReset: appliesOffsetReset, stamp: stamp) {
                finish($0?.code ?? .none)
            }
        case .reset(let offset, let stamp):
            context.shares.administer(
                .reset(offset, stamp: stamp),
                of: group,
                in: id,
                completion: finish
            )
        case .delete(let stamp):
            context.shares.administer(.delete(stamp: stamp), of: group, in: id, completion: finish)
        case .append(let batch): append(batch, to: id, completion: finish)
        }
    }

    private func admit(_ group: ByteSlice, to partition: GroupID) -> SharePeerResult {
        guard let coordinator = try? coordinators.shareCoordinator(for: group),
            let id = shard.metadata?.partition(of: partition)?.topic.id, let topic = allTopics[id]
        else { return SharePeerResult(.coordinatorNotAvailable) }
        guard let record = coordinator.group(group), !record.isEmpty,
            record.topic(topic.name)?.id == id.catalogID
        else { return SharePeerResult(.groupIDNotFound) }
        guard record.topic(topic.name)?.partitionCount != 0 else {
            return SharePeerResult(.coordinatorLoadInProgress)
        }
        var result = SharePeerResult(.none)
        result.stamp = record.stamp
        return result
    }

    /// Waits for the sync even on a topic with `durability=replicated`, because the original is archived next.
    private func append(
        _ batch: ByteSlice,
        to partition: GroupID,
        completion: @escaping (KafkaErrorCode) -> Void
    ) {
        guard shard.servingTerm(partition) != nil else { return completion(.notLeaderOrFollower) }
        guard shard.nodeLackingDiskSpace(for: partition) == nil, !shard.isRecordMemoryFull else {
            return completion(.kafkaStorageError)
        }
        let waiter = context.waiter { result in
            guard case .success(.appended(let appended)) = result.partitionResponse else {
                return completion(.kafkaStorageError)
            }
            context.traffic.update(partition) {
                $0.writes &+= UInt64(clamping: appended.lastOffset - appended.baseOffset + 1)
                $0.bytesIn &+= UInt64(batch.count)
            }
            completion(.none)
        }
        shard.propose(.append, body: batch, to: partition, for: waiter)
    }
}

extension SharePeerResult {
    fileprivate var mayBeRetried: Bool {
        code == .notLeaderOrFollower || code == .leaderNotAvailable || code == .requestTimedOut
    }
}
