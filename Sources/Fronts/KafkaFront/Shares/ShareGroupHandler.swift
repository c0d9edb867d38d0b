internal import MartletController
internal import MartletGroups
internal import MartletKafkaWire
internal import MartletModel
internal import MartletNodeRuntime
internal import MartletStreams

/// Serves ShareGroupHeartbeat and ShareGroupDescribe on the coordinators' shards.
struct ShareGroupHandler: CoordinatorHandler {
    /// Kafka's name for the group type and for the protocol.
    private static let typeName = "share"

    unowned let context: HandlerContext

    func heartbeat(_ request: ShareGroupHeartbeatRequest, _ call: Call) {
        guard request.memberEpoch == ConsumerEpoch.joining else { return receive(request, call) }
        // A join must see a `share.auto.offset.reset` that was set through another node just before.
        context.syncMetadata { _ in receive(request, call) }
    }

    private func receive(_ request: ShareGroupHeartbeatRequest, _ call: Call) {
        let fail = { (error: ShareError) in
            reply(
                ShareGroupHeartbeatResponse(errorCode: error.code, errorMessage: error.message),
                to: call
            )
        }
        let group = call.scope.storedID(request.groupID)
        let coordinator: ShareCoordinatorRuntime
        do throws(ShareError) {
            try ShareError.checkIDs(group: request.groupID, member: request.memberID)
            coordinator = try context.shareCoordinator(for: group)
        } catch {
            return fail(error)
        }
        var beat = ShareHeartbeat(
            group: group,
            member: request.memberID,
            epoch: request.memberEpoch
        )
        beat.subscription = request.subscribedTopicNames
        beat.rack = request.rackID.map { ByteSlice($0) }
        (beat.clientID, beat.clientHost) = (call.clientID ?? .empty, call.client.host)
        let settings = ShareGroupSettings(of: group, on: shard)
        beat.needsStartOffsets = settings.offsetReset != .earliest && shard.hasSafeQueues
        let catalog = catalog(for: beat, in: coordinator.group(group), of: call.scope.tenant.name)
        coordinator.heartbeat(beat, catalog: catalog, timing: settings.timing) { [beat] error in
            if let error { return fail(ShareError(coordinator: error)) }
            let starter = context.shares.starter
            starter.startSubscribed(of: group, coordinator) {
                if beat.subscription != nil { starter.startRemaining(of: group, coordinator) }
                switch coordinator.answer(to: beat) {
                case .failure(let error): fail(ShareError(coordinator: error))
                case .success(let answer):
                    var response = ShareGroupHeartbeatResponse(
                        memberID: request.memberID,
                        memberEpoch: answer.epoch,
                        heartbeatIntervalMs: settings.timing.heartbeatInterval
                    )
                    response.assignment = answer.assignment.map { topics in
                        .init(
                            topicPartitions: topics.map {
                                .init(topicID: $0.uuid, partitions: $0.indexes)
                            }
                        )
                    }
                    reply(response, to: call)
                }
            }
        }
    }

    /// The member's topics; one in the trash has no partitions, so the group keeps it but does not assign it.
    private func catalog(
        for beat: ShareHeartbeat,
        in record: ShareGroupRecord?,
        of tenant: String
    ) -> TopicCatalog {
        let live = coordinators.catalog(of: tenant)
        guard let record, shard.hasSafeQueues else { return live }
        let names = beat.subscription ?? record.member(beat.member)?.subscription ?? []
        let liveOrTrashed = Set(names).sorted().compactMap { name -> CatalogTopic? in
            if let topic = live.topic(name) { return topic }
            guard let id = record.topic(name)?.id,
                shard.metadata?.topic(TopicID(catalogID: id))?.isDeleted == true
            else { return nil }
            return CatalogTopic(name: name, id: id, partitionCount: 0)
        }
        return TopicCatalog(version: live.version, liveOrTrashed)
    }

    func describeGroups(_ request: ShareGroupDescribeRequest, _ call: Call) {
        scatter(request.groupIDs.once, by: \.self, call) {
            $2($0.describe($1, for: request, call))
        } completion: {
            reply(ShareGroupDescribeResponse(groups: $0), to: call)
        }
    }

