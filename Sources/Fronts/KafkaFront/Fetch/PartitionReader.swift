internal import MartletController
internal import MartletEnvironment
internal import MartletGroups
internal import MartletKafkaWire
internal import MartletModel
internal import MartletStreams

/// One partition of a fetch.
struct PartitionFetch: PartitionWork {
    let wanted: FetchRequest.Partition
    let topic: TopicIndex.Entry?
    let group: GroupID?
    let isDenied: Bool

    init(_ wanted: FetchRequest.Partition, of lookup: Authorizer.Lookup) {
        self.wanted = wanted
        topic = lookup.entry
        isDenied = lookup.isDenied
        group = topic?.groupID(of: wanted.index)
    }
}

/// The parameters of one pass over a fetch's partitions.
struct FetchOptions: Sendable {
    let call: Call
    let isolation: Isolation

    /// The consumer's rack; empty if it gave none.
    let rack: String

    /// Whether a follower may serve the fetch.
    let mayFollow: Bool

    /// Whether the response omits unchanged partitions, so that the pass can stop when it is full.
    let isIncremental: Bool

    /// The limit for the records of all partitions; the first batch is returned even if it is larger.
    var bytesMax = 0

    /// False while the node's response budget is used up.
    var mayReturnRecords = true

    /// For each partition that had a linearizable read since the fetch arrived, whether it succeeded.
    var confirmations: [GroupID: Bool] = [:]

    /// What has been read from disk for this pass; nil if the pass may request such reads.
    var diskReads: [GroupID: Result<RecordsFound, PartitionError>]?

    /// The versions at which `diskReads` were requested.
    var segmentVersions: [GroupID: SegmentVersion] = [:]

    var recordForm: RecordForm {
        if call.isTyped { return .joined }
        return call.client.listener.isEncrypted ? .slices : .fileRegions
    }
}

/// What the owning shard found in one partition.
struct PartitionFetchResult: Sendable {
    enum Content: Sendable {
        case nothing

        /// The partition was not examined, because the response is full.
        case skipped

        /// The replica may be behind, and needs a linearizable read first.
        case unconfirmed

        /// Whole batches, which are slices of the log's memory.
        case batches([StoredBatch])

        /// The records are only on disk; the consumer may read up to `end`.
        case onDisk(end: Offset, SegmentVersion)
        case loaded([FileBytes])
    }

    /// The partition's response without its records.
    var response: FetchResponse.Partition
    var content = Content.nothing
    var leader: LeaderHint?

    /// Whether the partition has more records in memory than the size limits allow.
    var isTruncated = false

    /// A result without records or offsets.
    init(_ fetch: PartitionFetch, error: KafkaErrorCode = .none) {
        response = .init(index: fetch.wanted.index)
        response.errorCode = error
        response.highWatermark = -1
        response.records = RecordsPayload()
    }
}

/// Reads the partitions of one shard for fetches on any shard, and wakes those fetches when they advance.
final class PartitionReader: RequestHandler {
    unowned let context: HandlerContext

    /// For each other shard, the partitions that it has read since they last advanced.
    ///
    /// Subscribing as part of the read leaves no gap in which an append could be missed. A subscription ends
    /// with its first notification, so it never has to be cancelled.
    private var subscriptions: [Set<GroupID>]

    init(context: HandlerContext) {
        self.context = context
        subscriptions = Array(repeating: [], count: context.router.shardCount)
    }

    /// Returns one result per partition, as if the response held no records from other shards.
    func read(_ fetches: [PartitionFetch], _ options: FetchOptions) -> [PartitionFetchResult] {
        var usedBytes = 0
        return fetches.map { fetch in
            var result = PartitionFetchResult(fetch)
            if options.isolation == .readUncommitted { result.response.abortedTransactions = nil }
            guard !options.isIncremental || usedBytes == 0 || usedBytes < options.bytesMax else {
                result.content = .skipped
                return result
            }
            do throws(PartitionError) {
                try read(fetch, options, into: &result, &usedBytes)
            } catch {
                result.response.errorCode = error.code
                if error.code == .notLeaderOrFollower || error.code == .fencedLeaderEpoch {
                    result.leader = fetch.group.flatMap {
                        LeaderHint(of: $0, listener: options.call.listener, context: context)
                    }
                }
            }
            return result
        }
    }

    /// Notifies a shard once when the partition next advances; this shard needs no subscription.
    func subscribe(_ subscriber: ShardID, to group: GroupID) {
        if subscriber != context.router.shard { subscriptions[subscriber.number].insert(group) }
    }

    /// Sends each other shard those of the groups that it has subscribed to.
    func notifySubscribers(of advanced: [GroupID], dropped: [GroupID]) {
        guard !advanced.isEmpty || !dropped.isEmpty else { return }
        for number in subscriptions.indices where !subscriptions[number].isEmpty {
            subscriptions[number].subtract(dropped)
            let groups = advanced.filter { subscriptions[number].remove($0) != nil }
            guard !groups.isEmpty else { continue }
            context.router.send(to: ShardID(number)) { $0.wakeFetches(of: groups) }
        }
    }

