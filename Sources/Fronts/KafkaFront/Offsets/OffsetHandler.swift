internal import MartletController
internal import MartletGroups
internal import MartletKafkaWire
internal import MartletModel
internal import MartletNodeRuntime
internal import MartletStreams

/// A partition of a request, with the request's own fields for it.
struct RequestedPartition<Fields: Sendable>: PartitionWork {
    let fields: Fields
    let group: GroupID?
}

/// Serves ListOffsets, OffsetForLeaderEpoch and DeleteRecords, each partition on its owning shard.
struct OffsetHandler: RequestHandler {
    private typealias Lookup = RequestedPartition<(ListOffsetsRequest.Partition, isDuplicate: Bool)>
    private typealias Deletion = RequestedPartition<
        (DeleteRecordsRequest.Partition, isAllowed: Bool)
    >

    unowned let context: HandlerContext

    func listOffsets(_ request: ListOffsetsRequest, _ call: Call) {
        let duplicates = request.topics.flatMap { topic in
            topic.partitions.map { TopicPartition(topic: topic.name, partition: $0.index) }
        }.repeated
        let found = request.topics.map { ($0, authorizer(call).topic($0.name, for: .describe)) }
        let lookups = found.flatMap { topic, lookup in
            let entry = lookup.entry
            return topic.partitions.map {
                let partition = TopicPartition(topic: topic.name, partition: $0.index)
                let group = entry?.groupID(of: $0.index)
                return Lookup(fields: ($0, duplicates.contains(partition)), group: group)
            }
        }
        context.router.scatter(lookups) { front, lookups, completion in
            let owner = OffsetHandler(context: front.context)
            owner.whenServing(lookups, call) { owner.lookUp(lookups, request, call, completion) }
        } completion: { (partitions: [ListOffsetsResponse.Partition]) in
            let topics = partitions.grouped(by: found, count: { $0.0.partitions.count }) {
                ListOffsetsResponse.Topic(
                    name: $0.0.name,
                    partitions: $0.1.applyDenial(to: $1, \.errorCode)
                )
            }
            reveal(
                ListOffsetsResponse(topics: topics),
                about: found.compactMap(\.1.entry),
                to: call
            )
        }
    }

    func offsetForLeaderEpoch(_ request: OffsetForLeaderEpochRequest, _ call: Call) {
        let found = request.topics.map { ($0, authorizer(call).topic($0.name, for: .describe)) }
        let queries = found.flatMap { topic, lookup in
            let entry = lookup.entry
            return topic.partitions.map {
                RequestedPartition(fields: $0, group: entry?.groupID(of: $0.index))
            }
        }
        context.router.scatter(queries) { front, queries, completion in
            let owner = OffsetHandler(context: front.context)
            owner.whenServing(queries, call) { completion(queries.map(owner.epochEnd)) }
        } completion: { (partitions: [OffsetForLeaderEpochResponse.Partition]) in
            let topics = partitions.grouped(by: found, count: { $0.0.partitions.count }) {
                OffsetForLeaderEpochResponse.Topic(
                    name: $0.0.name,
                    partitions: $0.1.applyDenial(to: $1, \.errorCode)
                )
            }
            reveal(
                OffsetForLeaderEpochResponse(topics: topics),
                about: found.compactMap(\.1.entry),
                to: call
            )
        }
    }

    func deleteRecords(_ request: DeleteRecordsRequest, _ call: Call) {
        let found = request.topics.map { ($0, authorizer(call).topic($0.name, for: .delete)) }
        let deletions = found.flatMap { topic, lookup in
            let entry = lookup.entry
            let isAllowed = entry?.settings.allowsDeleteRecords == true
            return topic.partitions.map {
                Deletion(fields: ($0, isAllowed), group: entry?.groupID(of: $0.index))
            }
        }
        context.router.scatter(deletions) { front, deletions, completion in
            let results = ResultCollector(count: deletions.count, completion: completion)
            for (slot, deletion) in deletions.enumerated() {
                OffsetHandler(context: front.context).delete(deletion) { results.set($0, at: slot) }
            }
        } completion: { (partitions: [DeleteRecordsResponse.Partition]) in
            let topics = partitions.grouped(by: found, count: { $0.0.partitions.count }) {
                DeleteRecordsResponse.Topic(
                    name: $0.0.name,
                    partitions: $0.1.applyDenial(to: $1, \.errorCode)
                )
            }
            // A request may repeat a topic any number of times.
            let changed = topics.filter { $0.partitions.contains { $0.errorCode == .none } }
            for name in changed.map(\.name).once {
                authorizer(call).record(.succeeded, "topic \(name)")
            }
            reply(DeleteRecordsResponse(topics: topics), to: call)
        }
    }

