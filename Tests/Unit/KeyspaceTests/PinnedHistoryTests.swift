import MartletKeyspace
import MartletModel
import Testing

/// A watch that compactions overtake while it is on no replica.
@Suite struct PinnedHistoryTests {
    private var bench = WatchBench()
    private let values = (0..<3_000).map { ByteSlice("value \($0)") }

    init() {
        bench.watch(WatchCreateRequest(key: "a", rangeEnd: "z", prevKv: true))
        let state = bench.hub.state(of: bench.stream)
        bench.hub = WatchHub()
        for key: ByteSlice in ["a", "b"] {
            for value in values { bench.put(key, value) }
            bench.evictAll()
            bench.pinAndCompact(until: .init(tick: 10, appliedBytes: 100))
        }
        _ = bench.hub.restore(state, on: bench.stream, in: bench.keyspace)
    }

    @Test mutating func itLoadsEveryValueFromThePinnedFiles() {
        let events = (0..<20).flatMap { _ in bench.finishLoads() }.flatMap(\.events)
        #expect(events.compactMap(\.kv?.value) == values + values)
        #expect(events.compactMap(\.prevKv).count == 2 * (values.count - 1))
    }

    @Test mutating func omittedValuesComeFromThePinnedFiles() throws {
        bench.hub.pace.omittedBytesMin = 1
        bench.hub.allowOmittedValues(on: bench.stream)
        var deliveries: [WatchDelivery] = []
        bench.hub.collect(from: bench.keyspace, into: &deliveries)
        let omitted = try #require(deliveries.first?.omitted).reading(from: bench.keyspace)
        #expect(try omitted.event(at: 1).prevKv?.value == values[0])
    }

    @Test(arguments: [(9, 99, false), (10, 0, true), (0, 100, true)])
    mutating func timeOrWritesEndIt(tick: Int, bytes: Int, isCancelled: Bool) {
        _ = bench.hub.pinned.popExpired(at: .init(tick: UInt64(tick), appliedBytes: bytes))
        let revisions = bench.collect().map(\.compactRevision)
        #expect(revisions == (isCancelled ? [6_001] : []))
    }

    @Test mutating func aNewWatchSeesTheCompaction() {
        let request = WatchCreateRequest(key: "a", startRevision: 2)
        let responses = bench.watch(request, on: bench.otherStream) + bench.collect()
        #expect(responses.last?.compactRevision == 6_001)
    }
}