    private func read(
        _ fetch: PartitionFetch,
        _ options: FetchOptions,
        into result: inout PartitionFetchResult,
        _ usedBytes: inout Int
    ) throws(PartitionError) {
        guard !fetch.isDenied else { throw PartitionError(.topicAuthorizationFailed) }
        guard let group = fetch.group else {
            let isUnknownID = options.call.version >= 13 && fetch.topic == nil
            throw PartitionError(isUnknownID ? .unknownTopicID : .unknownTopicOrPartition)
        }
        // A consumer would take the restored part for the whole topic that it knew.
        guard fetch.topic?.settings.isBeingReplaced != true else {
            throw PartitionError(.offsetNotAvailable)
        }
        // As in Kafka, a follower serves any rack: librdkafka may keep using a former leader as its replica.
        guard let status = shard.status(of: group, mayFollow: options.mayFollow),
            let partition = shard.partition(group)
        else { throw PartitionError(.notLeaderOrFollower) }
        try PartitionError.check(fetch.wanted.currentLeaderEpoch, in: status.term)
        subscribe(options.call.client.shard, to: group)
        // A leader may have been replaced without noticing, and the consumer may have read from the new one.
        let isAhead = Offset(fetch.wanted.fetchOffset) > partition.highWatermark
        if status != .serves(status.term) || isAhead {
            guard let isConfirmed = options.confirmations[group] else {
                result.response.errorCode = .notLeaderOrFollower
                result.content = .unconfirmed
                return
            }
            guard isConfirmed else { throw PartitionError(.notLeaderOrFollower) }
        }
        result.response.highWatermark = partition.highWatermark.number
        result.response.lastStableOffset = partition.lastStableOffset.number
        result.response.logStartOffset = partition.logStartOffset.number
        if let replica = preferredReplica(for: fetch, options) {
            result.response.preferredReadReplica = replica.id.number
        } else if options.mayReturnRecords {
            try readRecords(fetch.wanted, group, partition, options, into: &result, &usedBytes)
        }
    }

    private func readRecords(
        _ wanted: FetchRequest.Partition,
        _ group: GroupID,
        _ partition: Partition,
        _ options: FetchOptions,
        into result: inout PartitionFetchResult,
        _ usedBytes: inout Int
    ) throws(PartitionError) {
        let room = min(max(0, Int(wanted.partitionMaxBytes)), options.bytesMax - usedBytes)
        // The first partition with records returns a batch of any size (KIP-74); the others, what fits.
        guard room > 0 || usedBytes == 0 else { return }
        let offset = Offset(wanted.fetchOffset)
        let read: PartitionRead
        do throws(PartitionReadError) {
            read = try partition.read(from: offset, bytesMax: room, isolation: options.isolation)
        } catch .notInMemory {
            let end = partition.end(for: options.isolation)
            guard offset < end else { return }
            let version = SegmentVersion(of: group, on: context.shard)
            guard let diskReads = options.diskReads else {
                result.content = .onDisk(end: end, version)
                return usedBytes += max(1, room)
            }
            guard let found = try diskReads[group]?.get(),
                let (parts, offsets, remote) = found.fetched,
                offsets.contains(offset), offsets.upperBound <= end,
                version.admits(
                    found,
                    from: offset,
                    under: options.isolation,
                    begunAt: options.segmentVersions[group]
                )
            else { return }
            result.content = .loaded(parts)
            usedBytes += parts.byteCount
            guard options.isolation == .readCommitted else { return }
            let aborted = remote ?? partition.abortedTransactions(in: offset..<offsets.upperBound)
            return result.response.abortedTransactions = aborted.map { .init($0) }
        } catch {
            throw PartitionError(.offsetOutOfRange)
        }
        guard let last = read.batches.last else { return }
        result.isTruncated =
            read.byteCount > room || last.lastOffset.next < partition.end(for: options.isolation)
        guard usedBytes == 0 || read.byteCount <= room else { return }
        result.content = .batches(read.batches)
        usedBytes += read.byteCount
        guard options.isolation == .readCommitted else { return }
        result.response.abortedTransactions = read.abortedTransactions.map { .init($0) }
    }

    /// The most up-to-date replica in the consumer's rack, if this node is in another (KIP-392).
    ///
    /// A follower can name only its leader. A replica in the consumer's rack names no other, so a consumer is
    /// never sent back and forth (KAFKA-13778).
    private func preferredReplica(
        for fetch: PartitionFetch,
        _ options: FetchOptions
    ) -> BrokerIndex.Broker? {
        guard !options.rack.isEmpty, brokers.broker(of: node)?.rack != options.rack,
            let record = fetch.topic?.group(of: fetch.wanted.index)
        else { return nil }
        let inRack = record.replicas.filter {
            brokers.endpoint(of: $0, on: options.call.listener)?.rack == options.rack
        }
        if let leader = shard.leader(of: record.group)?.node, inRack.contains(leader) {
            return brokers.broker(of: leader)
        }
        guard let commitIndex = shard.status(record.group)?.commitIndex else { return nil }
        var best: (node: NodeID, index: LogIndex)?
        for node in inRack where shard.isCaughtUp(node, with: record.group) {
            let index = shard.heldIndex(of: record.group, on: node) ?? .zero
            guard index.number + Limits.replicaLagEntriesMax >= commitIndex.number else { continue }
            if best.map({ $0.index < index }) ?? true { best = (node, index) }
        }
        return brokers.broker(of: best?.node)
    }
}

extension FetchResponse.AbortedTransaction {
    fileprivate init(_ aborted: AbortedTransaction) {
        self.init(producerID: aborted.producerID.number, firstOffset: aborted.firstOffset.number)
    }
}

extension RecordsFound {
    /// The batches for a fetch, with their aborted transactions if they come from the object store.
    var fetched: ([FileBytes], Range<Offset>, [AbortedTransaction]?)? {
        switch self {
        case .batches(let bytes, let offsets): ([FileBytes(bytes)], offsets, nil)
        case .parts(let parts, let offsets): (parts, offsets, nil)
        case .remoteBatches(let bytes, let offsets, let aborted):
            ([FileBytes(bytes)], offsets, aborted)
        case .batch, .extents, .none: nil
        }
    }
}
