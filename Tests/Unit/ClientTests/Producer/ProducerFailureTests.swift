import Testing

@testable import MartletClient

/// A compacted topic rejects the records without a key.
@Suite(.sharedCluster) struct ProducerFailureTests {
    private let compacted = ["cleanup.policy": "compact"]

    @Test func aFlushFailsAlthoughAnotherTaskGotTheError() async throws {
        try await StreamsClient.withNewTopic(configs: compacted) { client, topic in
            try await client.withProducer { producer in
                try await producer.enqueue(ProducerRecord(topic: topic, value: "v"))
                _ = try await streamsError { try await Task { try await producer.flush() }.value }
                try await Task { try await producer.flush() }.value
                _ = try await streamsError { try await producer.flush() }
                try await producer.enqueue(ProducerRecord(topic: topic, key: "k", value: "v"))
                try await producer.flush()
            }
        }
    }

    @Test func aParentsFlushFailsOnceAlthoughAnotherTaskGotAChildsError() async throws {
        try await StreamsClient.withNewTopic(configs: compacted) { client, topic in
            try await client.withProducer { producer in
                async let delivery = producer.enqueue(ProducerRecord(topic: topic, value: "v"))
                _ = try await delivery
                _ = await Task { try await producer.flush() }.result
                _ = try await streamsError { try await producer.flush() }
                try await producer.flush()
            }
        }
    }

    @Test func closingFailsAlthoughAnotherTaskGotAChildsError() async throws {
        try await StreamsClient.withNewTopic(configs: compacted) { client, topic in
            let producer = try client.makeProducer()
            async let delivery = producer.enqueue(ProducerRecord(topic: topic, value: "v"))
            _ = try await delivery
            _ = await Task { try await producer.flush() }.result
            _ = try await streamsError { try await producer.close() }
        }
    }

    @Test func aClientsScopeFailsWithItsPendingRecords() async throws {
        let error = try await streamsError {
            try await StreamsClient.withNewTopic(configs: compacted) { client, topic in
                try await client.makeProducer(.init(linger: .seconds(600)))
                    .enqueue(ProducerRecord(topic: topic, value: "v"))
            }
        }
        #expect(error.code == .invalidArgument)
    }

    /// The broker rejects the record for partition 0, and the producer the one for partition 1.
    @Test(arguments: [0, 1] as [Int32])
    func aTransactionAbortsAlthoughAnotherTaskGotTheError(partition: Int32) async throws {
        try await StreamsClient.withNewTopic(configs: compacted) { client, topic in
            let producer = try client.makeTransactionalProducer(id: uniqueName())
            _ = try await streamsError {
                try await producer.withTransaction { transaction in
                    try await transaction.send(ProducerRecord(topic: topic, key: "k", value: "v"))
                    _ = await Task {
                        try await transaction.enqueue(
                            ProducerRecord(topic: topic, value: "v", partition: partition)
                        )
                        try await transaction.flush()
                    }.result
                }
            }
            #expect(try await client.storedValues(in: topic) == [])
        }
    }

    @Test func aFailureBeyondTheLimitIsNotForgotten() {
        var failures = TaskFailures()
        failures.add(.clientClosed, for: (0...TaskFailures.tasksMax).map { TaskID(number: $0) })
        let error = failures.take(for: TaskID(number: TaskFailures.tasksMax))
        #expect(error?.code == .closed)
    }
}