    /// A client that has lost access while its lookup waited must ask again, and is denied then.
    private func reveal(
        _ response: some KafkaMessage,
        about topics: [TopicIndex.Entry],
        to call: Call
    ) {
        context.resume(call) { call in
            topics.allSatisfy { authorizer(call).allows(.describe, .topic($0.name)) }
                ? reply(response, to: call) : context.disconnect(call)
        }
    }

    /// Runs `body` once every newly elected leader among the partitions has applied an entry of its term.
    private func whenServing(
        _ partitions: [some PartitionWork],
        _ call: Call,
        _ body: @escaping () -> Void
    ) {
        let groups = partitions.compactMap(\.group)
        let isServing = {
            groups.allSatisfy { shard.status($0)?.isLeader != true || shard.servingTerm($0) != nil }
        }
        context.deferred.run(
            when: isServing,
            by: now + Limits.deferralNanoseconds,
            for: call.scope.holder,
            body
        )
    }

    private func lookUp(
        _ lookups: [Lookup],
        _ request: ListOffsetsRequest,
        _ call: Call,
        _ completion: @escaping ([ListOffsetsResponse.Partition]) -> Void
    ) {
        let isolation: Isolation = request.isolationLevel == 1 ? .readCommitted : .readUncommitted
        let search = OffsetSearch(context: context, isolation: isolation, client: call.client)
        let results = ResultCollector(count: lookups.count, completion: completion)
        for (slot, lookup) in lookups.enumerated() {
            let (wanted, isDuplicate) = lookup.fields
            do throws(PartitionError) {
                guard !isDuplicate else { throw PartitionError(.invalidRequest) }
                let query = try OffsetQuery.of(wanted.timestamp, version: call.version)
                let replica = try LocalReplica(
                    of: lookup.group,
                    on: shard,
                    epoch: wanted.currentLeaderEpoch,
                    mayFollow: request.replicaID == LocalReplica.debuggingReplicaID
                )
                guard let query else {
                    let found = replica.partition.tierBoundary(wanted.timestamp)
                    results.set(
                        .init(index: wanted.index, .success(found), for: .earliest),
                        at: slot
                    )
                    continue
                }
                search.find(query, in: replica) {
                    let found = ListOffsetsResponse.Partition(index: wanted.index, $0, for: query)
                    guard call.scope.identity.has(.snapshot) else {
                        return results.set(found, at: slot)
                    }
                    confirm(found, of: replica) { results.set($0, at: slot) }
                }
            } catch {
                results.set(.init(index: wanted.index, errorCode: error.code), at: slot)
            }
        }
    }

    /// Withholds the answer of a replaced leader, whose end offset may lack a transaction's marker.
    private func confirm(
        _ found: ListOffsetsResponse.Partition,
        of replica: LocalReplica,
        completion: @escaping (ListOffsetsResponse.Partition) -> Void
    ) {
        let (group, term) = (replica.group, replica.term)
        let waiter = context.waiter { result in
            if case .readable = result, shard.servingTerm(group) == term {
                return completion(found)
            }
            completion(.init(index: found.index, errorCode: .notLeaderOrFollower))
        }
        shard.read(group, for: waiter)
    }

    /// Whether an epoch predates an imported partition, whose source's consumers keep their positions.
    private func isOfSource(_ epoch: LeaderEpoch, _ replica: LocalReplica) -> Bool {
        let partition = replica.partition
        guard
            partition.imports != .unused
                || shard.metadata?.partition(of: replica.group)?.topic.isImported == true
        else { return false }
        let first = partition.epoch(at: partition.logStartOffset)
        return epoch > .none
            && epoch < (first == .none ? LeaderEpoch(replica.term) ?? .none : first)
    }

