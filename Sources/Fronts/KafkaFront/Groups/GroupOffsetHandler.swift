internal import MartletController
internal import MartletGroups
internal import MartletKafkaWire
internal import MartletModel
internal import MartletNodeRuntime
internal import MartletStreams

/// Serves OffsetCommit, OffsetFetch and OffsetDelete on the coordinators' shards.
struct GroupOffsetHandler: CoordinatorHandler {
    unowned let context: HandlerContext

    func commitOffsets(_ request: OffsetCommitRequest, _ call: Call) {
        // A topic that is not there has no offsets to keep.
        let known = request.topics.map {
            authorizer(call).topic($0.name, $0.topicID, byID: call.version >= 10, for: .read)
        }
        // Versions 2 to 4 can ask for a retention, but all offsets expire by the cluster's.
        guard request.retentionTimeMs <= clusterSettings[.offsetsRetention] * 60_000 else {
            let response = OffsetCommitResponse(request, known, call.version) { _ in
                .policyViolation
            }
            return reply(response, to: call)
        }
        var commits: [OffsetCommit] = []
        for (topic, lookup) in zip(request.topics, known) {
            guard let entry = lookup.entry else { continue }
            for partition in topic.partitions where entry.group(of: partition.index) != nil {
                commits.append(
                    OffsetCommit(
                        place: TopicPartition(
                            topic: entry.coordinatorKey,
                            partition: partition.index
                        ),
                        offset: Offset(partition.committedOffset),
                        leaderEpoch: LeaderEpoch(partition.committedLeaderEpoch),
                        metadata: partition.committedMetadata ?? .empty
                    )
                )
            }
        }
        let group = call.scope.storedID(request.groupID)
        let identity = MemberIdentity(
            group: group,
            member: request.memberID,
            instance: request.groupInstanceID,
            generation: GroupGeneration(request.generationIDOrMemberEpoch)
        )
        var commit = CommitOffsetsRequest(identity: identity, commits: commits)
        commit.reportsMissingGroup = call.version >= 9
        commit.isRestore = call.scope.identity.has(.restore)
        let error = coordinators.submit(.commitOffsets(commit), forGroup: group) {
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
        let single = OffsetFetchRequest.Group(groupID: request.groupID, topics: request.topics)
        let groups = call.version >= 8 ? request.groups.once(\.groupID) : [single]
        scatter(groups, by: \.groupID, call) { owner, groups, completion in
            let ids = groups.map { call.scope.storedID($0.groupID) }
            owner.confirmRead(of: ids) { isLeader in
                let isConfirmed = isLeader && owner.context.recheck(call) == nil
                let call = owner.context.reauthorized(call)
                completion(
                    groups.map {
                        owner.offsets(of: $0, request.requireStable, isConfirmed: isConfirmed, call)
                    }
                )
            }
        } completion: {
            answer(request, with: $0, call)
        }
    }

    /// Confirms that this node leads the groups' coordinators.
    ///
    /// With a trash, the metadata decides whose offsets a name means, so it is refreshed if possible.
    private func confirmRead(of ids: [ByteSlice], completion: @escaping (Bool) -> Void) {
        guard let image = shard.metadata, image.trash.wasUsed || image.trashRetention != nil,
            shard.controlPlane.cluster.readiness != .cutOff
        else { return coordinators.confirmLeadership(for: ids, completion: completion) }
        context.syncMetadata { _ in coordinators.confirmLeadership(for: ids, completion: completion)
        }
    }

    private func answer(
        _ request: OffsetFetchRequest,
        with groups: [OffsetFetchResponse.Group],
        _ call: Call
    ) {
        guard call.version >= 8 else {
            let found = groups[0]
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
        let authorizer = authorizer(call)
        guard authorizer.authorize(.describe, .group(group.groupID)) else {
            answer.errorCode = .groupAuthorizationFailed
            return answer
        }
        guard isConfirmed else {
            answer.errorCode = .notCoordinator
            return answer
        }
        let byID = call.version >= 10
        let wanted = group.topics?.withoutRepeatedPartitions.map {
            ($0, authorizer.topic($0.name, $0.topicID, byID: byID, for: .describe))
        }
        // A missing name simply has no offsets, but a missing ID is an error.
        let isFailed = { (lookup: Authorizer.Lookup) in
            lookup.isDenied || byID && lookup.entry == nil
        }
        let places = wanted?.filter { !isFailed($0.1) }.flatMap { topic, lookup in
            let name =
                lookup.entry?.coordinatorKey ?? authorizer.coordinatorKey(ofTopic: topic.name)
            return topic.partitions.map { TopicPartition(topic: name, partition: $0) }
        }
        let fetch = FetchOffsetsRequest(
            group: call.scope.storedID(group.groupID),
            places: places,
            requiresStable: requiresStable,
            member: group.memberID ?? .empty,
            epoch: group.memberEpoch
        )
        var found: (error: CoordinatorError?, offsets: [FetchedOffset]) = (nil, [])
        let error = coordinators.submit(.fetchOffsets(fetch), forGroup: fetch.group) { answer in
            if case .fetchOffsets(let error, let offsets) = answer { found = (error, offsets) }
        }
        answer.errorCode = (error ?? found.error).code
        answer.topics = describe(found.offsets, call).filter {
            authorizer.allows(.describe, .topic($0.name)) && !(byID && $0.topicID == .zero)
        }
        for (topic, lookup) in wanted ?? [] where isFailed(lookup) && answer.errorCode == .none {
            let code: KafkaErrorCode = lookup.isDenied ? .topicAuthorizationFailed : .unknownTopicID
            let partitions = topic.partitions.map {
                OffsetFetchResponse.Partition(index: $0, committedOffset: -1, errorCode: code)
            }
            answer.topics.append(
                OffsetFetchResponse.Topic(
                    name: topic.name,
                    topicID: topic.topicID,
                    partitions: partitions
                )
            )
        }
        return answer
    }

    private func describe(_ offsets: [FetchedOffset], _ call: Call) -> [OffsetFetchResponse.Topic] {
        var topics: [OffsetFetchResponse.Topic] = []
        for offset in offsets {
            let key = offset.place.topic
            // A restore carries over the offsets of a topic in the trash, which has a marked name.
            let marked = call.scope.identity.has(.restore) ? allTopics[coordinatorKey: key] : nil
            guard let name = authorizer(call).topicName(ofCoordinatorKey: key) ?? marked?.name
            else { continue }
            if topics.last?.name != name {
                let id = allTopics[coordinatorKey: key].map { KafkaUUID($0.topic.id) } ?? .zero
                topics.append(OffsetFetchResponse.Topic(name: name, topicID: id))
            }
            topics[topics.count - 1].partitions.append(
                OffsetFetchResponse.Partition(
                    index: offset.place.partition,
                    committedOffset: offset.offset.number,
                    committedLeaderEpoch: offset.leaderEpoch.number,
                    metadata: offset.metadata,
                    errorCode: offset.error.code
                )
            )
        }
        return topics
    }

    func deleteOffsets(_ request: OffsetDeleteRequest, _ call: Call) {
        let wanted = request.topics.map { ($0, authorizer(call).topic($0.name, for: .read)) }
        let known = wanted.flatMap { topic, lookup in
            topic.partitions.filter { lookup.error(ofPartition: $0.index) == nil }.map {
                TopicPartition(
                    topic: lookup.entry?.coordinatorKey ?? .empty,
                    partition: $0.index
                )
            }
        }
        let group = call.scope.storedID(request.groupID)
        let error = coordinators.submit(.deleteOffsets(group: group, known), forGroup: group) {
            answer in
            guard case .deleteOffsets(let error, let results) = answer else { return }
            var response = OffsetDeleteResponse(errorCode: error.code)
            let codes = results.codesByPartition
            for (topic, lookup) in wanted where error == nil {
                let name = lookup.entry?.coordinatorKey ?? .empty
                let partitions = topic.partitions.map {
                    let code =
                        lookup.error(ofPartition: $0.index)
                        ?? codes[TopicPartition(topic: name, partition: $0.index)]
                    return OffsetDeleteResponse.Partition(
                        index: $0.index,
                        errorCode: code ?? .unknownTopicOrPartition
                    )
                }
                response.topics.append(
                    OffsetDeleteResponse.Topic(name: topic.name, partitions: partitions)
                )
            }
            authorizer(call).record(error == nil ? .succeeded : .failed, "group \(request.groupID)")
            reply(response, to: call)
        }
        if let error { reply(OffsetDeleteResponse(errorCode: error.code), to: call) }
    }
}

extension OffsetCommitResponse {
    fileprivate init(
        _ request: OffsetCommitRequest,
        _ known: [Authorizer.Lookup],
        _ version: Int16,
        _ code: (TopicPartition) -> KafkaErrorCode
    ) {
        self.init()
        for (topic, lookup) in zip(request.topics, known) {
            let partitions = topic.partitions.map { partition in
                let error = lookup.error(ofPartition: partition.index, byID: version >= 10)
                let place = TopicPartition(
                    topic: lookup.entry?.coordinatorKey ?? .empty,
                    partition: partition.index
                )
                return Partition(index: partition.index, errorCode: error ?? code(place))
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

extension [OffsetFetchRequest.Topic] {
    /// Each partition is answered once, because its metadata can be a thousand times longer than its index.
    fileprivate var withoutRepeatedPartitions: Self {
        var seen: [ByteSlice: [KafkaUUID: Set<Int32>]] = [:]
        return map { topic in
            var once = topic
            once.partitions.removeAll {
                !seen[topic.name, default: [:]][topic.topicID, default: []].insert($0).inserted
            }
            return once
        }
    }
}
