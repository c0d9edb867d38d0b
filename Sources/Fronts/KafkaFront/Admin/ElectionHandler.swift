internal import MartletController
internal import MartletGroups
internal import MartletKafkaWire
internal import MartletModel
internal import MartletNodeRuntime
internal import MartletStreams

/// Serves ElectLeaders (KIP-460) on the home shard.
///
/// Raft replaces a missing leader by itself, and only with a replica that has every committed record. A
/// request can therefore only move the leadership to the preferred replica.
struct ElectionHandler: RequestHandler {
    /// A partition that is to get its preferred leader, and its position in the response.
    private struct Election {
        let topic: Int
        let partition: Int
        let group: GroupID
        let preferred: NodeID
    }

    unowned let context: HandlerContext

    func electLeaders(_ request: ElectLeadersRequest, _ call: Call) {
        guard request.electionType == 0 || request.electionType == 1 else {
            return reply(ElectLeadersResponse(errorCode: .invalidRequest), to: call)
        }
        var (response, pending) = plan(request)
        if !pending.isEmpty {
            shard.propose(.leadersWanted(pending.map(\.group)))
            context.requestTurn()
            authorizer(call).record(.succeeded, "\(pending.count) partitions")
        }
        let isDone = {
            pending.removeAll { shard.leader(of: $0.group)?.node == $0.preferred }
            return pending.isEmpty
        }
        let timeout = min(
            UInt64(max(0, request.timeoutMs)) * 1_000_000,
            Limits.electionNanosecondsMax
        )
        context.deferred.run(when: isDone, by: now + timeout, for: call.scope.holder) {
            for election in pending {
                response.topics[election.topic].partitions[election.partition].fail()
            }
            // A request for all partitions gets only those that needed an election.
            if request.topicPartitions == nil { response.removeUnneededElections() }
            reply(response, to: call)
        }
    }

    /// Returns the response as if all elections succeed, and those elections.
    private func plan(_ request: ElectLeadersRequest) -> (ElectLeadersResponse, [Election]) {
        let wanted =
            request.topicPartitions
            ?? allTopics.entries.map { entry in
                ElectLeadersRequest.TopicPartitions(
                    name: entry.storedName,
                    partitions: entry.topic.partitions.indices.map(Int32.init)
                )
            }
        var response = ElectLeadersResponse()
        var elections: [Election] = []
        var seen: Set<TopicPartition> = []
        for topic in wanted {
            var results = ElectLeadersResponse.Topic(name: topic.name)
            for index in topic.partitions
            where seen.insert(TopicPartition(topic: topic.name, partition: index)).inserted {
                var result = ElectLeadersResponse.Partition(index: index, errorMessage: nil)
                do throws(AdminError) {
                    let record = allTopics[topic.name]?.group(of: index)
                    let (group, preferred) = try target(
                        record,
                        isUnclean: request.electionType == 1
                    )
                    elections.append(
                        Election(
                            topic: response.topics.count,
                            partition: results.partitions.count,
                            group: group,
                            preferred: preferred
                        )
                    )
                } catch {
                    result.errorCode = error.code
                    result.errorMessage = error.message
                }
                results.partitions.append(result)
            }
            response.topics.append(results)
        }
        return (response, elections)
    }

    private func target(
        _ record: ReplicatedGroup?,
        isUnclean: Bool
    ) throws(AdminError) -> (GroupID, NodeID) {
        guard let record, let preferred = record.replicas.first else {
            throw AdminError(.unknownTopicOrPartition, "the partition does not exist")
        }
        let leader = shard.leader(of: record.group)?.node
        if leader == preferred || isUnclean && leader != nil {
            throw AdminError(.electionNotNeeded, "the partition does not need an election")
        }
        guard !isUnclean else {
            throw AdminError(
                .eligibleLeadersNotAvailable,
                "electing a leader requires a majority of the replicas"
            )
        }
        return (record.group, preferred)
    }
}

extension ElectLeadersResponse.Partition {
    fileprivate mutating func fail() {
        errorCode = .preferredLeaderNotAvailable
        errorMessage = "the preferred replica is down or lagging: describe the topic to check"
    }
}

extension ElectLeadersResponse {
    fileprivate mutating func removeUnneededElections() {
        for index in topics.indices {
            topics[index].partitions.removeAll { $0.errorCode == .electionNotNeeded }
        }
        topics.removeAll { $0.partitions.isEmpty }
    }
}
