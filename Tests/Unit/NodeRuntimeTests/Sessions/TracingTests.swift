import MartletFormats
import MartletModel
import Synchronization
import Testing

@testable import MartletNodeRuntime

struct TracingTests {
    private static func span(_ number: UInt64) -> TraceSpan {
        TraceSpan(
            trace: TraceID(high: 1, low: 1),
            id: SpanID(number),
            parent: nil,
            name: "test",
            kind: .server,
            start: .zero,
            end: .zero
        )
    }

    @Test(arguments: [(0.0, 0), (0.25, 256), (0.5, 512), (1.0, 1_024)])
    func theRatioIsTheShareOfSampledIDs(_ ratio: Double, _ expected: Int) {
        let sampler = TraceSampler(ratio: ratio, followsParent: false)
        // The first byte is not among the random bits.
        let ids = (0..<1_024 as Range<UInt64>).map { $0 << 46 | 0xab << 56 }
        #expect(ids.count { sampler.samples(randomBits: $0) } == expected)
        #expect(sampler.samples(randomBits: .max) == (ratio > 0))
    }

    @Test(arguments: [false, true], [0.0, 1.0])
    func onlyAParentBasedSamplerFollowsTheCaller(_ isSampled: Bool, _ ratio: Double) {
        let parent = TraceParent(
            trace: TraceID(high: 1, low: 2),
            span: SpanID(3),
            isSampled: isSampled
        )
        #expect(TraceSampler(ratio: ratio, followsParent: true).samples(parent) == isSampled)
        #expect(TraceSampler(ratio: ratio, followsParent: false).samples(parent) == (ratio == 1))
    }

    @Test func aFullQueueDropsNewSpansAndABatchWakesTheExporterOnce() {
        let wakeups = Atomic(0)
        let queue = SpanQueue(capacity: 4, batchSize: 2) { wakeups.add(1, ordering: .relaxed) }
        for number in 1...6 as ClosedRange<UInt64> { queue.add(Self.span(number)) }
        #expect(queue.counts.queued == 4 && queue.counts.overflowed == 2)
        #expect(queue.takeAll().map(\.id.number) == [1, 2, 3, 4])
        let afterFirstBatch = wakeups.load(ordering: .relaxed)
        for number in 7...8 as ClosedRange<UInt64> { queue.add(Self.span(number)) }
        let afterSecondBatch = wakeups.load(ordering: .relaxed)
        #expect(afterFirstBatch == 1 && afterSecondBatch == 2)
    }

    @Test func callersAndNewTracesHaveARateLimitEach() {
        let tracing = NodeTracing(
            sampler: TraceSampler(ratio: 1, followsParent: true),
            queue: SpanQueue(capacity: 1, batchSize: 1) {},
            requestsPerSecond: 100
        )
        for second in 1...3 as ClosedRange<UInt64> {
            for hasParent in [false, true] {
                let now = Instant(second * 1_000_000_000)
                let admitted = (0..<1_000).count { _ in
                    tracing.admitsRequest(hasParent: hasParent, at: now)
                }
                #expect((100...101).contains(admitted))
            }
        }
    }

    @Test func theSlowRequestLogIsRateLimitedAndKeepsTheLatest() {
        let log = SlowRequestLog(thresholdNanoseconds: 1)
        #expect((0..<1_000).count { _ in log.admitsSlowRequest(at: Instant(1)) } == 11)
        for time in 1...150 as ClosedRange<Int64> {
            let request = SlowRequest(
                time: time,
                protocol: "etcd",
                method: "etcdserverpb.KV/Put",
                tenant: "default",
                user: nil,
                resource: "default",
                durationMilliseconds: 600,
                status: "OK",
                traceID: nil
            )
            log.record(request, host: "")
        }
        #expect(log.recent().map(\.time) == Array(51...150))
    }
}
