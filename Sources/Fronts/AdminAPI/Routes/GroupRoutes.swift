internal import HTTPTypes
internal import Hummingbird
internal import MartletClientCore
internal import MartletController
internal import MartletKafkaWire
internal import MartletModel
internal import MartletNodeRuntime
internal import MartletOperations
internal import MartletResources

/// Consumer groups, their lag and their offsets.
enum GroupRoutes {
    struct Reset: Codable {
        enum Target: String, Codable, CaseIterable {
            case start, end, offset, time
        }

        let topic: String
        let partitions: [Int32]?
        let to: Target
        let value: Int64?
        let dryRun: Bool?
        let accept: [String]?

        private func position() throws(APIError) -> RecordPosition {
            guard partitions != [] else {
                throw APIError(.invalidRequest, "partitions must not be empty")
            }
            guard TopicResource.isValid(name: topic) else {
                throw APIError(.notFound, "there is no such topic")
            }
            switch (to, value) {
            case (.start, nil): return .start
            case (.end, nil): return .end
            case (.offset, let offset?) where offset >= 0: return .offset(offset)
            case (.time, let time?) where time >= 0: return .time(time)
            default:
                throw APIError(
                    .invalidRequest,
                    "'offset' and 'time' need a value of at least 0, and 'start' and 'end' take none"
                )
            }
        }

        /// Plans the reset of `owner`, and passes the offsets to `commit` if the plan is approved.
        func perform(
            for owner: String,
            from current: [Int32: Int64],
            _ client: any KafkaCluster,
            commit: ([CommittedOffset]) async throws -> Void
        ) async throws -> Moved {
            let reset = try await OffsetReset(
                of: owner,
                in: topic,
                partitions: partitions ?? [],
                from: current,
                to: position(),
                client
            )
            var plan = reset.plan
            if try Consent(dryRun: dryRun, accept: accept).approve(&plan) {
                try await commit(reset.offsets(client))
            }
            let rows = reset.moves.map {
                Moved.Row(partition: $0.partition, before: $0.before, offset: $0.offset)
            }
            return Moved(partitions: rows, plan: plan)
        }
    }

    struct Moved: Codable {
        struct Row: Codable {
            let partition: Int32
            let before: Int64?
            let offset: Int64
        }

        let partitions: [Row]
        let plan: LossPlan
    }

    private typealias Details = (DescribedGroup, [GroupProgress])

    static func add(to table: inout RouteTable) {
        table.addRead("groups", query: PageRequest.parameters + ["topic"]) { request, caller in
            let paging = try PageRequest(request)
            return try await caller.client.withStreams {
                try await list(paging, topic: request["topic"], $0)
            }
        }
        table.addRead("groups/{name}") { request, caller in
            let name = try request.exactName()
            return try await caller.client.withStreams { client in
                guard let (group, rows) = try await describe(name, client) else {
                    throw APIError(.notFound, "there is no group '\(name)'")
                }
                return GroupView(name, group, try await client.groups.addEnds(to: [rows])[0])
            }
        }
        table.add(.delete, "groups/{name}", query: Consent.parameters) { request, caller in
            let name = try request.exactName()
            if try Consent(request).isDryRun { return try .plan(await deletion(of: name, caller)) }
            try await caller.client.withStreams { try await $0.groups.delete(name) }
            return .done
        }
        table.add(.post, "groups/{name}/offsets", takes: Reset.self, returns: Moved.self) {
            request,
            caller in
            let (name, body) = try await (request.exactName(), request.body(Reset.self))
            if body.dryRun != true { try caller.requireAuditRoom() }
            let moved = try await caller.client.withStreams { try await reset(name, body, $0) }
            // To the Kafka front a reset is an ordinary commit, and those are not audited.
            if body.dryRun != true {
                caller.audit("ResetOffsets", "group \(name), topic \(body.topic)", .succeeded)
            }
            return try .json(moved)
        }
    }

    /// Members keep their own positions, and would overwrite or recreate the offsets.
    static func requireEmpty(_ name: String, _ members: [DescribedGroup.Member]) throws(APIError) {
        guard !members.isEmpty else { return }
        throw APIError(.conflict, "group '\(name)' has members: stop its consumers first")
    }

