import MartletController
import MartletGroups
import MartletKafkaWire
import MartletModel
import MartletNodeRuntime
import Testing

@testable import MartletKafkaFront

// The topic that transactions over several nodes write to.
extension BrokerCluster {
    /// Three partitions, each led by another node; and coordinators.
    func prepareOrders(replicas: Int16) throws {
        let topic = CreateTopicsRequest.Topic(
            name: "orders",
            numPartitions: 3,
            replicationFactor: replicas
        )
        let created: CreateTopicsResponse = try ask(
            brokers[0],
            CreateTopicsRequest(topics: [topic]),
            version: 7
        )
        try #require(created.topics.first?.errorCode == KafkaErrorCode.none)
        let _: FindCoordinatorResponse = try ask(
            brokers[0],
            FindCoordinatorRequest(coordinatorKeys: ["x"]),
            version: 4
        )
        pass(milliseconds: 3_000)
    }

    func group(ofPartition partition: Int) throws -> GroupID {
        try #require(brokers[0].shard.metadata?.topics.first?.partitions[partition].group)
    }

    func group(coordinating id: ByteSlice) throws -> GroupID {
        try #require(brokers[0].front.context.coordinators.coordinator(for: id))
    }

    /// What is stable in a partition, as its leader tells it.
    func read(_ partition: Int) throws -> Reading {
        let broker = try #require(leader(of: group(ofPartition: partition)))
        return try Reading(ask(broker, Reading.request("orders", Int32(partition)), version: 11))
    }
}
