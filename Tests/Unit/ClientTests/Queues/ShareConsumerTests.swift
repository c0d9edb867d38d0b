import MartletClient
import Testing

@Suite(.sharedCluster) struct ShareConsumerTests {
    private struct Failure: Error {}

    /// Runs `body` with a share group that starts at the first of `count` records.
    private func withQueue(
        partitions: Int32 = 1,
        count: Int,
        settings: [String: String?] = [:],
        _ body: (ConsumerFixture, ShareConsumerConfiguration) async throws -> Void
    ) async throws {
        try await ConsumerFixture.run(partitions: partitions) { fixture in
            try await fixture.produce(0..<count)
            let admin = fixture.client.admin
            if !settings.isEmpty {
                try await admin.alterShareGroupConfigs(fixture.group, to: settings)
            }
            let starts = Dictionary(uniqueKeysWithValues: fixture.partitions.map { ($0, Int64(0)) })
            try await admin.alterOffsets(ofShareGroup: fixture.group, to: starts)
            try await body(fixture, .init(group: fixture.group, topics: [fixture.topic]))
        }
    }

    private func lag(of fixture: ConsumerFixture) async throws -> Int64 {
        try await fixture.client.admin.describeShareGroup(fixture.group).partitions.values
            .reduce(0) { $0 + ($1.lag ?? 1) }
    }

    @Test func onlyAReleasedRecordIsDeliveredAgain() async throws {
        try await withQueue(count: 3) { fixture, configuration in
            var seen: [[Int]] = []
            try await fixture.client.withShareConsumer(configuration) { consumer in
                for try await delivery in consumer.deliveries {
                    seen.append([try delivery.record.number, delivery.deliveryCount])
                    if seen.last == [1, 1] { delivery.release() }
                    if seen.last == [2, 1] { delivery.reject() }
                    delivery.accept()
                    if seen.count == 4 { break }
                }
                try await consumer.commit()
                #expect(try await lag(of: fixture) == 0)
            }
            #expect(Set(seen) == [[0, 1], [1, 1], [2, 1], [1, 2]])
        }
    }

    @Test func twoMembersFinishEveryRecordDespiteFailingHandlers() async throws {
        try await withQueue(partitions: 3, count: 300) { fixture, configuration in
            let done = ConsumerFixture.Log<Int>()
            let work: @Sendable (ShareDelivery) throws -> Void = { delivery in
                let number = try delivery.record.number
                if number.isMultiple(of: 10), delivery.deliveryCount == 1 { throw Failure() }
                done.append(number)
            }
            try await withThrowingTaskGroup(of: Void.self) { members in
                for _ in 0..<2 {
                    members.addTask {
                        try await fixture.client.withShareConsumer(configuration) {
                            try await $0.process(concurrency: 4, work)
                        }
                    }
                }
                try await eventually("all records") { try await lag(of: fixture) == 0 }
                members.cancelAll()
            }
            #expect(done.all.sorted() == Array(0..<300))
        }
    }

    @Test func aCancelledHandlerThatReturnsDoesNotAcceptItsRecord() async throws {
        try await withQueue(count: 1) { fixture, configuration in
            try await cancelling { body in
                try await fixture.client.withShareConsumer(configuration) { consumer in
                    _ = try? await consumer.process { _ in try await body() }
                }
            } cleanup: {
            }
            #expect(try await lag(of: fixture) == 1)
        }
    }

    @Test func anExpiredLockFailsTheCommit() async throws {
        let settings: [String: String?] = [
            "share.record.lock.duration.ms": "1000", "share.delivery.count.limit": "1000",
        ]
        try await withQueue(count: 1, settings: settings) {
            fixture,
            configuration in
            var configuration = configuration
            configuration.maxLockRenewal = .zero
            try await fixture.client.withShareConsumer(configuration) { consumer in
                var deliveries = consumer.deliveries.makeAsyncIterator()
                let first = try #require(try await deliveries.next())
                let second = try #require(try await deliveries.next())
                #expect(second.deliveryCount > first.deliveryCount && !first.isLocked)
                first.accept()
                // Another task's commit must not hide the failure from this one.
                _ = await Task { try await consumer.commit() }.result
                let error = await #expect(throws: MartletError.self) { try await consumer.commit() }
                #expect(error?.code == .acknowledgementFailed)
            }
        }
    }

    @Test func closingSendsTheLastAcknowledgementsAndEmptiesTheGroup() async throws {
        try await withQueue(count: 5) { fixture, configuration in
            let (admin, group) = (fixture.client.admin, fixture.group)
            try await fixture.client.withShareConsumer(configuration) { consumer in
                var deliveries = consumer.deliveries.makeAsyncIterator()
                let delivery = try #require(try await deliveries.next())
                delivery.renew()
                try await consumer.commit()
                #expect(try await admin.describeShareGroup(group).members.count == 1)
                await #expect(throws: MartletError.self) { try await admin.deleteShareGroup(group) }
                delivery.accept()
            }
            let described = try await admin.describeShareGroup(group)
            #expect(described.members.isEmpty)
            #expect(described.partitions.values.map { [$0.startOffset, $0.lag] } == [[1, 4]])
            #expect(try await admin.listShareGroups().contains(group))
            #expect(try await !admin.listGroups().contains(group))
            try await admin.deleteShareGroup(group)
            let error = await #expect(throws: MartletError.self) {
                try await admin.describeShareGroup(group)
            }
            #expect(error?.code == .notFound)
        }
    }
}