    private static func deletion(of name: String, _ caller: Caller) async throws -> LossPlan {
        try caller.require(.delete, .group(ByteSlice(name)), as: "group \(name)")
        return try await caller.client.withStreams { client in
            guard let group = try await client.groups.describe(name) else {
                throw APIError(.notFound, "there is no group '\(name)'")
            }
            try requireEmpty(name, group.members)
            return LossPlan(
                deletingGroup: name,
                offsets: try await client.groups.committedOffsets(of: name)
            )
        }
    }

    private static func describe(
        _ name: String,
        _ client: any KafkaCluster
    ) async throws -> Details? {
        guard let group = try await client.groups.describe(name) else { return nil }
        let offsets = try await client.groups.committedOffsets(of: name)
        return (group, GroupProgress.rows(of: group, offsets))
    }

    /// The groups that read the topic, and those that may, because their coordinator does not answer.
    private static func readers(
        of topic: String,
        among groups: [ListGroupsResponse.Group],
        _ client: any KafkaCluster
    ) async throws -> [ListGroupsResponse.Group] {
        let readers = try await groups.concurrentMap(limit: APILimits.pageSizeMax) {
            group -> ListGroupsResponse.Group? in
            do {
                let details = try await describe(group.groupID.text, client)
                return details?.1.contains { $0.topic == topic } == true ? group : nil
            } catch {
                return APIError(error).code == .forbidden ? nil : group
            }
        }
        return readers.compactMap(\.self)
    }

    private static func list(
        _ paging: PageRequest,
        topic: String?,
        _ client: any KafkaCluster
    ) async throws -> Page<GroupRow> {
        var all = try await client.groups.list()
        if let topic { all = try await readers(of: topic, among: all, client) }
        let (groups, page) = paging.select(all) { $0.groupID.text }
        let described = try await groups.concurrentMap(limit: APILimits.pageSizeMax) {
            try? await describe($0.groupID.text, client)
        }
        let progress = try await client.groups.addEnds(to: described.map { $0?.1 ?? [] })
        let rows = groups.indices.map { index in
            let (group, progress) = (groups[index], progress[index])
            var row = GroupRow(
                name: group.groupID.text,
                state: group.groupState,
                protocol: group.groupType
            )
            guard let members = described[index]?.0.members else { return row }
            let committed = progress.filter { $0.committed != nil }
            let lags = committed.compactMap(\.lag)
            row.members = members.count
            row.topics = Set(progress.map(\.topic)).sorted()
            row.lag = lags.count == committed.count ? lags.saturatingSum : nil
            return row
        }
        return page.with(rows)
    }

    private static func reset(
        _ name: String,
        _ reset: Reset,
        _ client: any KafkaCluster
    ) async throws -> Moved {
        try requireEmpty(name, await client.groups.describe(name)?.members ?? [])
        if reset.dryRun == true {
            try await client.permissions.requireReset(of: name, in: reset.topic)
        }
        let current = try await client.groups.committedOffsets(of: name, in: reset.topic)
        return try await reset.perform(for: "group \(name)", from: current, client) {
            try await client.groups.commit($0, of: name)
        }
    }
}

private struct GroupRow: Codable, Sendable {
    let name: String
    let state: String
    let `protocol`: String
    var members: Int?
    var topics: [String]?
    var lag: Int64?
}

private struct GroupView: Codable {
    struct Member: Codable {
        let id: String
        let client: String
        let host: String
        let instance: String?
    }

    struct Partition: Codable {
        let topic: String
        let partition: Int32
        let committed: Int64?
        let end: Int64?
        let lag: Int64?
        let member: String?
    }

    let name: String
    let state: String
    let members: [Member]
    let partitions: [Partition]

    init(_ name: String, _ group: DescribedGroup, _ progress: [GroupProgress]) {
        self.name = name
        state = group.state
        members = group.members.map {
            Member(id: $0.id, client: $0.clientID, host: $0.clientHost, instance: $0.instance)
        }
        partitions = progress.map {
            Partition(
                topic: $0.topic,
                partition: $0.partition,
                committed: $0.committed,
                end: $0.end,
                lag: $0.lag,
                member: $0.member
            )
        }
    }
}