    private func describe(
        _ names: [ByteSlice],
        for request: ShareGroupDescribeRequest,
        _ call: Call
    ) -> [ShareGroupDescribeResponse.Group] {
        names.map { name -> ShareGroupDescribeResponse.Group in
            do throws(ShareError) {
                var group = try describe(name, call)
                if request.includeAuthorizedOperations {
                    group.authorizedOperations = call.scope.authorizedOperations(on: .group(name))
                }
                return group
            } catch {
                return .init(errorCode: error.code, errorMessage: error.message, groupID: name)
            }
        }
    }

    /// The share groups that this shard coordinates, of those for which `name` returns the caller's name.
    func list(_ name: (ByteSlice) -> ByteSlice?) -> [ListGroupsResponse.Group] {
        coordinators.shareCoordinators.flatMap { coordinator in
            coordinator.groupIDs.compactMap { id -> ListGroupsResponse.Group? in
                guard let name = name(id), let record = coordinator.group(id) else { return nil }
                return ListGroupsResponse.Group(
                    groupID: name,
                    protocolType: ByteSlice(Self.typeName),
                    groupState: record.phase.rawValue,
                    groupType: Self.typeName
                )
            }
        }
    }

    private func describe(
        _ name: ByteSlice,
        _ call: Call
    ) throws(ShareError) -> ShareGroupDescribeResponse.Group {
        let (authorizer, id) = (authorizer(call), call.scope.storedID(name))
        guard authorizer.authorize(.describe, .group(name)) else {
            throw ShareError(.groupAuthorizationFailed)
        }
        guard let record = try context.shareCoordinator(for: id).group(id) else {
            throw ShareError(coordinator: .groupIDNotFound)
        }
        let subscribed = record.members.flatMap(\.subscription).once
        guard subscribed.allSatisfy({ authorizer.authorize(.describe, .topic($0)) }) else {
            throw ShareError(
                .topicAuthorizationFailed,
                "the group reads topics that the caller may not describe"
            )
        }
        let members = record.members.map { member in
            let assigned = record.assignment(of: member).map {
                ShareGroupDescribeResponse.TopicPartitions(
                    topicID: $0.uuid,
                    name: $0.name,
                    partitions: $0.indexes
                )
            }
            return ShareGroupDescribeResponse.Member(
                memberID: member.id,
                rackID: member.rack?.text,
                memberEpoch: record.epoch,
                clientID: member.clientID,
                clientHost: member.clientHost.text,
                subscribedTopicNames: member.subscription,
                assignment: .init(topicPartitions: assigned)
            )
        }
        return ShareGroupDescribeResponse.Group(
            groupID: name,
            groupState: record.phase.rawValue,
            groupEpoch: record.epoch,
            assignmentEpoch: record.epoch,
            assignorName: "simple",
            members: members
        )
    }
}

extension CatalogTopic {
    var uuid: KafkaUUID { KafkaUUID(TopicID(catalogID: id)) }

    var indexes: [Int32] { Array(0..<partitionCount) }
}

extension HandlerContext {
    /// The coordinator of a share group, by its stored ID, if this node serves it.
    func shareCoordinator(for group: ByteSlice) throws(ShareError) -> ShareCoordinatorRuntime {
        do throws(CoordinatorError) {
            return try coordinators.shareCoordinator(for: group)
        } catch {
            throw ShareError(coordinator: error)
        }
    }
}

extension ShareError {
    init(coordinator error: CoordinatorError) {
        let advice: String? =
            switch error {
            case .groupIDNotFound: "the group does not exist or is not a share group"
            case .nonEmptyGroup: "the share group has members: stop them first"
            case .groupMaxSizeReached: "the group has reached its limit of members or topics"
            case .policyViolation:
                "the limit on the number of groups is reached: delete unused groups"
            case .invalidRequest: "a member must join with its topics, and within the size limits"
            default: nil
            }
        self.init(error.code, advice)
    }
}
