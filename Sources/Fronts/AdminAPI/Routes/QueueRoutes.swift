internal import HTTPTypes
internal import Hummingbird
internal import MartletClientCore
internal import MartletController
internal import MartletModel
internal import MartletOperations
internal import MartletResources

/// Share groups, their lag, start offsets and settings.
enum QueueRoutes {
    /// Keeps each name and value within the 32 KiB of a string in the Kafka protocol.
    private static let settingsBytesMax = 16 << 10

    private struct SettingChanges: Codable {
        struct Change: Codable {
            let name: String
            let value: String?
        }

        let settings: [Change]
    }

    private struct SettingView: Codable {
        let name: String
        let value: String?
        let isDefault: Bool
        let description: String?
    }

    static func add(to table: inout RouteTable) {
        table.addRead("queues", query: PageRequest.parameters) { request, caller in
            let paging = try PageRequest(request)
            return try await caller.client.withStreams {
                try await list(paging, ShareGroupAdmin($0))
            }
        }
        table.addRead("queues/{name}") { request, caller in
            let name = try request.exactName()
            return try await caller.client.withStreams {
                QueueView(name, try await ShareGroupAdmin($0).describe(name))
            }
        }
        table.add(.delete, "queues/{name}", query: Consent.parameters) { request, caller in
            let name = try request.exactName()
            if try Consent(request).isDryRun {
                try caller.require(.delete, .group(ByteSlice(name)), as: "group \(name)")
                let queue = try await caller.client.withStreams {
                    try await ShareGroupAdmin($0).describe(name)
                }
                try GroupRoutes.requireEmpty(name, queue.members)
                return try .plan(LossPlan(deletingQueue: name, queue))
            }
            try await caller.client.withStreams { try await ShareGroupAdmin($0).delete(name) }
            return .done
        }
        table.add(
            .post,
            "queues/{name}/offsets",
            takes: GroupRoutes.Reset.self,
            returns: GroupRoutes.Moved.self
        ) { request, caller in
            let (name, body) = try await (request.exactName(), request.body(GroupRoutes.Reset.self))
            let moved = try await caller.client.withStreams { try await reset(name, body, $0) }
            return try .json(moved)
        }
        addSettings(to: &table)
    }

    private static func addSettings(to table: inout RouteTable) {
        table.addRead("queues/{name}/settings") { request, caller in
            let settings = try await caller.client.withStreams {
                try await ShareGroupAdmin($0).settings(of: request.exactName())
            }
            let views = settings.map {
                SettingView(
                    name: $0.name,
                    value: $0.value,
                    isDefault: $0.isDefault,
                    description: $0.documentation
                )
            }
            return Page(items: views)
        }
        table.add(.patch, "queues/{name}/settings", takes: SettingChanges.self) { request, caller in
            let body = try await request.body(SettingChanges.self, bytesMax: settingsBytesMax)
            let changes = Dictionary(body.settings.map { ($0.name, $0.value) }) { $1 }
            try await caller.client.withStreams {
                try await ShareGroupAdmin($0).changeSettings(of: request.exactName(), changes)
            }
            return .done
        }
    }

    /// Describes the page's groups concurrently; one whose coordinator does not answer has no details.
    private static func list(
        _ paging: PageRequest,
        _ admin: ShareGroupAdmin
    ) async throws -> Page<QueueRow> {
        let (groups, page) = paging.select(try await admin.list()) { $0.name }
        let rows = try await groups.concurrentMap(limit: APILimits.pageSizeMax) { group in
            var row = QueueRow(name: group.name, state: group.state)
            guard let described = try? await admin.describe(group.name) else { return row }
            row.members = described.members.count
            row.topics = described.topics
            row.lag = described.lag
            return row
        }
        return page.with(rows)
    }

    private static func reset(
        _ name: String,
        _ reset: GroupRoutes.Reset,
        _ client: any KafkaCluster
    ) async throws -> GroupRoutes.Moved {
        let admin = ShareGroupAdmin(client)
        let queue = try await admin.find(name)
        if reset.dryRun == true {
            try await client.permissions.requireReset(of: name, in: reset.topic)
            try GroupRoutes.requireEmpty(name, queue?.members ?? [])
        }
        let current = queue?.startOffsets(in: reset.topic) ?? [:]
        return try await reset.perform(for: "queue \(name)", from: current, client) {
            try await admin.reset(name, to: $0)
        }
    }
}

private struct QueueRow: Codable, Sendable {
    let name: String
    let state: String
    var members: Int?
    var topics: [String]?
    var lag: Int64?
}

private struct QueueView: Codable {
    struct Member: Codable {
        let id: String
        let client: String
        let host: String
        let partitions: Int
    }

    struct Partition: Codable {
        let topic: String
        let partition: Int32
        let startOffset: Int64?
        let lag: Int64?
    }

    let name: String
    let state: String
    let topics: [String]
    let lag: Int64?
    let members: [Member]
    let partitions: [Partition]

    init(_ name: String, _ group: DescribedShareGroup) {
        self.name = name
        (state, topics, lag) = (group.state, group.topics, group.lag)
        members = group.members.map {
            Member(
                id: $0.id,
                client: $0.clientID,
                host: $0.clientHost,
                partitions: $0.partitions.values.joined().count
            )
        }
        partitions = group.partitions.map {
            Partition(
                topic: $0.topic,
                partition: $0.partition,
                startOffset: $0.startOffset,
                lag: $0.lag
            )
        }
    }
}
