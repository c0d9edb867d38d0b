internal import MartletController
internal import MartletEnvironment
internal import MartletKafkaWire
internal import MartletModel
internal import MartletNodeRuntime
internal import MartletStreams

/// Serves the classic consumer group protocol on the coordinators' shards.
struct GroupHandler: RequestHandler {
    unowned let context: HandlerContext

    func joinGroup(_ request: JoinGroupRequest, _ call: Call) {
        let group = call.scope.storedID(request.groupID)
        let join = JoinRequest(
            group: group,
            member: request.memberID,
            newMember: newMember(call, request.groupInstanceID),
            instance: request.groupInstanceID,
            clientID: call.clientID ?? .empty,
            clientHost: call.client.host,
            sessionTimeout: request.sessionTimeoutMs,
            rebalanceTimeout: request.rebalanceTimeoutMs,
            protocolType: request.protocolType,
            protocols: request.protocols.map { JoinProtocol(name: $0.name, metadata: $0.metadata) },
            mustKnowItsID: call.version >= 4,
            canSkipAssignment: call.version >= 9,
            catalog: context.catalog(for: call)
        )
        let error = coordinators.submit(.join(join), forGroup: group) { answer in
            guard case .join(let answer) = answer else { return }
            reply(JoinGroupResponse(answer, call.version), to: call)
        }
        if let error {
            let response = JoinGroupResponse(
                errorCode: error.code,
                protocolName: call.version >= 7 ? nil : .empty,
                memberID: request.memberID
            )
            reply(response, to: call)
        }
    }

    /// Returns a unique member ID: the instance ID or client ID with a random suffix.
    func newMember(_ call: Call, _ instance: ByteSlice?) -> ByteSlice {
        var name = ByteWriter()
        name.slice(instance ?? call.clientID ?? .empty)
        let suffix = String(random.next(), radix: 16) + String(random.next(), radix: 16)
        name.slice(ByteSlice("-" + suffix))
        return name.slice
    }

    func syncGroup(_ request: SyncGroupRequest, _ call: Call) {
        let group = call.scope.storedID(request.groupID)
        let sync = SyncRequest(
            identity: MemberIdentity(
                group: group,
                member: request.memberID,
                instance: request.groupInstanceID,
                generation: GroupGeneration(request.generationID)
            ),
            protocolType: request.protocolType,
            protocolName: request.protocolName,
            assignments: request.assignments.map {
                MemberAssignment(member: $0.memberID, assignment: $0.assignment)
            }
        )
        let error = coordinators.submit(.sync(sync), forGroup: group) { answer in
            guard case .sync(let answer) = answer else { return }
            let response = SyncGroupResponse(
                errorCode: answer.error.code,
                protocolType: answer.protocolType,
                protocolName: answer.protocolName,
                assignment: answer.assignment
            )
            reply(response, to: call)
        }
        guard let error else { return }
        // The Java consumer would throw COORDINATOR_LOAD_IN_PROGRESS from poll(); this makes it rejoin.
        let code: KafkaErrorCode =
            error == .coordinatorLoadInProgress ? .rebalanceInProgress : error.code
        reply(SyncGroupResponse(errorCode: code), to: call)
    }

    func heartbeat(_ request: HeartbeatRequest, _ call: Call) {
        let group = call.scope.storedID(request.groupID)
        let identity = MemberIdentity(
            group: group,
            member: request.memberID,
            instance: request.groupInstanceID,
            generation: GroupGeneration(request.generationID)
        )
        let error = coordinators.submit(.heartbeat(identity), forGroup: group) { answer in
            guard case .heartbeat(let error) = answer else { return }
            reply(HeartbeatResponse(errorCode: error.code), to: call)
        }
        guard let error else { return }
        // As in Kafka, a loading coordinator accepts heartbeats: it is about to restart every session.
        let code: KafkaErrorCode = error == .coordinatorLoadInProgress ? .none : error.code
        reply(HeartbeatResponse(errorCode: code), to: call)
    }

    func leaveGroup(_ request: LeaveGroupRequest, _ call: Call) {
        let group = call.scope.storedID(request.groupID)
        let members =
            call.version >= 3
            ? request.members.map {
                LeavingMember(member: $0.memberID, instance: $0.groupInstanceID)
            } : [LeavingMember(member: request.memberID)]
        let error = coordinators.submit(
            .leave(group: group, members),
            forGroup: group
        ) { answer in
            guard case .leave(let error, let results) = answer else { return }
            // Before several could leave at once, the only one's error was the answer's.
            let own = call.version < 3 ? results.first?.error : nil
            let response = LeaveGroupResponse(
                errorCode: (error ?? own).code,
                members: results.map {
                    LeaveGroupResponse.Member(
                        memberID: $0.member,
                        groupInstanceID: $0.instance,
                        errorCode: $0.error.code
                    )
                }
            )
            reply(response, to: call)
        }
        if let error { reply(LeaveGroupResponse(errorCode: error.code), to: call) }
    }
}

extension JoinGroupResponse {
    fileprivate init(_ answer: JoinAnswer, _ version: Int16) {
        self.init(
            errorCode: answer.error.code,
            generationID: answer.generation.number,
            protocolType: answer.protocolType,
            protocolName: answer.protocolName ?? (version >= 7 ? nil : .empty),
            leader: answer.leader,
            skipAssignment: answer.skipsAssignment,
            memberID: answer.member,
            members: answer.members.map {
                Member(
                    memberID: $0.member,
                    groupInstanceID: $0.instance,
                    metadata: $0.metadata
                )
            }
        )
    }
}
