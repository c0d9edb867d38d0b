internal import HTTPTypes
internal import Hummingbird
internal import MartletClientCore
internal import MartletController
internal import MartletKafkaWire
internal import MartletModel
internal import MartletOperations
internal import MartletResources

/// Topics and their settings.
enum TopicRoutes {
    private struct Update: Codable {
        let partitions: Int32?
        let settings: [String: String?]?
        let dryRun: Bool?
        let accept: [String]?
    }

    private struct Preview: Codable {
        let losses: [String]
        let plan: LossPlan
    }

    static func add(to table: inout RouteTable) {
        table.addRead("topics", query: PageRequest.parameters + ["tenant"]) { request, caller in
            let paging = try PageRequest(request)
            let client = try await caller.client(forTopicsOf: request["tenant"])
            let all = try await client.perform(ListTopics(.local)).map(\.name)
            let (names, page) = paging.select(all) { $0 }
            return try await client.withStreams { page.with(try await rows(of: names, $0)) }
        }
        table.addChanges(of: TopicResource.self)
        table.addRead("topics/{name}", query: ["tenant"]) { request, caller in
            let client = try await caller.client(forTopicsOf: request["tenant"])
            return try await client.withStreams { try await TopicView(request.topic, $0, client) }
        }
        table.add(
            .patch,
            "topics/{name}",
            query: ["tenant"],
            takes: Update.self,
            returns: Preview.self
        ) { request, caller in
            let (name, update) = try await (request.topic, request.body(Update.self))
            let client = try await caller.client(forTopicsOf: request["tenant"])
            // Both changes are checked first, so that an invalid one leaves the topic as it was.
            let count = try await client.perform(DescribeTopic(ByteSlice(name))).partitions.count
            let change = TopicUpdate(
                name: name,
                partitions: update.partitions.flatMap { $0 == count ? nil : $0 },
                settings: update.settings ?? [:]
            )
            try await client.update(change, isDryRun: true)
            var plan = try await client.withStreams { try await $0.settings.plan(for: change) }
            guard try Consent(dryRun: update.dryRun, accept: update.accept).approve(&plan) else {
                return try .json(Preview(losses: plan.sentences, plan: plan))
            }
            try await client.update(change)
            return .done
        }
    }

    /// Offsets are known only to the partitions' leaders, which the Kafka client asks.
    private static func rows(
        of names: [String],
        _ client: any KafkaCluster
    ) async throws -> [TopicRow] {
        let topics = try await client.metadata(of: names).topics.filter { $0.errorCode == .none }
        async let reported = client.topics.replicaSizes(of: topics)
        async let starts = client.partitions.availableOffsets(of: .start, in: topics)
        let offsets = await (
            ends: client.partitions.availableOffsets(of: .end, in: topics), starts: starts
        )
        let sizes = await reported
        return topics.map {
            TopicRow($0, sizes.size(of: $0), starts: offsets.starts, ends: offsets.ends)
        }
    }
}

extension TopicResource: ServedResource {
    func create(with client: NodeClient, as caller: Caller) async throws {
        try validate()
        try await client.create(self)
    }

    static func deletion(of name: String) throws -> DeleteTopic {
        DeleteTopic(ByteSlice(try possible(name)))
    }

    static func plan(deleting name: String, as caller: Caller) async throws -> LossPlan {
        try await .deleting(topic: name, caller.recoverability())
    }

    /// A name that no topic can have is not passed on.
    fileprivate static func possible(_ name: String) throws(APIError) -> String {
        guard isValid(name: name) else { throw APIError(.notFound, "there is no topic '\(name)'") }
        return name
    }
}

extension APIRequest {
    /// The topic in the path.
    var topic: String { get throws(APIError) { try TopicResource.possible(path()) } }
}

private struct TopicRow: Codable {
    let name: String
    let `internal`: Bool
    let partitions: Int
    let replicas: Int
    let underReplicated: Int
    let offline: Int
    let messages: Int64?
    let bytes: Int64?
    let diskBytes: Int64?

    init(
        _ topic: MetadataResponse.Topic,
        _ size: StoredSize,
        starts: [TopicPartition: Int64],
        ends: [TopicPartition: Int64]
    ) {
        let name = topic.name?.text ?? ""
        self.name = name
        self.internal = topic.isInternal
        partitions = topic.partitions.count
        replicas = topic.partitions.map(\.replicaNodes.count).max() ?? 0
        underReplicated = topic.partitions.count { $0.isrNodes.count < $0.replicaNodes.count }
        offline = topic.partitions.count { $0.leaderID < 0 }
        let counts = topic.partitions.compactMap { partition -> Int64? in
            let key = TopicPartition(name, partition.index)
            guard let start = starts[key], let end = ends[key] else { return nil }
            return max(0, end - start)
        }
        messages = counts.count == partitions ? counts.saturatingSum : nil
        (bytes, diskBytes) = (size.bytes, size.diskBytes)
    }
}

private struct TopicView: Codable {
    struct Partition: Codable {
        let partition: Int32
        let leader: Int32?
        let replicas: [Int32]
        let inSyncReplicas: [Int32]
        let start: Int64?
        let end: Int64?
        let bytes: Int64?
        let diskBytes: Int64?
    }

    struct Setting: Codable {
        let name: String
        let value: String?
        let origin: String
        let readOnly: Bool
    }

    let name: String
    let id: String
    let `internal`: Bool
    let partitions: [Partition]
    let settings: [Setting]?

    init(_ name: String, _ client: any KafkaCluster, _ admin: NodeClient) async throws {
        let topic = try await client.topics.describe(name)
        async let reported = client.topics.replicaSizes(of: [topic])
        async let starts = client.partitions.availableOffsets(of: .start, in: [topic])
        let offsets = await (
            ends: client.partitions.availableOffsets(of: .end, in: [topic]), starts: starts
        )
        self.name = name
        id = "\(topic.topicID)"
        self.internal = topic.isInternal
        let sizes = await reported
        partitions = topic.partitions.map {
            let size = sizes.size(of: $0, in: name)
            return Partition(
                partition: $0.index,
                leader: $0.leaderID < 0 ? nil : $0.leaderID,
                replicas: $0.replicaNodes,
                inSyncReplicas: $0.isrNodes,
                start: offsets.starts[TopicPartition(name, $0.index)],
                end: offsets.ends[TopicPartition(name, $0.index)],
                bytes: size.bytes,
                diskBytes: size.diskBytes
            )
        }
        do {
            let entries = try await admin.perform(DescribeTopicSettings(ByteSlice(name)))
            settings = entries.sorted { $0.name < $1.name }.map {
                Setting(
                    name: $0.name,
                    value: $0.value,
                    origin: $0.source == .topic
                        ? "topic" : $0.source == .cluster ? "cluster" : "default",
                    readOnly: $0.isReadOnly
                )
            }
        } catch KafkaClientError.refused(.topicAuthorizationFailed, _) {
            settings = nil
        }
    }
}
