import MartletKeyspace
import MartletModel
import Testing

/// Watches of a keyspace whose values are evicted.
@Suite struct WatchLoadTests {
    /// A live watch whose event at revision 3 needs the evicted value of revision 2.
    private func waiting() -> WatchBench {
        var bench = WatchBench()
        bench.put("a", "old")
        bench.evictAll()
        bench.watch(WatchCreateRequest(key: "a", prevKv: true))
        bench.put("a", "new")
        #expect(bench.collect().isEmpty)
        #expect(!bench.hub.hasBacklog)
        return bench
    }

    @Test func slowAndFailedLoadsKeepEveryPromise() {
        var (delivered, loaded) = (0, 0)
        for seed: UInt64 in 1...60 {
            var model = WatchModel(seed: seed, evicts: true)
            model.run(steps: 400)
            #expect(model.violations.isEmpty, "seed \(seed): \(model.violations.prefix(3))")
            delivered += model.deliveredEvents
            loaded += model.finishedLoads
        }
        #expect(delivered > 10_000)
        #expect(loaded > 1_000)
    }

    @Test func valuesOfOtherKeysAreNotRead() {
        var bench = WatchBench()
        bench.put("other")
        bench.evictAll()
        bench.put("a")
        bench.watch(WatchCreateRequest(key: "a", startRevision: 1))
        #expect(bench.collect().flatMap(\.changes) == ["put a@3"])
        #expect(!bench.hub.awaitsValues)
    }

    @Test func aCompactionWaitsOnlyForEventsThatItDiscards() {
        var bench = waiting()
        #expect(bench.prepareCompaction(2) == true)
        #expect(bench.prepareCompaction(3) == false)
        bench.evictAll()
        #expect(bench.finishLoads().flatMap(\.events).map(\.prevKv?.value) == ["old"])
        #expect(bench.prepareCompaction(3) == true)
    }

    @Test func progressIsNeverOlderThanItsRequest() {
        var bench = waiting()
        #expect(bench.hub.requestProgress(on: bench.stream, in: bench.keyspace) == nil)
        #expect(bench.collect().isEmpty)
        bench.put("a")
        bench.evictAll()
        #expect(bench.hub.requestProgress(on: bench.stream, in: bench.keyspace) == nil)
        for revision: Int64 in [3, 4] {
            let responses = bench.finishLoads()
            #expect(responses.map(\.watchID) == [0, -1])
            #expect(responses.last?.header?.revision == revision)
        }
    }

    @Test func aLaggingWatchCatchesUpUnderSteadyWrites() {
        var bench = WatchBench()
        bench.put("a")
        bench.watch(WatchCreateRequest(key: "a", startRevision: 1, prevKv: true))
        for _ in 0..<2 {
            bench.put("a")
            bench.evictAll()
            #expect(bench.collect().isEmpty)
        }
        #expect(bench.finishLoads().flatMap(\.changes) == ["put a@2", "put a@3"])
        #expect(bench.hub.laggingCount == 0)
    }

    @Test func aLostValueCancelsOnlyTheWatchThatNeedsIt() {
        var bench = waiting()
        bench.watch(WatchCreateRequest(key: "a", startRevision: 3))
        bench.unreadable = [Revision(2)]
        #expect(bench.finishLoads().map(\.watchID) == [1])
        var responses: [WatchResponse] = []
        for _ in 0..<100 {
            bench.hub.retryFailedLoads()
            responses += bench.finishLoads()
        }
        #expect(responses.map(\.canceled) == [true])
        #expect(responses.first?.cancelReason.hasPrefix("martlet: this member cannot read") == true)
        #expect(bench.hub.watchCount == 1 && !bench.hub.awaitsValues)
    }

    @Test(arguments: [false, true])
    func aRetryDeliversThePreviousValueOrCancels(isCompacted: Bool) {
        var bench = waiting()
        bench.unreadable = [Revision(2)]
        for _ in 0..<2 { #expect(bench.finishLoads().isEmpty) }
        bench.unreadable = []
        if isCompacted { bench.compact(3) }
        bench.hub.retryFailedLoads()
        let responses = bench.collect() + bench.finishLoads()
        #expect(responses.map(\.canceled) == [isCompacted])
        #expect(responses.flatMap(\.events).map(\.prevKv?.value) == (isCompacted ? [] : ["old"]))
    }

    @Test func aRevisionThatIsTooLargeIsNotLoaded() {
        var bench = WatchBench()
        bench.hub.pace.loadedBytesMax = 10
        bench.putTogether(["a", "b"])
        bench.evictAll()
        bench.watch(WatchCreateRequest(key: "a", rangeEnd: "c", prevKv: true))
        bench.watch(WatchCreateRequest(key: "a", prevKv: true))
        bench.delete("a", to: "c")
        #expect(bench.collect().filter(\.canceled).map(\.watchID) == [0])
        #expect(bench.finishLoads().flatMap(\.changes) == ["delete a@3"])
    }

    @Test func retainedChangesHaveTheirValues() {
        var bench = waiting()
        let state = bench.hub.state(of: bench.stream)
        (bench.hub, bench.loads) = (WatchHub(), [])
        bench.put("b")
        _ = bench.collect()
        #expect(bench.prepareCompaction(4, retains: true) == false)
        _ = bench.finishLoads()
        #expect(bench.prepareCompaction(4, retains: true) == true)
        bench.compact(4)
        #expect(bench.hub.restore(state, on: bench.stream, in: bench.keyspace) == true)
        #expect(bench.collect().flatMap(\.events).map(\.prevKv?.value) == ["old"])
    }
}
