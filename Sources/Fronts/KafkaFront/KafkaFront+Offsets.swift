internal import Bytes
internal import Coordinators
internal import Environment
internal import Groups
internal import KafkaWire
internal import Model
internal import Streams

/// A call's deletions of records that are under way.
struct PendingDeletions {
    var response = DeleteRecordsResponse()

    /// Where in the response each proposed part is: topic and partition.
    var parts: [(topic: Int, partition: Int)] = []
    var openCount = 0
}

// Where logs begin and end, and who writes into them.
extension KafkaFront {
    func listOffsets(_ request: ListOffsetsRequest, _ call: Call) {
        refreshIndexes()
        if keep(.listOffsets(request), call) { return }
        answer(request, call)
    }

    func answer(_ request: ListOffsetsRequest, _ call: Call) {
        var search = OffsetSearch(
            isolation: request.isolationLevel == 1 ? .readCommitted : .readUncommitted
        )
        let repeated = request.topics.flatMap { topic in
            topic.partitions.map { TopicPartition(topic: topic.name, partition: $0.index) }
        }.repeated
        let mayFollow = request.replicaID == Self.debuggingReplicaID
        for topic in request.topics {
            let entry = topics[topic.name]
            search.response.topics.append(ListOffsetsResponse.Topic(name: topic.name))
            for wanted in topic.partitions {
                let place = TopicPartition(topic: topic.name, partition: wanted.index)
                find(
                    wanted,
                    of: entry,
                    isUnique: !repeated.contains(place),
                    mayFollow: mayFollow,
                    &search,
                    call
                )
            }
        }
        guard search.openCount > 0 else { return reply(search.response, to: call) }
        begin(search, call)
    }

    /// What can be told at once; the rest is to be looked for.
    private func find(
        _ wanted: ListOffsetsRequest.Partition,
        of entry: TopicIndex.Entry?,
        isUnique: Bool,
        mayFollow: Bool,
        _ search: inout OffsetSearch,
        _ call: Call
    ) {
        var answer = ListOffsetsResponse.Partition(index: wanted.index)
        do throws(FetchFault) {
            guard isUnique else { throw .code(.invalidRequest) }
            let query = try OffsetQuery.of(wanted.timestamp, version: call.version)
            let epoch = wanted.currentLeaderEpoch
            let (group, partition) =
                try mayFollow
                ? localReplica(wanted.index, of: entry, epoch: epoch)
                : self.partition(wanted.index, of: entry, epoch: epoch, call)
            if let query {
                let look = BatchLook(partition, query, search.isolation)
                if partition.isCold(query) || look.isLong {
                    search.addPart(group, query)
                } else if let found = look.result {
                    answer.take(found, for: query)
                }
            }
        } catch {
            answer.errorCode = error.code
        }
        search.response.topics[search.response.topics.count - 1].partitions.append(answer)
    }

    func offsetForLeaderEpoch(_ request: OffsetForLeaderEpochRequest, _ call: Call) {
        refreshIndexes()
        if keep(.offsetForLeaderEpoch(request), call) { return }
        answer(request, call)
    }

    func answer(_ request: OffsetForLeaderEpochRequest, _ call: Call) {
        let topics = request.topics.map { topic in
            let entry = self.topics[topic.name]
            return OffsetForLeaderEpochResponse.Topic(
                name: topic.name,
                partitions: topic.partitions.map { end(of: $0, entry, call) }
            )
        }
        reply(OffsetForLeaderEpochResponse(topics: topics), to: call)
    }

    private func end(
        of wanted: OffsetForLeaderEpochRequest.Partition,
        _ entry: TopicIndex.Entry?,
        _ call: Call
    ) -> OffsetForLeaderEpochResponse.Partition {
        var answer = OffsetForLeaderEpochResponse.Partition(index: wanted.index)
        do throws(FetchFault) {
            let (group, partition) = try partition(
                wanted.index,
                of: entry,
                epoch: wanted.currentLeaderEpoch,
                call
            )
            let current = shard.servingTerm(group).flatMap { LeaderEpoch($0) } ?? .none
            let wanted = LeaderEpoch(wanted.leaderEpoch)
            // Nothing is known of an epoch that has not been yet: −1 and −1 (KIP-320).
            guard let end = partition.end(of: wanted, current: current) else { return answer }
            answer.leaderEpoch = end.epoch.number
            answer.endOffset = end.offset.number
        } catch {
            answer.errorCode = error.code
        }
        return answer
    }
}

// Records deleted: commands of the partitions' logs.
extension KafkaFront {
    func deleteRecords(_ request: DeleteRecordsRequest, _ call: Call) {
        refreshIndexes()
        var pending = PendingDeletions()
        for topic in request.topics {
            let entry = topics[topic.name]
            var answers = DeleteRecordsResponse.Topic(name: topic.name)
            for partition in topic.partitions {
                var answer = DeleteRecordsResponse.Partition(
                    index: partition.index,
                    lowWatermark: -1
                )
                do throws(FetchFault) {
                    let (group, _) = try self.partition(partition.index, of: entry, epoch: -1, call)
                    guard entry?.settings.allowsDeleteRecords == true else {
                        throw .code(.policyViolation)
                    }
                    let part = PartKey(call.key, part: pending.parts.count)
                    let command = PartitionCommand.deleteRecords(before: Offset(partition.offset))
                    shard.propose(
                        .changePartition,
                        body: command.encoded,
                        to: group,
                        for: part.waiter
                    )
                    pending.parts.append((pending.response.topics.count, answers.partitions.count))
                    pending.openCount += 1
                } catch {
                    answer.errorCode = error.code
                }
                answers.partitions.append(answer)
            }
            pending.response.topics.append(answers)
        }
        guard pending.openCount > 0 else { return reply(pending.response, to: call) }
        calls[call.key] = .records(call, pending)
        wantTurn(call)
    }

    func completeDeletion(_ part: PartKey, _ result: CompletionResult) {
        guard case .records(let call, var pending)? = calls.removeValue(forKey: part.call),
            part.part < pending.parts.count
        else { return }
        let place = pending.parts[part.part]
        var answer = pending.response.topics[place.topic].partitions[place.partition]
        switch result {
        case .streams(.partition(.success(.recordsDeleted(let start)))):
            answer.lowWatermark = start.number
        case .streams(.partition(.failure(let refusal))): answer.errorCode = refusal.code
        case .refused(let refusal): answer.errorCode = refusal.code
        default: answer.errorCode = .unknownServerError
        }
        pending.response.topics[place.topic].partitions[place.partition] = answer
        pending.openCount -= 1
        guard pending.openCount == 0 else { return calls[part.call] = .records(call, pending) }
        reply(pending.response, to: call)
    }
}

extension OffsetQuery {
    /// Of the timestamps that stand for something else, each came with a version.
    ///
    /// Nil is what no log here has: −5 and −6 ask how far it has been copied to other storage
    /// (KIP-1005, KIP-1023), and Kafka answers that with −1 where there is none.
    static func of(_ timestamp: Int64, version: Int16) throws(FetchFault) -> OffsetQuery? {
        switch (timestamp, version) {
        case (0..., _): .timestamp(timestamp)
        case (-1, _): .latest
        // Nothing lies elsewhere: the earliest local record is the earliest.
        case (-2, _), (-4, 8...): .earliest
        case (-3, 7...): .maxTimestamp
        case (-5, 9...), (-6, 11...): nil
        default: throw .code(.unsupportedVersion)
        }
    }
}
