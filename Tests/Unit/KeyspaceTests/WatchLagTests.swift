import MartletKeyspace
import MartletModel
import Testing

@Suite struct WatchLagTests {
    @Test func aSlowStreamCatchesUpWithoutLossOrRepetition() {
        var bench = WatchBench()
        bench.watch(WatchCreateRequest(key: "a"))
        bench.watch(WatchCreateRequest(key: "a"), on: bench.otherStream)
        bench.put("a")
        #expect(bench.collectAll().count == 2)
        bench.hub.setWritable(bench.stream, false)
        for _ in 0..<3 { bench.put("a") }
        let others = bench.collectAll()
        #expect(others.map(\.events.count) == [3])
        #expect(bench.hub.laggingCount == 1)
        #expect(!bench.hub.hasBacklog)
        bench.hub.setWritable(bench.stream, true)
        #expect(bench.hub.hasBacklog)
        #expect(bench.collectAll().flatMap(\.changes) == ["put a@3", "put a@4", "put a@5"])
        #expect(bench.hub.laggingCount == 0)
    }

    @Test func aSlowStreamWithoutEventsDoesNotLag() {
        var bench = WatchBench()
        bench.watch(WatchCreateRequest(key: "a"))
        bench.hub.setWritable(bench.stream, false)
        bench.put("b")
        #expect(bench.collectAll().isEmpty)
        #expect(bench.hub.laggingCount == 0)
    }

    @Test func compactionEndsAWatchThatNeedsWhatIsForgotten() {
        var bench = WatchBench()
        bench.watch(WatchCreateRequest(key: "a"))
        bench.hub.setWritable(bench.stream, false)
        for _ in 0..<5 { bench.put("a") }
        #expect(bench.collectAll().isEmpty)
        bench.compact(4)
        bench.hub.setWritable(bench.stream, true)
        let ended = WatchResponse(
            header: ResponseHeader(),
            canceled: true,
            compactRevision: 4
        )
        #expect(bench.collectAll() == [ended])
        #expect(bench.hub.watchCount == 0)
        #expect(bench.hub.cancel(0, on: bench.stream, in: bench.keyspace) == nil)
    }

    @Test func aStartThatIsCompactedIsAnsweredAndEnded() {
        var bench = WatchBench()
        for _ in 0..<5 { bench.put("a") }
        bench.compact(4)
        let responses = bench.watch(WatchCreateRequest(key: "a", startRevision: 3))
        #expect(responses.map(\.created) == [true, false])
        #expect(responses.last?.canceled == true)
        #expect(responses.last?.compactRevision == 4)
        #expect(responses.last?.header?.revision == 0)
        #expect(responses.last?.cancelReason == "")
        #expect(bench.hub.watchCount == 0)
    }

    @Test func aStartAtTheCompactRevisionIsServed() {
        var bench = WatchBench()
        for _ in 0..<3 { bench.put("a") }
        bench.delete("a")
        bench.put("a")
        bench.compact(5)
        bench.watch(WatchCreateRequest(key: "a", startRevision: 5))
        #expect(bench.collectAll().flatMap(\.changes) == ["delete a@5", "put a@6"])
    }

    @Test func whatIsWrittenAndCompactedBetweenTwoCollectsEndsTheWatch() {
        var bench = WatchBench()
        bench.watch(WatchCreateRequest(key: "a"))
        for _ in 0..<5 { bench.put("a") }
        bench.compact(6)
        #expect(bench.collectAll().map(\.compactRevision) == [6])
    }

    @Test func aRestoredSnapshotLeavesNoGap() {
        var bench = WatchBench()
        bench.watch(WatchCreateRequest(key: "a"))
        bench.watch(WatchCreateRequest(key: "a", startRevision: 4))
        bench.watch(WatchCreateRequest(key: "a", startRevision: 9))
        bench.put("a")
        #expect(bench.collectAll().count == 1)
        for _ in 0..<3 { bench.put("a") }
        bench.hub.reset(to: bench.keyspace)
        let responses = bench.collectAll()
        let first = responses.filter { $0.watchID == 0 }.flatMap(\.changes)
        let second = responses.filter { $0.watchID == 1 }.flatMap(\.changes)
        #expect(first == ["put a@3", "put a@4", "put a@5"])
        #expect(second == ["put a@4", "put a@5"])
        #expect(responses.allSatisfy { $0.watchID != 2 })
    }

