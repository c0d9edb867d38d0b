internal import Bytes
internal import Controller
internal import CoordinatorService
internal import Coordinators
internal import KafkaWire
internal import Model

/// Serves OffsetCommit, OffsetFetch and OffsetDelete on the home shard.
struct GroupOffsetHandler: RequestHandler {
    unowned let context: HandlerContext

    func commitOffsets(_ request: OffsetCommitRequest, _ call: Call) {
        // A topic that is not there has no offsets to keep.
        let known = request.topics.map {
            topics.entry($0.name, $0.topicID, byID: call.version >= 10)
        }
        var commits: [OffsetCommit] = []
        for (topic, entry) in zip(request.topics, known) {
            guard let entry else { continue }
            for partition in topic.partitions where entry.group(of: partition.index) != nil {
                commits.append(
                    OffsetCommit(
                        place: TopicPartition(topic: entry.name, partition: partition.index),
                        offset: Offset(partition.committedOffset),
                        leaderEpoch: LeaderEpoch(partition.committedLeaderEpoch),
                        metadata: partition.committedMetadata ?? .empty
                    )
                )
            }
        }
        let identity = MemberIdentity(
            group: request.groupID,
            member: request.memberID,
            instance: request.groupInstanceID,
            generation: GroupGeneration(request.generationIDOrMemberEpoch)
        )
        var commit = CommitOffsetsRequest(identity: identity, commits: commits)
        commit.reportsMissingGroup = call.version >= 9
        let error = coordinators.submit(.commitOffsets(commit), forGroup: request.groupID) {
            answer in
            guard case .commitOffsets(let results) = answer else { return }
            let codes = results.codesByPartition
            let response = OffsetCommitResponse(request, known, call.version) {
                codes[$0] ?? .none
            }
            reply(response, to: call)
        }
        if let error {
            reply(OffsetCommitResponse(request, known, call.version) { _ in error.code }, to: call)
        }
    }

    func fetchOffsets(_ request: OffsetFetchRequest, _ call: Call) {
        let names = call.version >= 8 ? request.groups.map(\.groupID) : [request.groupID]
        coordinators.confirmLeadership(for: names) { isConfirmed in
            answerOffsets(request, isConfirmed: isConfirmed, call)
        }
    }

    private func answerOffsets(_ request: OffsetFetchRequest, isConfirmed: Bool, _ call: Call) {
        guard call.version >= 8 else {
            let group = OffsetFetchRequest.Group(groupID: request.groupID, topics: request.topics)
            let found = offsets(of: group, request.requireStable, isConfirmed: isConfirmed, call)
            // Before version 2, errors can only be reported per partition.
            var topics = found.topics
            if call.version < 2, found.errorCode != .none {
                topics = (request.topics ?? []).map { topic in
                    OffsetFetchResponse.Topic(
                        name: topic.name,
                        partitions: topic.partitions.map {
                            OffsetFetchResponse.Partition(
                                index: $0,
                                committedOffset: -1,
                                metadata: .empty,
                                errorCode: found.errorCode
                            )
                        }
                    )
                }
            }
            let response = OffsetFetchResponse(topics: topics, errorCode: found.errorCode)
            return reply(response, to: call)
        }
        let groups = request.groups.once(\.groupID).map {
            offsets(of: $0, request.requireStable, isConfirmed: isConfirmed, call)
        }
        reply(OffsetFetchResponse(groups: groups), to: call)
    }

