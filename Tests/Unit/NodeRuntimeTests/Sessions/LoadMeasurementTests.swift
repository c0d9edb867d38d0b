import MartletController
import MartletModel
import Testing

@testable import MartletNodeRuntime

@Suite struct LoadMeasurementTests {
    private let keyspace = GroupID(20)
    private let partition = GroupID(30)

    @Test func ratesCountBatchesAndWritesOfTheLastIntervalOnly() {
        var (meter, table) = (RateMeter(), TrafficTable())
        func measure() -> [GroupRate] { meter.measure(table, milliseconds: 500) { $0 == keyspace } }
        func serve(_ traffic: inout GroupTraffic) {
            (traffic.writes, traffic.bytesIn, traffic.bytesOut) = (10, 100, 300)
            traffic.observe(nanoseconds: 1)
        }
        table.update(partition, serve)
        #expect(measure() == [GroupRate(partition, written: 8_392, fetched: 600)])
        table.update(keyspace, serve)
        #expect(measure() == [GroupRate(keyspace, written: 82_120)])
        // The partition is deleted, which moves the keyspace's counters.
        table = TrafficTable()
        table.update(keyspace, serve)
        #expect(measure() == [])
    }

    @Test func onlyAKeyWithALargeShareOfAHeavyLoadIsHot() throws {
        let sampler = HotKeySampler()
        func hotKeys(minLoad: Int = 1 << 20, _ key: (Int) -> String) -> [HotKeySampler.HotKey] {
            for number in 0..<20_000 where sampler.countRequest() {
                sampler.sample(ByteSlice(key(number)), in: keyspace, byteCount: 0)
            }
            sampler.endInterval(milliseconds: 1_000, minLoad: minLoad)
            return sampler.hotKeys
        }
        let found = try #require(hotKeys { $0 % 2 == 1 ? "hot" : "\($0)" }.first)
        #expect(found.key == "hot" && (8_000...12_000).contains(found.requestsPerSecond))
        #expect(hotKeys { "\($0 % 8)" } == [])
        #expect(hotKeys(minLoad: 1 << 30) { _ in "hot" } == [])
        sampler.endInterval(milliseconds: 1_000, minLoad: 1)
        #expect((0..<100).count { _ in sampler.countRequest() } > 30)
    }
}