    @Test func aWatchFarBehindDelaysNobodyLong() {
        var bench = WatchBench()
        for _ in 0..<20_000 { bench.put("a") }
        let busy = WatchCreateRequest(key: "a", rangeEnd: "c", startRevision: 2)
        bench.watch(busy)
        bench.put("b")
        bench.watch(WatchCreateRequest(key: "b", startRevision: 20_002), on: bench.otherStream)
        let first = bench.collect()
        #expect(first.map(\.events.count) == [1, 1_000] && first.first?.changes == ["put b@20002"])
        #expect(bench.hub.hasBacklog)
        #expect(bench.collectAll().flatMap(\.events).count == 19_001)
    }

    /// Each collect does bounded work, and a scan for each of these watches would take 100 of them.
    @Test(arguments: [(0, 2), (150, 25)])
    func resumedWatchesDoNotEachScanTheHistory(quietKeys: Int, collectsMax: Int) {
        var bench = WatchBench()
        bench.hub.pace.eventsPerPassMax = 100
        let prefixes = (0..<200).map { "jobs/\($0 % 20)/" }
        for prefix in prefixes.prefix(20) where quietKeys > 0 {
            for first in [0, quietKeys / 2] {
                bench.putTogether(
                    (first..<first + quietKeys / 2).map { ByteSlice(prefix + "\($0)") }
                )
            }
        }
        let start = bench.keyspace.revision.next.number
        var expected: [String: [String]] = [:]
        for number in 0..<10_000 {
            let prefix = number % 101 == 0 ? prefixes[number % 20] : "busy/"
            bench.put(ByteSlice(prefix + "0"))
            expected[prefix, default: []].append("put \(prefix)0@\(bench.keyspace.revision.number)")
        }
        for prefix in prefixes {
            let (key, end) = (ByteSlice(prefix), ByteSlice(prefix + "~"))
            bench.watch(WatchCreateRequest(key: key, rangeEnd: end, startRevision: start))
        }
        let responses = (0..<collectsMax).flatMap { _ in bench.collect() }
        #expect(bench.hub.laggingCount == 0)
        for (id, prefix) in prefixes.enumerated() {
            #expect(responses.filter { $0.watchID == id }.flatMap(\.changes) == expected[prefix])
        }
    }

    /// The history has many changes in few revisions, and each watch is behind the one before it.
    @Test(arguments: [false, true])
    func watchesFromDifferentRevisionsDoNotEachScanTheHistory(areDeletions: Bool) {
        var bench = WatchBench()
        let keys = (0..<100).map { ByteSlice("jobs/\($0)") }
        for number in 0..<300 { bench.putTogether((0..<100).map { ByteSlice("\(number)/\($0)") }) }
        for number in 0..<300 where areDeletions {
            bench.delete(ByteSlice("\(number)/"), to: ByteSlice("\(number)0"))
        }
        bench.putTogether(keys)
        let last = bench.keyspace.revision.number
        for (number, key) in keys.enumerated() {
            let start = last - 100 - 2 * Int64(number)
            bench.watch(WatchCreateRequest(key: key, startRevision: start))
        }
        let changes = bench.collect().flatMap(\.changes)
        #expect(bench.hub.laggingCount == 0 && changes == keys.map { "put \($0)@\(last)" })
    }

    @Test func aKeyWithMoreChangesThanOneSearchFindsGetsThemAll() {
        var bench = WatchBench()
        bench.hub.pace.eventsPerPassMax = 8
        var expected: [String] = []
        for number in 0..<3_000 {
            let isOwn = number % 30 == 0
            let isDeletion = isOwn && number % 90 == 60
            if isDeletion { bench.delete("a") } else { bench.put(isOwn ? "a" : "b") }
            if isOwn { expected.append("\(isDeletion ? "delete" : "put") a@\(number + 2)") }
        }
        bench.compact(62)
        bench.watch(WatchCreateRequest(key: "a", startRevision: 62))
        #expect(bench.collectAll().flatMap(\.changes) == Array(expected.dropFirst(2)))
    }

    @Test func aStreamGetsItsShareOfACollectOnly() {
        var bench = WatchBench()
        let large = ByteSlice([UInt8](repeating: 1, count: 1 << 20))
        for _ in 0..<8 { bench.put("a", large) }
        for _ in 0..<4 { bench.watch(WatchCreateRequest(key: "a", startRevision: 2)) }
        let first = bench.collect()
        #expect(first.count == 1)
        #expect((first + bench.collectAll()).flatMap(\.events).count == 32)
    }
}
