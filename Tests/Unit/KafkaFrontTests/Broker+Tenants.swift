import MartletController
import MartletGroups
import MartletKafkaWire
import MartletModel
import MartletStreams
import Testing

@testable import MartletKafkaFront

extension Broker {
    /// A broker that requires authentication; `root` and each tenant's `admin` need no ACL.
    convenience init(tenants: [String], recordMemoryBytes: Int = 256 << 20) {
        self.init(recordMemoryBytes: recordMemoryBytes)
        shard.propose(.coordinatorsFounded)
        change(.authenticationSet(isRequired: true, admins: ["root"]))
        for name in tenants {
            change(.tenantCreated(name, admins: ["admin"], regions: [], quotas: Quotas()))
        }
        pass(milliseconds: 1_000)
    }

    func change(_ change: TenancyChange) {
        shard.propose(.tenancyChanged(change))
        pass(milliseconds: 100)
    }

    func tenant(_ name: String) throws -> TenantID {
        try #require(shard.metadata?.tenancy[name: name]).id
    }

    /// A connection with a client certificate for `login`.
    func client(_ login: String, from address: String? = nil) -> Client {
        let client = Client(self, isEncrypted: true, from: address)
        client.session.identifyByCertificate { login }
        return client
    }

    func create(_ name: ByteSlice, as login: String, partitions: Int32 = 1) throws {
        try #require(try client(login).create(name, partitions: partitions) == .none)
        pass(milliseconds: 1_000)
    }
}

extension Client {
    func create(_ name: ByteSlice, partitions: Int32 = 1) throws -> KafkaErrorCode {
        let topic = CreateTopicsRequest.Topic(
            name: name,
            numPartitions: partitions,
            replicationFactor: 1
        )
        let response: CreateTopicsResponse = try ask(
            CreateTopicsRequest(topics: [topic]),
            version: 7
        )
        return try #require(response.topics.first).errorCode
    }

    func write(_ value: ByteSlice, to topic: ByteSlice) throws -> KafkaErrorCode {
        let response: ProduceResponse = try ask(ProduceRequest(value: value, to: topic), version: 9)
        return try #require(response.topics.first?.partitions.first).errorCode
    }

    func committedValues(of topic: ByteSlice) throws -> [String] {
        try Reading(ask(FetchRequest(allOf: topic), version: 12)).committed
    }

    func commit(_ offset: Int64, of topic: ByteSlice, for group: ByteSlice) throws {
        let response: OffsetCommitResponse = try ask(
            OffsetCommitRequest(offset, of: topic, for: group),
            version: 8
        )
        try #require(response.topics.first?.partitions.first?.errorCode == KafkaErrorCode.none)
    }

    /// All of a group's offsets, as `topic=offset`.
    func offsets(of group: ByteSlice) throws -> [String] {
        let request = OffsetFetchRequest(groups: [.init(groupID: group, topics: nil)])
        let response: OffsetFetchResponse = try ask(request, version: 8)
        return response.groups.flatMap(\.topics).flatMap { topic in
            topic.partitions.map { "\(topic.name)=\($0.committedOffset)" }
        }
    }

    func topicNames() throws -> [ByteSlice] {
        let response: MetadataResponse = try ask(MetadataRequest(topics: nil), version: 12)
        return response.topics.compactMap(\.name)
    }
}

extension ProduceRequest {
    init(value: ByteSlice, to topic: ByteSlice) {
        var builder = BatchBuilder(attributes: BatchAttributes())
        builder.add(key: nil, value: value, timestamp: Broker.wallTime)
        self.init(builder.batch, to: topic)
    }
}

extension FetchRequest {
    init(allOf topic: ByteSlice, id: KafkaUUID = .zero) {
        let partition = Partition(index: 0, fetchOffset: 0, partitionMaxBytes: 1 << 20)
        self.init(
            isolationLevel: 1,
            topics: [Topic(name: topic, topicID: id, partitions: [partition])]
        )
    }
}

extension OffsetCommitRequest {
    init(_ offset: Int64, of topic: ByteSlice, id: KafkaUUID = .zero, for group: ByteSlice) {
        let partition = Partition(index: 0, committedOffset: offset)
        self.init(
            groupID: group,
            topics: [Topic(name: topic, topicID: id, partitions: [partition])]
        )
    }
}
