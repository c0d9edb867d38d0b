import Testing

@testable import MartletClient

/// The argument says whether to use KIP-890's protocol, or the one that Kafka has had since 2.5.
@Suite(.sharedCluster) struct ProducerTransactionTests {
    private struct Interruption: Error {}

    private func configuration(_ isVersion2: Bool) -> ProducerConfiguration {
        var configuration = ProducerConfiguration()
        configuration.allowsTransactionV2 = isVersion2
        return configuration
    }

    @Test(arguments: [true, false])
    func recordsAndOffsetsCommitOrAbortTogether(isVersion2: Bool) async throws {
        try await StreamsClient.withNewTopic(partitions: 2) { client, topic in
            let (group, place) = (uniqueName(), TopicPartition(topic: topic, partition: 0))
            try await client.withTransactionalProducer(id: uniqueName(), configuration(isVersion2))
            { producer in
                try await producer.withTransaction { _ in }
                for number in Int64(1)...4 {
                    do {
                        try await producer.withTransaction { transaction in
                            try await transaction.send(
                                ProducerRecord(topic: topic, value: "\(number)", partition: 0)
                            )
                            try await transaction.commitOffsets(
                                [place: GroupOffset(offset: number, metadata: "m")],
                                for: GroupMetadata(groupID: group)
                            )
                            try await transaction.enqueue(
                                ProducerRecord(topic: topic, value: "\(number)", partition: 1)
                            )
                            if number % 2 == 0 { throw Interruption() }
                        }
                    } catch {
                        #expect(error is Interruption)
                    }
                }
            }
            #expect(try await client.storedValues(in: topic, partition: 0) == ["1", "3"])
            #expect(try await client.storedValues(in: topic, partition: 1) == ["1", "3"])
            let offsets = try await client.admin.committedOffsets(
                ofGroup: group,
                requireStable: true
            )
            #expect(offsets == [place: GroupOffset(offset: 3, metadata: "m")])
        }
    }

