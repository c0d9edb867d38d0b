internal import MartletController
internal import MartletGroups
internal import MartletKafkaWire
internal import MartletModel
internal import MartletNodeRuntime
internal import MartletStreams

/// Serves DescribeGroups, ListGroups and DeleteGroups on the coordinators' shards.
struct GroupAdminHandler: CoordinatorHandler {
    unowned let context: HandlerContext

    func describeGroups(_ request: DescribeGroupsRequest, _ call: Call) {
        scatter(request.groups.once, by: \.self, call) { owner, names, completion in
            completion(names.map { owner.describe($0, call) })
        } completion: {
            answer(request, with: $0, call)
        }
    }

    private func answer(
        _ request: DescribeGroupsRequest,
        with found: [DescribeGroupsResponse.Group],
        _ call: Call
    ) {
        var groups = found
        for index in groups.indices
        where request.includeAuthorizedOperations && groups[index].errorCode == .none {
            groups[index].authorizedOperations = call.scope.authorizedOperations(
                on: .group(groups[index].groupID)
            )
        }
        reply(DescribeGroupsResponse(groups: groups), to: call)
    }

    private func describe(_ name: ByteSlice, _ call: Call) -> DescribeGroupsResponse.Group {
        guard authorizer(call).authorize(.describe, .group(name)) else {
            return DescribeGroupsResponse.Group(errorCode: .groupAuthorizationFailed, groupID: name)
        }
        let group = call.scope.storedID(name)
        var found: GroupDescription?
        let error = coordinators.submit(.describe(group: group), forGroup: group) { answer in
            if case .describe(let description) = answer { found = description }
        }
        var answer = DescribeGroupsResponse.Group(groupID: name)
        guard let found, error == nil else {
            answer.errorCode = error?.code ?? .unknownServerError
            return answer
        }
        // From version 6 on a group that is not there is an error, and before a dead one (KIP-1043).
        if let error = found.error, call.version >= 6 {
            answer.errorCode = error.code
            answer.errorMessage = "group '\(name)' does not exist"
        }
        answer.groupState = found.phase.rawValue
        answer.protocolType = found.protocolType
        answer.protocolData = found.protocolName
        answer.members = found.members.map {
            DescribeGroupsResponse.Member(
                memberID: $0.member,
                groupInstanceID: $0.instance,
                clientID: $0.clientID,
                clientHost: $0.clientHost.text,
                memberMetadata: $0.metadata,
                memberAssignment: $0.assignment
            )
        }
        return answer
    }

    /// Lists the groups that this node coordinates; clients ask every broker.
    func listGroups(_ request: ListGroupsRequest, _ call: Call) {
        ListingGuard(context: context).check(call) { code in
            guard code == .none else { return reply(ListGroupsResponse(errorCode: code), to: call) }
            onEachShard {
                $0.listOnThisShard(request, call)
            } completion: { (parts: [ListGroupsResponse]) in
                let code = parts.map(\.errorCode).first { $0 != .none } ?? KafkaErrorCode.none
                reply(
                    ListGroupsResponse(errorCode: code, groups: parts.flatMap(\.groups)),
                    to: call
                )
            }
        }
    }

    private func listOnThisShard(_ request: ListGroupsRequest, _ call: Call) -> ListGroupsResponse {
        var response = ListGroupsResponse()
        let scope = call.scope
        let seesAll = scope.permissions.allows(.describe, .cluster)
        let name = { (stored: ByteSlice) in
            seesAll ? scope.tenant.id.localID(of: stored) : scope.visibleID(stored, as: .group)
        }
        for coordinator in coordinators.coordinators {
            let error = coordinators.submit(.list, to: coordinator) { answer in
                guard case .list(let groups) = answer else { return }
                response.groups += groups.compactMap { group in
                    name(group.group).map { ListGroupsResponse.Group(group, named: $0) }
                }
            }
            if error == .coordinatorLoadInProgress { response.errorCode = error.code }
        }
        response.groups += ShareGroupHandler(context: context).list(name)
        let (states, types) = (request.statesFilter.lowercased, request.typesFilter.lowercased)
        response.groups.removeAll { group in
            !(states.isEmpty || states.contains(group.groupState.lowercased()))
                || !(types.isEmpty || types.contains(group.groupType.lowercased()))
        }
        return response
    }

    func deleteGroups(_ request: DeleteGroupsRequest, _ call: Call) {
        scatter(request.groups, by: \.self, call) {
            $0.delete($1, call, completion: $2)
        } completion: { codes in
            let groups = zip(request.groups, codes).map {
                DeleteGroupsResponse.Group(groupID: $0, errorCode: $1)
            }
            reply(DeleteGroupsResponse(groups: groups), to: call)
        }
    }

    private func delete(
        _ names: [ByteSlice],
        _ call: Call,
        completion: @escaping ([KafkaErrorCode]) -> Void
    ) {
        let collector = ResultCollector(count: names.count, completion: completion)
        for (slot, name) in names.enumerated() {
            guard authorizer(call).authorize(.delete, .group(name)) else {
                collector.set(.groupAuthorizationFailed, at: slot)
                continue
            }
            let group = call.scope.storedID(name)
            if case let shares = ShareOffsetHandler(context: context), shares.isShareGroup(group) {
                shares.deleteGroup(name, call) { collector.set($0, at: slot) }
                continue
            }
            let error = coordinators.submit(.deleteGroups([group]), forGroup: group) { answer in
                guard case .deleteGroups(let results) = answer else { return }
                let code = results.first?.error.code ?? .none
                authorizer(call).record(code == .none ? .succeeded : .failed, "group \(name)")
                collector.set(code, at: slot)
            }
            if let error { collector.set(error.code, at: slot) }
        }
    }
}

extension [String] {
    /// Clients write states and types as they like.
    fileprivate var lowercased: Set<String> { Set(map { $0.lowercased() }) }
}

extension ListGroupsResponse.Group {
    fileprivate init(_ group: ListedGroup, named name: ByteSlice) {
        self.init(
            groupID: name,
            protocolType: group.protocolType,
            groupState: group.phase.rawValue,
            groupType: group.phase.protocolName
        )
    }
}

extension ListedPhase {
    /// Kafka's name for the protocol (KIP-848).
    fileprivate var protocolName: String {
        switch self {
        case .classic: "classic"
        case .consumer: "consumer"
        }
    }
}
