import MartletController
import MartletGroups
import MartletModel
@testable import MartletNodeRuntime
import Testing

@testable import MartletMonitoring

@Suite struct UsageTests {
    private func makeTenant(in cluster: MeteringCluster) throws -> Identity {
        try cluster.secure()
        cluster.change(.tenantCreated("acme", admins: [], regions: [], quotas: Quotas()))
        return Identity(
            tenant: try #require(cluster.image?.tenancy[name: "acme"]).id,
            user: "alice"
        )
    }

    @Test func trafficIsSummedPerMinuteAndPartitionsCountOnce() throws {
        let cluster = try MeteringCluster(shardCount: 2)
        let alice = try makeTenant(in: cluster)
        let topic = TopicCreation(
            name: "acme/orders",
            id: TopicID(high: 1, low: 1),
            partitionCount: 4,
            replicationFactor: 3
        )
        cluster.nodes[0].home.propose(.topicCreated(topic))
        cluster.pass(ticks: 120)
        for node in 0..<3 {
            for shard in 0..<2 {
                let pipeline = cluster.context(of: node, shard: shard).pipeline
                pipeline.charge(alice, storedBytes: 100, requests: 1)
                pipeline.charge(alice, readBytes: 10)
                cluster.context(of: node, shard: shard).quotas.noteThrottled(alice)
            }
        }
        for node in cluster.nodes { node.clock.milliseconds += 60_000 }
        cluster.pass(ticks: 1)
        cluster.context(of: 2).pipeline.charge(alice, requests: 1)
        cluster.pass(ticks: 240)
        let rows = cluster.usage().filter { $0.tenant == "acme" }
        #expect(rows.map(\.start) == [1_699_999_980_000, 1_700_000_040_000])
        #expect(
            rows.map(\.traffic) == [
                .init(requests: 6, bytesIn: 600, bytesOut: 60, throttledRequests: 6),
                .init(requests: 1),
            ]
        )
        #expect(rows.map(\.storage?.partitions) == [4, 4])
        #expect(
            cluster.usage().filter { $0.tenant == "default" }.map(\.storage?.partitions) == [0, 0]
        )
    }

    @Test func aDeletedTenantKeepsItsName() throws {
        let cluster = try MeteringCluster()
        let alice = try makeTenant(in: cluster)
        let pipeline = cluster.context(of: 1).pipeline
        cluster.change(.tenantDeleted("acme"))
        pipeline.charge(alice, requests: 1)
        try cluster.wait { cluster.usage().contains { $0.traffic.requests == 1 } }
        #expect(cluster.usage().first { $0.traffic.requests == 1 }?.tenant == "acme")
    }

    @Test func aFullBufferKeepsTheTotals() {
        var buffer = UsageBuffer(capacity: 2)
        for minute: Int64 in 1...10 {
            let traffic = UsageRecord.Traffic(requests: 1)
            buffer.add(
                UsageRecord(
                    minute: minute * 60_000,
                    tenant: "a",
                    tenantID: 1,
                    node: "n",
                    traffic: traffic
                )
            )
        }
        #expect(buffer.take(limit: 10).map(\.traffic?.requests) == [1, 9])
    }

    @Test func aReportTakesThePeakOfEachPeriodAndSeparatesNamesakes() {
        var report = UsageReport(periodMinutes: 60)
        for (minute, id, bytes): (Int64, UInt32, UInt64) in [
            (0, 1, 5), (59, 1, 3), (59, 2, 1), (60, 2, 2),
        ] {
            var record = UsageRecord(minute: minute * 60_000, tenant: "a", tenantID: id, node: "n")
            record.storage = .init(bytes: bytes)
            report.add(record)
        }
        #expect(report.rows.map(\.storage?.bytes) == [5, 1, 2])
    }
}
