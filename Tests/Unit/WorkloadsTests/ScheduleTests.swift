import Glibc
import MartletClientCore
import MartletModel
import Synchronization
import Testing

@testable import MartletWorkloads

struct ScheduleTests {
    private static let draws = 50_000

    private func frequencies(_ distribution: Distribution, count: Int) -> [Double] {
        var random = SeededRandom(seed: 1)
        var sampler = DistributionSampler(distribution, count: count)
        var seen = [Double](repeating: 0, count: count)
        for _ in 0..<Self.draws { seen[sampler.next(using: &random)] += 1 / Double(Self.draws) }
        return seen
    }

    @Test(arguments: [0.01, 0.5, 0.99, 1, 2, 3])
    func zipfianFrequenciesFollowThePowerLaw(exponent: Double) {
        let distribution = Distribution.zipfian(exponent: exponent)
        let hottest = distribution.hottestShare(among: 20)
        for (index, seen) in frequencies(distribution, count: 20).enumerated() {
            #expect(abs(seen - hottest / pow(Double(index + 1), exponent)) < 0.008)
        }
    }

    @Test func aHotspotGetsItsShare() {
        let seen = frequencies(.hotspot(items: 0.1, operations: 0.9), count: 100)
        #expect(abs(seen.prefix(10).reduce(0, +) - 0.9) < 0.01)
        #expect(seen.allSatisfy { $0 > 0 })
    }

    @Test(
        arguments: [
            Distribution.uniform, .sequential, .zipfian(exponent: 3),
            .hotspot(items: 1, operations: 0.5),
        ]
    )
    func theSmallestAndLargestCountsWork(distribution: Distribution) {
        var random = SeededRandom(seed: 2)
        for count in [1, WorkloadLimits.keyCount.upperBound] {
            var sampler = DistributionSampler(distribution, count: count)
            #expect(
                (0..<1_000).allSatisfy { _ in (0..<count).contains(sampler.next(using: &random)) }
            )
        }
    }

    @Test func burstsEndEachPeriod() throws {
        let bursts = Workload.Bursts(rate: 5_000, period: 4, length: 1)
        var schedule = try #require(
            ArrivalSchedule(Workload(rate: 1_000, bursts: bursts), share: .init())
        )
        var perSecond = [Double](repeating: 0, count: 8)
        var last = 0.0
        while case let time = schedule.next(), time < 8 {
            #expect(time >= last)
            last = time
            perSecond[Int(time)] += 1
        }
        for (second, count) in perSecond.enumerated() {
            #expect(abs(count / (second % 4 == 3 ? 5_000 : 1_000) - 1) < 0.1)
        }
    }

    @Test func theMixFollowsTheWeights() {
        let topics = [Workload.Topic(name: "a", weight: 3), Workload.Topic(name: "b")]
        var mix = RequestMix(
            Workload(weights: [.put: 1, .get: 0, .txn: 1, .produce: 2], topics: topics),
            share: .init()
        )
        let requests = (0..<20_000).map { _ in mix.next(intended: 0) }
        #expect(!requests.contains { $0.operation == .get })
        #expect(abs(requests.count { $0.operation == .put } - 5_000) < 250)
        #expect(abs(requests.count { $0.operation == .produce && $0.topic == 1 } - 2_500) < 200)
    }

    /// A closed loop would record one slow operation here, and fast ones behind it.
    @Test func aStalledServerDelaysEveryOperationThatWasDue() async throws {
        let workload = Workload(seconds: 0.1, rate: 500, concurrency: 1, weights: [.put: 1])
        let recorder = Recorder()
        let stallsUntil = Uptime.now + 300_000_000
        let intendedTimes = Times()
        let driver = RequestDriver(workload, recorder, timeoutSeconds: 3_600) { request in
            intendedTimes.all.withLock { $0.append(request.intended) }
            while Uptime.now < stallsUntil { _ = await Failover.pause() }
        }
        #expect(await driver.run() == 0)
        let puts = try #require(recorder.state.withLock { $0.operations[.put] })
        let last = try #require(intendedTimes.all.withLock { $0.max() })
        #expect((30...70).contains(puts.completed))
        #expect(puts.latency.quantile(0.01) >= stallsUntil - min(stallsUntil, last))
    }

    @Test func transientFailuresAreRetriedAndOthersCounted() async throws {
        let recorder = Recorder()
        let attempts = Times()
        let workload = Workload(seconds: 0.02, rate: 500, concurrency: 1, weights: [.put: 1])
        let driver = RequestDriver(workload, recorder, timeoutSeconds: 3_600) { request in
            let attempt = attempts.all.withLock {
                $0.append(request.intended)
                return $0.count
            }
            if attempt == 1 { throw ClientError.connectionLost }
            if attempt == 3 { throw ClientError.refused(code: 7, "denied") }
        }
        #expect(await driver.run() == 0)
        let puts = try #require(recorder.state.withLock { $0.operations[.put] })
        #expect(puts.retries == 1)
        #expect(puts.failures == ["denied": 1])
        #expect(puts.denial == "denied")
        #expect(puts.completed == attempts.all.withLock { $0.count } - 2)
    }

    @Test func aCountedLoadGivesUpOnALostCluster() async {
        let recorder = Recorder()
        let workload = Workload(count: 1_000, concurrency: 1, weights: [.put: 1])
        let driver = RequestDriver(workload, recorder, timeoutSeconds: 1) { _ in
            throw ClientError.connectionLost
        }
        #expect(await driver.run() == 999)
        #expect(recorder.state.withLock { $0.operations[.put]?.errors } == 1)
    }
}

private final class Times: Sendable {
    let all = Mutex<[UInt64]>([])
}
