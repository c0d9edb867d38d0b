internal import HTTPTypes
internal import Hummingbird
internal import MartletAPIKit
internal import MartletBytes
internal import MartletClientCore
internal import MartletController
internal import MartletKafkaWire
internal import MartletNodeClient
internal import MartletResources
internal import MartletSessions

/// Consumer groups, their lag and their offsets.
enum GroupRoutes {
    struct Reset: Codable {
        enum Target: String, Codable {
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

    struct Moved: Encodable {
        struct Row: Encodable {
            let partition: Int32
            let before: Int64?
            let offset: Int64
        }

        let partitions: [Row]
        let plan: LossPlan
    }

    private typealias Details = (DescribedGroup, [GroupProgress])

    static func add(to table: inout RouteTable) {
        table.add(.get, "groups", query: PageRequest.parameters + ["topic"]) { request, caller in
            let paging = try PageRequest(request)
            return try await caller.client.withStreams {
                try .json(await list(paging, topic: request["topic"], $0))
            }
        }
        table.add(.get, "groups/{name}") { request, caller in
            let name = try request.exactName()
            return try await caller.client.withStreams { client in
                guard let (group, rows) = try await describe(name, client) else {
                    throw APIError(.notFound, "there is no group '\(name)'")
                }
                return try .json(GroupView(name, group, await client.groups.addEnds(to: [rows])[0]))
            }
        }
        table.add(.delete, "groups/{name}", query: Consent.parameters) { request, caller in
            let name = try request.exactName()
            if try Consent(request).isDryRun { return try .plan(await deletion(of: name, caller)) }
            try await caller.client.withStreams { try await $0.groups.delete(name) }
            return .done
        }
        table.add(.post, "groups/{name}/offsets") { request, caller in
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

    /// Describes groups concurrently; `unknown` has those whose coordinator does not answer.
    private static func describe(
        _ names: [String],
        _ client: any KafkaCluster
    ) async -> (found: [ByteSlice: Details], unknown: Set<ByteSlice>) {
        var found: [ByteSlice: Details] = [:]
        var unknown: Set<ByteSlice> = []
        for first in stride(from: 0, to: names.count, by: APILimits.pageSizeMax) {
            await withTaskGroup(of: (String, Details?, isKnown: Bool).self) { tasks in
                for name in names[first...].prefix(APILimits.pageSizeMax) {
                    tasks.addTask {
                        do {
                            let details = try await describe(name, client)
                            return (name, details, true)
                        } catch {
                            return (name, nil, APIError(error).code == .forbidden)
                        }
                    }
                }
                for await (name, group, isKnown) in tasks {
                    found[ByteSlice(name)] = group
                    if !isKnown { unknown.insert(ByteSlice(name)) }
                }
            }
        }
        return (found, unknown)
    }

    private static func list(
        _ paging: PageRequest,
        topic: String?,
        _ client: any KafkaCluster
    ) async throws -> Page<GroupRow> {
        var all = try await client.groups.list()
        if let topic {
            let (described, unknown) = await describe(all.map(\.groupID.text), client)
            // A group that cannot be described may read the topic.
            all = all.filter {
                unknown.contains($0.groupID)
                    || described[$0.groupID]?.1.contains { $0.topic == topic } == true
            }
        }
        let (groups, page) = paging.select(all) { $0.groupID.text }
        let described = await describe(groups.map(\.groupID.text), client).found
        let progress = try await client.groups.addEnds(
            to: groups.map { described[$0.groupID]?.1 ?? [] }
        )
        let rows = zip(groups, progress).map { group, progress in
            var row = GroupRow(
                name: group.groupID.text,
                state: group.groupState,
                protocol: group.groupType
            )
            guard let members = described[group.groupID]?.0.members else { return row }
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

private struct GroupRow: Encodable, Sendable {
    let name: String
    let state: String
    let `protocol`: String
    var members: Int?
    var topics: [String]?
    var lag: Int64?
}

private struct GroupView: Encodable {
    struct Member: Encodable {
        let id: String
        let client: String
        let host: String
        let instance: String?
    }

    struct Partition: Encodable {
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