    /// The request that adds the partition is in flight, or waits for the last commit's markers.
    @Test(arguments: [true, false])
    func anAbortRightAfterAnEnqueueLeavesTheProducerUsable(isVersion2: Bool) async throws {
        try await StreamsClient.withNewTopic { client, topic in
            let producer = try client.makeTransactionalProducer(
                id: uniqueName(),
                configuration(isVersion2)
            )
            let rounds = 0..<30
            for round in rounds {
                try await producer.withTransaction {
                    _ = try await $0.enqueue(ProducerRecord(topic: topic, value: "\(round)"))
                }
                await #expect(throws: Interruption.self) {
                    try await producer.withTransaction { transaction in
                        try await transaction.enqueue(ProducerRecord(topic: topic, value: "lost"))
                        for _ in 0..<round % 3 { _ = try await client.admin.listTopics() }
                        throw Interruption()
                    }
                }
            }
            #expect(try await client.storedValues(in: topic) == rounds.map { "\($0)" })
        }
    }

    @Test(arguments: [true, false])
    func aFailedRecordOrOffsetAbortsEvenIfItIsIgnored(isVersion2: Bool) async throws {
        try await StreamsClient.withNewTopic(configs: ["cleanup.policy": "compact"]) {
            client,
            topic in
            let producer = try client.makeTransactionalProducer(
                id: uniqueName(),
                configuration(isVersion2)
            )
            let rejected = try await streamsError {
                try await producer.withTransaction { transaction in
                    try await transaction.send(
                        ProducerRecord(topic: topic, key: "a", value: "lost")
                    )
                    _ = try? await transaction.send(ProducerRecord(topic: topic, value: "no key"))
                }
            }
            #expect(rejected.code == .invalidArgument && !rejected.isOutcomeUnknown)
            let stale = try await streamsError {
                try await producer.withTransaction { transaction in
                    try await transaction.enqueue(
                        ProducerRecord(topic: topic, key: "b", value: "lost")
                    )
                    try? await transaction.commitOffsets(
                        [TopicPartition(topic: topic, partition: 0): GroupOffset(offset: 1)],
                        for: GroupMetadata(groupID: uniqueName(), generationID: 4, memberID: "gone")
                    )
                }
            }
            #expect(stale.code == .transactionAborted && stale.isSafeToRetry)
            try await producer.withTransaction {
                _ = try await $0.enqueue(ProducerRecord(topic: topic, key: "c", value: "kept"))
            }
            #expect(try await client.storedValues(in: topic) == ["kept"])
        }
    }

    @Test(arguments: [true, false])
    func aSuccessorFencesAProducer(isVersion2: Bool) async throws {
        try await StreamsClient.withNewTopic { client, topic in
            let id = uniqueName()
            let old = try client.makeTransactionalProducer(id: id, configuration(isVersion2))
            let new = try client.makeTransactionalProducer(id: id, configuration(isVersion2))
            let error = try await streamsError {
                try await old.withTransaction { transaction in
                    try await transaction.send(ProducerRecord(topic: topic, value: "old"))
                    try await new.recover()
                }
            }
            #expect(error.code == .fenced && !old.isUsable)
            try await new.withTransaction { transaction in
                try await transaction.send(ProducerRecord(topic: topic, value: "new"))
                let again = try await streamsError { try await old.withTransaction { _ in } }
                #expect(again.code == .fenced)
            }
            #expect(try await client.storedValues(in: topic) == ["new"])
        }
    }

    @Test func aProducerSurvivesTheTimeoutOfItsTransaction() async throws {
        try await StreamsClient.withNewTopic { client, topic in
            var configuration = ProducerConfiguration()
            configuration.transactionTimeout = .seconds(1)
            let producer = try client.makeTransactionalProducer(id: uniqueName(), configuration)
            let error = try await streamsError {
                try await producer.withTransaction { transaction in
                    try await transaction.send(ProducerRecord(topic: topic, value: "late"))
                    #expect(try await client.storedValues(in: topic) == [])
                }
            }
            #expect(error.code == .transactionAborted && producer.isUsable)
            try await eventually("a transaction within its timeout") {
                let record = ProducerRecord(topic: topic, value: "next")
                return (try? await producer.withTransaction { try await $0.send(record) }) != nil
            }
            #expect(try await client.storedValues(in: topic) == ["next"])
        }
    }

    @Test func aCancelledTransactionIsAborted() async throws {
        try await StreamsClient.withNewTopic { client, topic in
            var configuration = ProducerConfiguration()
            configuration.transactionTimeout = .seconds(600)
            let producer = try client.makeTransactionalProducer(id: uniqueName(), configuration)
            let task = Task {
                try await producer.withTransaction { transaction in
                    try await transaction.send(ProducerRecord(topic: topic, value: "cancelled"))
                    withUnsafeCurrentTask { $0?.cancel() }
                }
            }
            await #expect(throws: CancellationError.self) { try await task.value }
            #expect(try await client.storedValues(in: topic) == [])
        }
    }

    @Test func aTransactionIsAbortedWhenItsClientsTaskIsCancelled() async throws {
        @Sendable func cancelDuringTransaction(
            of client: StreamsClient,
            to topic: String
        ) async throws {
            var configuration = ProducerConfiguration()
            configuration.transactionTimeout = .seconds(600)
            let producer = try client.makeTransactionalProducer(id: uniqueName(), configuration)
            try await producer.withTransaction { transaction in
                try await transaction.send(ProducerRecord(topic: topic, value: "cancelled"))
                withUnsafeCurrentTask { $0?.cancel() }
                // The abort must come after the client has reacted to the cancellation.
                let check = Task<Void, any Error> {
                    try await eventually("the client to stop its producers") {
                        (try? client.makeProducer()) == nil
                    }
                    _ = try await client.admin.listTopics()
                }
                try await check.value
            }
        }
        try await StreamsClient.withNewTopic { reader, topic in
            let settings = ClientConfiguration.patient(SharedCluster.streamsConfiguration)
            let task = Task<Void, any Error> {
                try await StreamsClient.withClient(configuration: settings) { client in
                    try await cancelDuringTransaction(of: client, to: topic)
                }
            }
            await #expect(throws: CancellationError.self) { try await task.value }
            let stored = try await reader.storedValues(in: topic)
            #expect(stored == [])
        }
    }

    @Test func aTransactionCannotBeNestedOrUsedAfterItsEnd() async throws {
        try await StreamsClient.withNewTopic { client, topic in
            let producer = try client.makeTransactionalProducer(id: uniqueName())
            let ended = try await producer.withTransaction { transaction in
                let nested = try await streamsError { try await producer.withTransaction { _ in } }
                #expect(nested.code == .invalidArgument)
                return transaction
            }
            try await producer.withTransaction { _ in
                let late = try await streamsError {
                    try await ended.enqueue(ProducerRecord(topic: topic, value: "v"))
                }
                #expect(late.code == .closed)
            }
        }
    }
}
