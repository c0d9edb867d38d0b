import MartletCheckers
import MartletKafkaWire
import NIOCore
import Synchronization
import Testing

@testable import MartletClient

struct ProducerStateTests {
    /// One record per batch, without lingering.
    private var unbatched: ProducerConfiguration {
        var configuration = ProducerConfiguration(linger: .zero)
        configuration.batchBytes = 1
        return configuration
    }

    @Test(arguments: 0..<60 as Range<UInt64>)
    func resultsMatchTheLogUnderFaults(seed: UInt64) async throws {
        var random = SeededGenerator(seed: seed)
        var configuration = ProducerConfiguration(linger: .milliseconds(seed % 3))
        configuration.batchBytes = 120
        configuration.deliveryTimeout = seed % 2 == 0 ? .milliseconds(700) : .seconds(600)
        var simulation = try ProducerSimulation(configuration, partitions: 3)
        for _ in 0..<600 {
            switch Int.random(in: 0..<100, using: &random) {
            case 0..<40: try simulation.append(to: .random(in: 0..<3, using: &random))
            case 40..<65: simulation.poll(after: .milliseconds(.random(in: 0..<40, using: &random)))
            case 65..<88: try simulation.respond()
            case 88..<91: try simulation.respond(losingResponse: true)
            case 91..<94: simulation.loseRequest()
            case 94..<96:
                simulation.leaders[.random(in: 0..<3, using: &random)] = .random(
                    in: 1...2,
                    using: &random
                )
            default:
                let codes: [KafkaErrorCode] = [
                    .invalidRecord, .messageTooLarge, .notEnoughReplicas,
                ]
                let code = codes.randomElement(using: &random)
                try simulation.respond { _ in code }
            }
        }
        try simulation.drain()
        let stored = Set(simulation.logs.flatMap(\.values))
        #expect(stored.count > 20)
        for log in simulation.logs { #expect(log.values == Set(log.values).sorted()) }
        for (value, delivery) in simulation.deliveries.enumerated() {
            do {
                let place = try await delivery.result()
                #expect(simulation.logs[Int(place.partition)].values[Int(place.offset)] == value)
            } catch {
                #expect(
                    (error as? MartletError)?.isOutcomeUnknown == true || !stored.contains(value)
                )
            }
        }
    }

    @Test func theFirstBatchGoesAloneAndThenFiveAreInFlight() throws {
        var simulation = try ProducerSimulation(unbatched)
        for _ in 0..<10 { try simulation.append() }
        simulation.poll()
        #expect(simulation.inFlight.count == 1)
        try simulation.respond()
        #expect(simulation.inFlight.map { $0.parts[0].sequence } == [1, 2, 3, 4, 5])
    }

    @Test func aBatchLingersUnlessItIsFlushed() throws {
        var simulation = try ProducerSimulation(ProducerConfiguration(linger: .milliseconds(10)))
        try simulation.append()
        simulation.poll(after: .milliseconds(9))
        try simulation.append()
        #expect(simulation.inFlight.isEmpty)
        simulation.poll(after: .milliseconds(1))
        #expect(simulation.inFlight.map { $0.parts[0].records.count } == [2])
        try simulation.respond()
        try simulation.append()
        simulation.state.accumulator.stopLingering(at: simulation.now)
        simulation.poll()
        #expect(simulation.inFlight.count == 1)
    }

    @Test func aStalledBrokerFillsTheBufferUntilTheDeliveryTimeout() async throws {
        var configuration = unbatched
        configuration.bufferBytes = 5_000
        var simulation = try ProducerSimulation(configuration)
        while try simulation.append() {
            try #require(simulation.state.accumulator.byteCount < 5_500)
        }
        simulation.poll()
        simulation.poll(after: .seconds(120))
        #expect(simulation.state.accumulator.byteCount == 0)
        let deliveries = simulation.deliveries
        let sent = try await streamsError { _ = try await deliveries[0].result() }
        let unsent = try await streamsError { _ = try await deliveries[1].result() }
        #expect(sent.code == .timedOut && sent.isOutcomeUnknown)
        #expect(unsent.code == .timedOut && unsent.isSafeToRetry)
        #expect(try simulation.append())
    }

    @Test func aGapRenumbersTheLaterBatchesUnderANewEpoch() throws {
        var simulation = try ProducerSimulation(unbatched)
        for _ in 0..<4 { try simulation.append() }
        simulation.poll()
        try simulation.respond()
        try simulation.respond { _ in .invalidRecord }
        for _ in 0..<3 { try simulation.respond() }
        let part = try #require(simulation.inFlight.first?.parts.first)
        #expect(part.identity.epoch == 1 && part.sequence == 0)
        try simulation.drain()
        #expect(simulation.logs[0].values == [0, 2, 3])
    }

    @Test func theLastEpochIsFollowedByANewProducerID() throws {
        var simulation = try ProducerSimulation(unbatched)
        simulation.state.identity = ProducerIdentity(id: 77, epoch: .max)
        for _ in 0..<3 { try simulation.append() }
        simulation.poll()
        try simulation.respond()
        try simulation.respond { _ in .invalidRecord }
        try simulation.drain()
        #expect(simulation.logs[0].values == [0, 2])
        #expect(simulation.state.identity == ProducerIdentity(id: 1, epoch: 0))
    }

    @Test func aRetryWaitsForTheBudget() throws {
        let hasBudget = Atomic(false)
        var simulation = try ProducerSimulation(unbatched) { hasBudget.load(ordering: .relaxed) }
        try simulation.append()
        simulation.poll()
        try simulation.respond(losingResponse: true)
        for _ in 0..<20 { simulation.poll(after: .milliseconds(100)) }
        #expect(simulation.inFlight.isEmpty)
        hasBudget.store(true, ordering: .relaxed)
        try simulation.drain()
        #expect(simulation.logs[0].values == [0])
    }

    @Test func aFrozenLeaderIsLeftOnceAnotherIsElected() throws {
        var simulation = try ProducerSimulation(unbatched)
        try simulation.append()
        simulation.poll()
        simulation.poll(after: .seconds(2))
        #expect(simulation.disconnected.isEmpty)
        simulation.leaders = [2]
        simulation.poll(after: .seconds(2))
        #expect(simulation.disconnected == [1])
    }

    @Test func recordsWithoutKeysFillOnePartitionAfterTheOther() throws {
        var configuration = ProducerConfiguration(linger: .seconds(1))
        configuration.batchBytes = 200
        var simulation = try ProducerSimulation(configuration, partitions: 3)
        for _ in 0..<300 { try simulation.append() }
        try simulation.drain()
        #expect(simulation.logs.allSatisfy { (80...120).contains($0.values.count) })
    }
}