    private func epochEnd(
        _ query: RequestedPartition<OffsetForLeaderEpochRequest.Partition>
    ) -> OffsetForLeaderEpochResponse.Partition {
        let wanted = query.fields
        var response = OffsetForLeaderEpochResponse.Partition(index: wanted.index)
        do throws(PartitionError) {
            let replica = try LocalReplica(
                of: query.group,
                on: shard,
                epoch: wanted.currentLeaderEpoch
            )
            let current = LeaderEpoch(replica.term) ?? .none
            if isOfSource(LeaderEpoch(wanted.leaderEpoch), replica) {
                (response.leaderEpoch, response.endOffset) = (
                    wanted.leaderEpoch, RecordLimits.offsetMax
                )
                return response
            }
            // A future epoch gets -1 for both fields (KIP-320).
            guard
                let end = replica.partition.end(
                    of: LeaderEpoch(wanted.leaderEpoch),
                    current: current
                )
            else { return response }
            response.leaderEpoch = end.epoch.number
            response.endOffset = end.offset.number
        } catch {
            response.errorCode = error.code
        }
        return response
    }

    private func delete(
        _ deletion: Deletion,
        completion: @escaping (DeleteRecordsResponse.Partition) -> Void
    ) {
        let (wanted, isAllowed) = deletion.fields
        var response = DeleteRecordsResponse.Partition(index: wanted.index, lowWatermark: -1)
        do throws(PartitionError) {
            let group = try LocalReplica(of: deletion.group, on: shard).group
            guard isAllowed else { throw PartitionError(.policyViolation) }
            let waiter = context.waiter { result in
                switch result.partitionResponse {
                case .success(.recordsDeleted(let start)): response.lowWatermark = start.number
                case .success: response.errorCode = .unknownServerError
                case .failure(let error): response.errorCode = error.code
                }
                completion(response)
            }
            let command = PartitionCommand.deleteRecords(before: Offset(wanted.offset))
            shard.propose(.changePartition, body: command.encoded, to: group, for: waiter)
        } catch {
            response.errorCode = error.code
            completion(response)
        }
    }
}

extension ListOffsetsResponse.Partition {
    fileprivate init(index: Int32, _ outcome: OffsetSearch.Outcome, for query: OffsetQuery) {
        self.init(index: index)
        switch outcome {
        case .failure(let error): errorCode = error.code
        // A log without timestamps has no record with the largest one.
        case .success(let found?) where query != .maxTimestamp || found.timestamp >= 0:
            offset = found.offset.number
            timestamp = found.timestamp
            leaderEpoch = found.leaderEpoch.number
        case .success: break
        }
    }
}

extension Partition {
    /// The earliest local offset (-4), the latest uploaded one (-5) or the first to upload (-6).
    fileprivate func tierBoundary(_ timestamp: Int64) -> TimestampedOffset? {
        let offset: Offset? =
            switch timestamp {
            case -4: localStartOffset
            case -5: remote.endOffset.map { $0 + -1 }
            default: remote.endOffset
            }
        return offset.map {
            TimestampedOffset(offset: $0, timestamp: -1, leaderEpoch: epoch(at: $0))
        }
    }
}

extension OffsetQuery {
    /// Interprets a ListOffsets timestamp; each negative value was introduced by some version.
    ///
    /// Returns nil for -4, -5 and -6, which ask about tiered storage (KIP-405, KIP-1005, KIP-1023).
    fileprivate static func of(
        _ timestamp: Int64,
        version: Int16
    ) throws(PartitionError) -> OffsetQuery? {
        switch (timestamp, version) {
        case (0..., _): .timestamp(timestamp)
        case (-1, _): .latest
        case (-2, _): .earliest
        case (-3, 7...): .maxTimestamp
        case (-4, 8...), (-5, 9...), (-6, 11...): nil
        default: throw PartitionError(.unsupportedVersion)
        }
    }
}
