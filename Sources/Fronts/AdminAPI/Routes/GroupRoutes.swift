internal import HTTPTypes
internal import Hummingbird
internal import MartletAPIKit
internal import MartletBytes
internal import MartletClientCore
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

        func position() throws(APIError) -> RecordPosition {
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
    }

    struct Moved: Encodable {
        let partition: Int32
        let before: Int64?
        let offset: Int64
    }

    static func add(to table: inout RouteTable) {
        table.add(.get, "groups", query: PageRequest.parameters + ["topic"]) { request, caller in
            let paging = try PageRequest(request)
            return try await caller.client.withKafka {
                try .json(await list(paging, topic: request["topic"], $0))
            }
        }
        table.add(.get, "groups/{name}") { request, caller in
            let name = try request.exactName()
            return try await caller.client.withKafka { client in
                guard let (group, rows) = try await describe(name, client) else {
                    throw APIError(.notFound, "there is no group '\(name)'")
                }
                return try .json(GroupView(name, group, await client.addEnds(to: [rows])[0]))
            }
        }
        table.add(.delete, "groups/{name}") { request, caller in
            try await caller.client.withKafka { try await $0.deleteGroup(request.exactName()) }
            return .done
        }
        table.add(.post, "groups/{name}/offsets") { request, caller in
            let (name, body) = try await (request.exactName(), request.body(Reset.self))
            if body.dryRun != true { try caller.requireAuditRoom() }
            let moved = try await caller.client.withKafka { try await reset(name, body, $0) }
            // To the Kafka front a reset is an ordinary commit, and those are not audited.
            if body.dryRun != true {
                caller.audit("ResetOffsets", "group \(name), topic \(body.topic)", .succeeded)
            }
            return try .json(["partitions": moved])
        }
    }

    private static func describe(
        _ name: String,
        _ client: KafkaClient
    ) async throws -> (DescribedGroup, [GroupProgress])? {
        guard let group = try await client.group(name) else { return nil }
        return (group, GroupProgress.rows(of: group, try await client.committedOffsets(of: name)))
    }

    /// Describes groups concurrently, and omits those whose coordinator does not answer.
    private static func describe(
        _ names: [String],
        _ client: KafkaClient
    ) async -> [ByteSlice: (DescribedGroup, [GroupProgress])] {
        var found: [ByteSlice: (DescribedGroup, [GroupProgress])] = [:]
        for first in stride(from: 0, to: names.count, by: APILimits.pageSizeMax) {
            await withTaskGroup(of: (String, (DescribedGroup, [GroupProgress])?).self) { tasks in
                for name in names[first...].prefix(APILimits.pageSizeMax) {
                    tasks.addTask { (name, try? await describe(name, client)) }
                }
                for await (name, group) in tasks { found[ByteSlice(name)] = group }
            }
        }
        return found
    }

    private static func list(
        _ paging: PageRequest,
        topic: String?,
        _ client: KafkaClient
    ) async throws -> Page<GroupRow> {
        var all = try await client.groups()
        if let topic {
            let described = await describe(all.map(\.groupID.text), client)
            all = all.filter {
                described[$0.groupID]?.1.contains { $0.topic == topic } == true
            }
        }
        let (groups, page) = paging.select(all) { $0.groupID.text }
        let described = await describe(groups.map(\.groupID.text), client)
        let progress = try await client.addEnds(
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
        _ client: KafkaClient
    ) async throws -> [Moved] {
        let position = try reset.position()
        // Members keep their own positions, and would overwrite the offsets.
        if reset.dryRun != true, try await client.group(name)?.members.isEmpty == false {
            throw APIError(.conflict, "group '\(name)' has members: stop its consumers first")
        }
        let present = try await client.committedOffsets(of: name).filter { $0.topic == reset.topic }
        let before = Dictionary(present.map { ($0.partition, $0.offset) }) { first, _ in first }
        let wanted = try await position.offsets(
            in: reset.topic,
            partitions: reset.partitions ?? [],
            of: client
        )
        .sorted { $0.key < $1.key }
        if reset.dryRun != true {
            let offsets = wanted.map {
                CommittedOffset(topic: reset.topic, partition: $0.key, offset: $0.value)
            }
            try await client.commit(offsets, of: name)
        }
        return wanted.map { Moved(partition: $0.key, before: before[$0.key], offset: $0.value) }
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
