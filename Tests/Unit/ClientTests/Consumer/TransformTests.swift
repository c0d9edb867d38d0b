import MartletClient
import Testing

@Suite(.sharedCluster, .timeLimit(.minutes(5)))
struct TransformTests {
    private typealias Log = ConsumerFixture.Log

    /// Copies the fixture's topic to `output`, and calls `hook` before each commit.
    private static func copy(
        _ fixture: ConsumerFixture,
        to output: String,
        as id: String,
        _ configuration: ConsumerConfiguration,
        hook: (ConsumerBatch) async throws -> Void = { _ in }
    ) async throws {
        try await fixture.client.transform(configuration, transactionalID: id, maxRecords: 4) {
            batch,
            transaction in
            for record in batch {
                try await transaction.enqueue(ProducerRecord(topic: output, value: record.value))
            }
            try await transaction.flush()
            try await hook(batch)
        }
    }

    /// The committed values of `output`, once no transaction that wrote to it is open.
    private func values(of output: String, _ fixture: ConsumerFixture) async throws -> [Int] {
        try await fixture.produce([ProducerRecord(topic: output, value: "-1")])
        return try await fixture.client.withConsumer(fixture.tuned(.init(topics: [output]))) {
            consumer in
            var numbers: [Int] = []
            for try await record in consumer.records {
                guard try record.number >= 0 else { break }
                numbers.append(try record.number)
            }
            return numbers
        }
    }

    private func makeOutput(_ fixture: ConsumerFixture) async throws -> String {
        let output = uniqueName("output")
        try await fixture.client.admin.createTopic(output, partitions: 1)
        return output
    }

    @Test func anAbortedBatchIsRepeatedAndAFailedOneIsNotCommitted() async throws {
        struct Failure: Error {}
        try await ConsumerFixture.run { fixture in
            let output = try await makeOutput(fixture)
            try await fixture.produce(0..<12)
            var starts: [Int64] = []
            await #expect(throws: Failure.self) {
                try await Self.copy(fixture, to: output, as: output, fixture.standalone) { batch in
                    starts.append(batch[0].offset)
                    if batch.contains(where: { $0.offset == 11 }), starts.count > 2 {
                        throw Failure()
                    }
                    if starts.count == 2 { throw MartletError(.unavailable, "", isRetryable: true) }
                }
            }
            #expect(starts[1] == starts[2])
            let end = try #require(starts.last)
            #expect(try await values(of: output, fixture) == Array(0..<Int(end)))
            #expect(try await fixture.committed() == [fixture.partition(): end])
        }
    }

    @Test func aSuccessorFencesAnOpenTransaction() async throws {
        try await ConsumerFixture.run { fixture in
            let output = try await makeOutput(fixture)
            try await fixture.produce(0..<10)
            var successor = fixture.standalone
            successor.endOffsets = [fixture.partition(): 10]
            let error = await #expect(throws: MartletError.self) {
                try await Self.copy(fixture, to: output, as: output, fixture.standalone) { batch in
                    guard batch[0].offset > 0 else { return }
                    try await Self.copy(fixture, to: output, as: output, successor)
                }
            }
            #expect(error?.code == .fenced)
            #expect(try await values(of: output, fixture) == Array(0..<10))
        }
    }

    /// The members have different transactional IDs, so only the generation fences the stalled one.
    @Test func aMemberThatLostItsPartitionCannotCommit() async throws {
        try await ConsumerFixture.run { fixture in
            let output = try await makeOutput(fixture)
            try await fixture.produce(0..<10)
            var healthy = fixture.member
            healthy.endOffsets = [fixture.partition(): 10]
            var stalling = healthy
            stalling.maxProcessingInterval = .seconds(2)
            var hasStalled = false
            try await Self.copy(fixture, to: output, as: "\(output)-1", stalling) { _ in
                guard !hasStalled else { return }
                hasStalled = true
                try await Self.copy(fixture, to: output, as: "\(output)-2", healthy)
            }
            #expect(try await values(of: output, fixture) == Array(0..<10))
        }
    }
}