    /// The coordinator completes a read before `submit` returns.
    private func offsets(
        of group: OffsetFetchRequest.Group,
        _ requiresStable: Bool,
        isConfirmed: Bool,
        _ call: Call
    ) -> OffsetFetchResponse.Group {
        var answer = OffsetFetchResponse.Group(groupID: group.groupID)
        guard isConfirmed else {
            answer.errorCode = .notCoordinator
            return answer
        }
        let places = group.topics.map { topics in
            topics.flatMap { topic -> [TopicPartition] in
                let name = self.topics.entry(topic.name, topic.topicID, byID: call.version >= 10)?
                    .name
                return topic.partitions.map {
                    TopicPartition(topic: name ?? topic.name, partition: $0)
                }
            }
        }
        let fetch = FetchOffsetsRequest(
            group: group.groupID,
            places: places,
            requiresStable: requiresStable,
            member: group.memberID ?? .empty,
            epoch: group.memberEpoch
        )
        var found: (error: CoordinatorError?, offsets: [FetchedOffset]) = (nil, [])
        let error = coordinators.submit(.fetchOffsets(fetch), forGroup: group.groupID) { answer in
            if case .fetchOffsets(let error, let offsets) = answer { found = (error, offsets) }
        }
        answer.errorCode = (error ?? found.error).code
        for offset in found.offsets {
            let partition = OffsetFetchResponse.Partition(
                index: offset.place.partition,
                committedOffset: offset.offset.number,
                committedLeaderEpoch: offset.leaderEpoch.number,
                metadata: offset.metadata,
                errorCode: offset.error.code
            )
            if answer.topics.last?.name == offset.place.topic {
                answer.topics[answer.topics.count - 1].partitions.append(partition)
            } else {
                let id = topics[offset.place.topic].map { KafkaUUID($0.topic.id) } ?? .zero
                answer.topics.append(
                    OffsetFetchResponse.Topic(
                        name: offset.place.topic,
                        topicID: id,
                        partitions: [partition]
                    )
                )
            }
        }
        if call.version >= 10, answer.errorCode == .none {
            answer.topics.removeAll { $0.topicID == .zero }
            answer.topics += unknownTopicIDs(in: group)
        }
        return answer
    }

    private func unknownTopicIDs(in group: OffsetFetchRequest.Group) -> [OffsetFetchResponse.Topic]
    {
        (group.topics ?? []).filter { topics[$0.topicID.topicID] == nil }.map { topic in
            OffsetFetchResponse.Topic(
                topicID: topic.topicID,
                partitions: topic.partitions.map {
                    OffsetFetchResponse.Partition(
                        index: $0,
                        committedOffset: -1,
                        errorCode: .unknownTopicID
                    )
                }
            )
        }
    }

    func deleteOffsets(_ request: OffsetDeleteRequest, _ call: Call) {
        let places = request.topics.flatMap { topic in
            topic.partitions.map { TopicPartition(topic: topic.name, partition: $0.index) }
        }
        let known = places.filter { topics[$0.topic]?.group(of: $0.partition) != nil }
        let error = coordinators.submit(
            .deleteOffsets(group: request.groupID, known),
            forGroup: request.groupID
        ) { answer in
            guard case .deleteOffsets(let error, let results) = answer else { return }
            var response = OffsetDeleteResponse(errorCode: error.code)
            let codes = results.codesByPartition
            for topic in request.topics where error == nil {
                response.topics.append(
                    OffsetDeleteResponse.Topic(
                        name: topic.name,
                        partitions: topic.partitions.map { partition in
                            let place = TopicPartition(
                                topic: topic.name,
                                partition: partition.index
                            )
                            return OffsetDeleteResponse.Partition(
                                index: partition.index,
                                errorCode: codes[place] ?? .unknownTopicOrPartition
                            )
                        }
                    )
                )
            }
            reply(response, to: call)
        }
        if let error { reply(OffsetDeleteResponse(errorCode: error.code), to: call) }
    }
}

extension OffsetCommitResponse {
    fileprivate init(
        _ request: OffsetCommitRequest,
        _ known: [TopicIndex.Entry?],
        _ version: Int16,
        _ code: (TopicPartition) -> KafkaErrorCode
    ) {
        self.init()
        for (topic, entry) in zip(request.topics, known) {
            let partitions = topic.partitions.map { partition in
                guard let entry, entry.group(of: partition.index) != nil else {
                    return Partition(
                        index: partition.index,
                        errorCode: entry == nil && version >= 10
                            ? .unknownTopicID : .unknownTopicOrPartition
                    )
                }
                let place = TopicPartition(topic: entry.name, partition: partition.index)
                return Partition(index: partition.index, errorCode: code(place))
            }
            topics.append(Topic(name: topic.name, topicID: topic.topicID, partitions: partitions))
        }
    }
}

extension [PartitionResult] {
    /// The codes by partition, as a request may have thousands.
    var codesByPartition: [TopicPartition: KafkaErrorCode] {
        Dictionary(map { ($0.place, $0.error.code) }, uniquingKeysWith: { first, _ in first })
    }
}
