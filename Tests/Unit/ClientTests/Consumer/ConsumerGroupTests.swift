import Logging
import MartletClient
import MartletTesting
import ServiceLifecycle
import Testing

@Suite(.sharedCluster, .timeLimit(.minutes(5)))
struct ConsumerGroupTests {
    private typealias Log = ConsumerFixture.Log

    @Test(arguments: AssignmentStrategy.allCases)
    func partitionsMoveWithoutDuplicates(strategy: AssignmentStrategy) async throws {
        try await ConsumerFixture.run(partitions: 4) { fixture in
            let (early, late, events) = (Log<Int>(), Log<Int>(), Log<RebalanceEvent>())
            var second = fixture.member
            second.assignmentStrategies = [strategy]
            var first = second
            first.onRebalance = { event, _ in events.append(event) }
            try await fixture.produce(0..<40)
            try await fixture.whileConsuming(first, into: early) { one in
                try await eventually("the first records") { early.all.count == 40 }
                try await fixture.whileConsuming(second, into: late) { other in
                    try await eventually("a rebalance") {
                        one.assignment.count == 2 && other.assignment.count == 2
                    }
                    let moved =
                        strategy == .cooperativeSticky ? other.assignment : fixture.partitions
                    #expect(
                        events.all.prefix(2) == [.assigned(fixture.partitions), .revoked(moved)]
                    )
                    try await fixture.produce(40..<80)
                    try await eventually("more records") { early.all.count + late.all.count >= 80 }
                }
                try await fixture.produce(80..<120)
                try await eventually("all records") { Set(early.all + late.all).count == 120 }
            }
            #expect((early.all + late.all).sorted() == Array(0..<120))
            #expect(late.all.count == 20)
            #expect(events.all.last == .revoked(fixture.partitions))
            #expect(try await fixture.committed().values.sorted() == [30, 30, 30, 30])
        }
    }

    @Test func theHandlerDoesNotCommitTheRecordAtWhichALoopEnded() async throws {
        try await ConsumerFixture.run { fixture in
            try await fixture.produce(0..<5)
            let revocations = Log<RebalanceEvent>()
            var second = fixture.member
            second.commitPolicy = .manual
            var first = second
            first.onRebalance = { event, consumer in
                guard case .revoked = event else { return }
                try await consumer.commit()
                revocations.append(event)
            }
            try await fixture.client.withConsumer(first) { consumer in
                #expect(try await consumer.take(3) == [0, 1, 2])
                try await fixture.client.withConsumer(second) { _ in
                    try await eventually("a revocation") { !revocations.all.isEmpty }
                }
            }
            #expect(try await fixture.committed() == [fixture.partition(): 2])
        }
    }

    @Test func aStalledMemberLosesItsPartitionsAndRejoins() async throws {
        try await ConsumerFixture.run { fixture in
            try await fixture.produce(0..<5)
            let events = Log<RebalanceEvent>()
            var configuration = fixture.member
            configuration.maxProcessingInterval = .seconds(2)
            configuration.commitPolicy = .manual
            configuration.onRebalance = { event, _ in events.append(event) }
            try await fixture.client.withConsumer(configuration) { consumer in
                var records = consumer.records.makeAsyncIterator()
                #expect(try await records.next()?.number == 0)
                try await eventually("the partition to be lost") { consumer.assignment.isEmpty }
                let error = await #expect(throws: MartletError.self) { try await consumer.commit() }
                #expect(error?.code == .notAssigned)
                #expect(try await records.next()?.number == 0)
            }
            let all = fixture.partitions
            #expect(events.all.prefix(3) == [.assigned(all), .lost(all), .assigned(all)])
        }
    }

    @Test func aStaticMemberReturnsWithoutARebalanceAndFencesItsTwin() async throws {
        try await ConsumerFixture.run { fixture in
            try await fixture.produce(0..<2)
            var configuration = fixture.member
            configuration.instanceID = "a"
            func generation(of consumer: Consumer) async throws -> Int32? {
                try await consumer.batches().first { _ in true }?.groupMetadata?.generationID
            }
            let original = try await fixture.client.withConsumer(configuration) {
                try await generation(of: $0)
            }
            try await fixture.client.withConsumer(configuration) { consumer in
                #expect(try await generation(of: consumer) == original)
                _ = try await fixture.client.withConsumer(configuration) { try await $0.take(1) }
                let error = await #expect(throws: MartletError.self) { try await consumer.take(3) }
                #expect(error?.code == .fenced)
            }
        }
    }

    @Test func theHandlerSeeksAndNewPartitionsAreAssigned() async throws {
        try await ConsumerFixture.run { fixture in
            try await fixture.produce(0..<5)
            var configuration = fixture.member
            configuration.offsetReset = .fail
            configuration.metadataRefreshInterval = .milliseconds(100)
            configuration.onRebalance = { event, consumer in
                guard case .assigned(let partitions) = event else { return }
                for partition in partitions {
                    try consumer.seek(
                        partition,
                        to: partition.partition == 0 ? .offset(4) : .earliest
                    )
                }
            }
            let log = Log<Int>()
            try await fixture.whileConsuming(configuration, into: log) { consumer in
                try await eventually("the last record") { log.all == [4] }
                try await fixture.client.admin.increasePartitions(of: fixture.topic, to: 2)
                try await eventually("the new partition") { consumer.assignment.count == 2 }
            }
        }
    }

    @Test func aGracefulShutdownEndsTheLoopAndCommits() async throws {
        struct Reader: Service {
            let fixture: ConsumerFixture
            let log: Log<Int>

            func run() async throws {
                try await fixture.client.withConsumer(fixture.member) { consumer in
                    for try await record in consumer.records { log.append(try record.number) }
                }
            }
        }
        try await ConsumerFixture.run { fixture in
            try await fixture.produce(0..<5)
            let log = Log<Int>()
            let services = ServiceGroup(
                services: [Reader(fixture: fixture, log: log)],
                logger: Logger(label: "test")
            )
            async let running: Void = services.run()
            try await eventually("the records") { log.all.count == 5 }
            await services.triggerGracefulShutdown()
            try await running
            #expect(try await fixture.committed() == [fixture.partition(): 5])
        }
    }

    @Test(.ownCluster)
    func aMemberFollowsItsLeaderAndCoordinator() async throws {
        try await TestCluster.withCluster(nodeCount: 3) { cluster in
            try await ConsumerFixture.run(
                partitions: 3,
                configuration: cluster.streamsConfiguration
            ) {
                fixture in
                let log = Log<Int>()
                try await fixture.whileConsuming(fixture.member, into: log) { consumer in
                    // One of the nodes is the coordinator, and each leads a partition at some point.
                    for (round, node) in cluster.nodes.enumerated() {
                        try await cluster.kill(node)
                        try await fixture.produce(round * 30..<round * 30 + 30)
                        try await eventually("records") { log.all.count >= round * 30 + 30 }
                        try await consumer.commit()
                        if round < 2 { try await cluster.restart(node) }
                    }
                }
                #expect(log.all.sorted() == Array(0..<90))
                #expect(try await fixture.committed().values.sorted() == [30, 30, 30])
            }
        }
    }
}
