internal import MartletController
internal import MartletGroups
internal import MartletKafkaWire
internal import MartletModel
internal import MartletNodeRuntime
internal import MartletStreams

/// Serves the consumer group protocol of KIP-848 on the coordinators' shards.
struct ConsumerGroupHandler: CoordinatorHandler {
    unowned let context: HandlerContext

    func heartbeat(_ request: ConsumerGroupHeartbeatRequest, _ call: Call) {
        // From version 1 on clients name themselves (KIP-1082).
        let isNameless =
            call.version == 0 && request.memberID.isEmpty
            && request.memberEpoch == ConsumerEpoch.joining
        let group = call.scope.storedID(request.groupID)
        let beat = ConsumerHeartbeatRequest(
            group: group,
            member: isNameless
                ? GroupHandler(context: context).newMember(call, request.instanceID)
                : request.memberID,
            epoch: request.memberEpoch,
            instance: request.instanceID,
            rack: request.rackID.map { ByteSlice($0) },
            clientID: call.clientID ?? .empty,
            clientHost: call.client.host,
            rebalanceTimeout: request.rebalanceTimeoutMs,
            subscription: request.subscribedTopicNames,
            pattern: request.subscribedTopicRegex.map { ByteSlice($0) },
            assignor: request.serverAssignor.map { ByteSlice($0) },
            owned: request.topicPartitions.map { topics in
                topics.flatMap { topic in
                    topic.partitions.map {
                        TopicPartition(topic: topic.topicID.topicID.catalogID, partition: $0)
                    }
                }
            },
            catalog: context.catalog(for: call)
        )
        let error = coordinators.submit(.consumerHeartbeat(beat), forGroup: group) {
            answer in
            guard case .consumerHeartbeat(let answer) = answer else { return }
            reply(ConsumerGroupHeartbeatResponse(answer), to: call)
        }
        if let error { reply(ConsumerGroupHeartbeatResponse(error), to: call) }
    }

    func describeGroups(_ request: ConsumerGroupDescribeRequest, _ call: Call) {
        scatter(request.groupIDs.once, by: \.self, call) { owner, names, completion in
            completion(names.map { owner.describeConsumers($0, call) })
        } completion: {
            answer(request, with: $0, call)
        }
    }

    private func answer(
        _ request: ConsumerGroupDescribeRequest,
        with found: [ConsumerGroupDescribeResponse.Group],
        _ call: Call
    ) {
        var groups = found
        for index in groups.indices
        where request.includeAuthorizedOperations && groups[index].errorCode == .none {
            groups[index].authorizedOperations = call.scope.authorizedOperations(
                on: .group(groups[index].groupID)
            )
        }
        reply(ConsumerGroupDescribeResponse(groups: groups), to: call)
    }

    private func describeConsumers(
        _ name: ByteSlice,
        _ call: Call
    ) -> ConsumerGroupDescribeResponse.Group {
        let authorizer = authorizer(call)
        guard authorizer.authorize(.describe, .group(name)) else {
            return ConsumerGroupDescribeResponse.Group(
                errorCode: .groupAuthorizationFailed,
                groupID: name
            )
        }
        let group = call.scope.storedID(name)
        var found: ConsumerGroupDescription?
        let error = coordinators.submit(.describeConsumers(group: group), forGroup: group) {
            answer in
            if case .describeConsumers(let description) = answer { found = description }
        }
        var answer = ConsumerGroupDescribeResponse.Group(groupID: name)
        guard let found, error == nil, found.error == nil else {
            answer.errorCode = (error ?? found?.error).code
            answer.errorMessage = (error ?? found?.error)?.advice
            return answer
        }
        answer.groupState = found.phase.rawValue
        answer.groupEpoch = found.epoch
        answer.assignmentEpoch = found.assignmentEpoch
        answer.assignorName = found.assignor.text
        answer.members = found.members.map { describe($0) }
        let assigned = answer.members.flatMap {
            $0.assignment.topicPartitions + $0.targetAssignment.topicPartitions
        }
        guard
            assigned.allSatisfy({
                $0.name.isEmpty || authorizer.authorize(.describe, .topic($0.name))
            })
        else {
            return ConsumerGroupDescribeResponse.Group(
                errorCode: .topicAuthorizationFailed,
                errorMessage: "the group reads topics that the caller may not describe",
                groupID: name
            )
        }
        return answer
    }

    private func describe(_ member: ConsumerMember) -> ConsumerGroupDescribeResponse.Member {
        ConsumerGroupDescribeResponse.Member(
            memberID: member.id,
            instanceID: member.instance,
            rackID: member.rack?.text,
            memberEpoch: member.epoch,
            clientID: member.clientID,
            clientHost: member.clientHost.text,
            subscribedTopicNames: member.subscription,
            subscribedTopicRegex: member.pattern?.text,
            assignment: describe(member.assigned),
            targetAssignment: describe(member.target),
            memberType: member.classic == nil ? 1 : 0
        )
    }

    /// A topic that has just been deleted has no name any more.
    private func describe(
        _ places: [TopicPartition]
    ) -> ConsumerGroupDescribeResponse.Assignment {
        ConsumerGroupDescribeResponse.Assignment(
            topicPartitions: places.grouped.map { topic, partitions in
                let id = TopicID(catalogID: topic)
                return ConsumerGroupDescribeResponse.TopicPartitions(
                    topicID: KafkaUUID(id),
                    name: allTopics[id]?.name ?? .empty,
                    partitions: partitions
                )
            }
        )
    }
}

extension ConsumerGroupHeartbeatResponse {
    fileprivate init(_ error: CoordinatorError) {
        self.init(errorCode: error.code, errorMessage: error.advice)
    }

    fileprivate init(_ answer: ConsumerHeartbeatAnswer) {
        if let error = answer.error {
            self.init(error)
            return
        }
        self.init(
            memberID: answer.member,
            memberEpoch: answer.epoch,
            heartbeatIntervalMs: answer.heartbeatInterval,
            assignment: answer.assignment.map { places in
                Assignment(
                    topicPartitions: places.grouped.map { topic, partitions in
                        TopicPartitions(
                            topicID: KafkaUUID(TopicID(catalogID: topic)),
                            partitions: partitions
                        )
                    }
                )
            }
        )
    }
}

extension [TopicPartition] {
    /// Groups sorted partitions by topic.
    fileprivate var grouped: [(topic: ByteSlice, partitions: [Int32])] {
        var grouped: [(topic: ByteSlice, partitions: [Int32])] = []
        for topicPartition in self {
            if grouped.last?.topic != topicPartition.topic {
                grouped.append((topicPartition.topic, []))
            }
            grouped[grouped.count - 1].partitions.append(topicPartition.partition)
        }
        return grouped
    }
}

extension CoordinatorError {
    /// A message for the errors whose code alone does not tell the user what to do.
    fileprivate var advice: String? {
        switch self {
        case .groupIDNotFound: "the group does not exist or does not use the consumer protocol"
        case .inconsistentGroupProtocol:
            "the group's members use another protocol: stop them, or use the same protocol"
        case .invalidRegularExpression:
            "the subscription pattern is not a valid RE2 expression, or is too large"
        case .unsupportedAssignor: "unsupported assignor: use uniform or range"
        case .unreleasedInstanceID: "an active member already uses this group.instance.id"
        case .groupMaxSizeReached: "the group has reached its maximum size"
        case .policyViolation: "the limit on the number of groups is reached: delete unused groups"
        default: nil
        }
    }
}
