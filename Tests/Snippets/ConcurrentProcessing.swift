// The code of "Concurrent processing" in docs/sdk/consuming.md.
import MartletClient
import MartletTesting
import Synchronization
import Testing

@Suite(.ownCluster)
struct ConcurrentProcessingGuide {
    private struct Failure: Error {}

    private func process(
        _ consumer: Consumer,
        handle: @escaping @Sendable (ConsumerRecord) async throws -> Void
    ) async throws {
        for try await batch in consumer.batches(maxRecords: 64) {
            try await withThrowingDiscardingTaskGroup { tasks in
                for records in Dictionary(grouping: batch, by: \.key).values {
                    tasks.addTask {
                        for record in records { try await handle(record) }
                    }
                }
            }
        }
    }

    @Test func anUnfinishedRecordIsNotCommitted() async throws {
        try await TestCluster.withCluster { cluster in
            var configuration = cluster.streamsConfiguration
            configuration.timeouts.request = .seconds(60)
            try await StreamsClient.withClient(configuration: configuration) { client in
                try await client.admin.createTopic("jobs", partitions: 1)
                try await client.withProducer(.init(linger: .seconds(600))) { producer in
                    for key in 0..<200 {
                        try await producer.enqueue(.init(topic: "jobs", key: "\(key)", value: "v"))
                    }
                }
                let partition = TopicPartition(topic: "jobs", partition: 0)
                let input = ConsumerConfiguration(partitions: [partition], committingTo: "workers")
                let finished = Mutex(0)
                await #expect(throws: Failure.self) {
                    try await client.withConsumer(input) { consumer in
                        try await process(consumer) { record in
                            guard record.offset == 70 else { return finished.withLock { $0 += 1 } }
                            try await TestCluster.waitUntil("later records to overtake this one") {
                                finished.withLock { $0 >= 127 }
                            }
                            throw Failure()
                        }
                    }
                }
                let committed = try await client.admin.committedOffsets(ofGroup: "workers")
                #expect(committed[partition]?.offset == 64)
            }
        }
    }
}
