import MartletClientCore
import MartletKafkaWire
import MartletModel
import MartletTesting
import Synchronization
import Testing

@testable import MartletClient

struct ProducerFailoverTests {
    @Test(.ownCluster)
    func recordsSurviveAnIsolatedLeaderAndATransactionItsCoordinator() async throws {
        try await TestCluster.withCluster(nodeCount: 3) { cluster in
            try await StreamsClient.withClient(configuration: cluster.streamsConfiguration) {
                client in
                let topic = uniqueName()
                try await eventually("the topic") {
                    try? await client.admin.createTopic(topic, partitions: 1, replicationFactor: 3)
                    return try await client.admin.listTopics().contains(topic)
                }
                let values = (0..<60).map { "\($0)" }
                try await writeThroughIsolation(values, to: topic, cluster)
                try await commitThroughFailover(to: topic, client, cluster)
                #expect(try await client.storedValues(in: topic) == values + ["before", "after"])
            }
        }
    }

    /// What another transaction does between an interrupted commit and `recover()`.
    enum Intruder: CaseIterable { case absent, commits, aborts }

    @Test(.ownCluster, arguments: Intruder.allCases)
    func anInterruptedCommitIsCompletedByRecovery(intruder: Intruder) async throws {
        try await TestCluster.withCluster { cluster in
            try await StreamsClient.withClient(
                configuration: .patient(cluster.streamsConfiguration)
            ) { client in
                let topic = try await client.createReadyTopic()
                var configuration = ProducerConfiguration()
                configuration.transactionTimeout = .seconds(600)
                let producer = try client.makeTransactionalProducer(id: uniqueName(), configuration)
                let task = Task {
                    try await producer.withTransaction { transaction in
                        try await transaction.send(ProducerRecord(topic: topic, value: "first"))
                        try await cluster.kill(cluster.nodes[0])
                    }
                }
                try await eventually("the commit to begin") {
                    await cluster.runningNodes.isEmpty
                        && producer.engine.state.withLock { $0.transaction == nil }
                }
                task.cancel()
                await #expect(throws: CancellationError.self) { try await task.value }
                try await cluster.restart(cluster.nodes[0])
                if intruder != .absent {
                    try? await producer.withTransaction { _ in
                        if intruder == .aborts { throw CancellationError() }
                    }
                }
                if intruder == .aborts {
                    let error = await #expect(throws: MartletError.self) {
                        try await producer.recover()
                    }
                    #expect(error?.isOutcomeUnknown == true)
                } else {
                    #expect(try await producer.recover())
                }
                try await producer.withTransaction {
                    _ = try await $0.enqueue(ProducerRecord(topic: topic, value: "second"))
                }
                #expect(try await client.storedValues(in: topic) == ["first", "second"])
            }
        }
    }

    /// The client knows only the leader, which keeps answering with stale metadata.
    private func writeThroughIsolation(
        _ values: [String],
        to topic: String,
        _ cluster: TestCluster
    ) async throws {
        let leader = try await cluster.leader(ofTopic: topic)
        try await StreamsClient.withClient(configuration: leader.streamsConfiguration) { client in
            try await client.waitForPartitions(1, of: topic)
            var configuration = ProducerConfiguration()
            configuration.batchBytes = 120
            try await client.withProducer(configuration) { producer in
                try await producer.send(ProducerRecord(topic: topic, value: values[0]))
                await cluster.isolate(leader)
                for value in values.dropFirst() {
                    try await producer.enqueue(ProducerRecord(topic: topic, value: value))
                }
            }
        }
        await cluster.heal()
    }

    private func commitThroughFailover(
        to topic: String,
        _ client: StreamsClient,
        _ cluster: TestCluster
    ) async throws {
        let id = uniqueName()
        var configuration = ProducerConfiguration()
        configuration.transactionTimeout = .seconds(600)
        try await client.withTransactionalProducer(id: id, configuration) { producer in
            try await producer.withTransaction { transaction in
                try await transaction.send(ProducerRecord(topic: topic, value: "before"))
                try await eventually("the coordinator to be killed") {
                    let found: FindCoordinatorResponse = try await client.core.call(
                        FindCoordinatorRequest(key: .init(id), keyType: 1)
                    )
                    guard
                        let node = cluster.nodes.first(where: {
                            $0.kafkaEndpoint.hasSuffix(":\(found.port)")
                        })
                    else { return false }
                    try await cluster.kill(node)
                    return true
                }
                try await transaction.enqueue(ProducerRecord(topic: topic, value: "after"))
            }
        }
    }
}
