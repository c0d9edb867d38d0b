import MartletFormats
import MartletModel
import Testing

@testable import MartletMonitoring

@Suite struct TrafficTests {
    /// A member with one tenant, and a partition of `orders` for each of `written`.
    private func member(
        _ id: UInt64,
        boot: UInt64 = 1,
        at time: Int64,
        _ written: [UInt64]
    ) -> MemberAnswer {
        var sample = TrafficSample(boot: boot, uptimeMs: time)
        sample.tenants = [.init(name: "acme", counters: .init(bytesIn: written.reduce(0, +)))]
        sample.partitions = written.enumerated().map {
            .init(topic: "orders", partition: $0, partitionCount: 3, counters: .init(bytesIn: $1))
        }
        var report = NodeReport()
        report.traffic = sample
        return MemberAnswer(id: id, name: "n\(id)", report: report)
    }

    @Test func eachMembersRateIsByItsOwnClock() {
        let traffic = Traffic(
            from: [member(1, at: 1_000, [100, 7]), member(2, at: 50_000, [0])],
            to: [member(1, at: 2_000, [110, 7, 50]), member(2, at: 52_000, [40])]
        )
        #expect(traffic.partitions.map(\.resource.partition) == [2, 0])
        #expect(traffic.partitions.map(\.rates.bytesIn) == [50, 30])
        #expect(traffic.total.bytesIn == 80)
        #expect(traffic.tenants.first?.resource.usage["write-rate"] == 60)
        #expect(
            ReportJSON.encode(traffic.limited(to: 1).partitions, style: .sorted).text
                == #"[{"bytes_in":50,"bytes_out":0,"partition":2,"requests":0,"size_bytes":0,"topic":"orders"}]"#
        )
    }

    @Test func restartsAbsencesAndRecreatedTopicsGiveNoWildRates() {
        let absent = MemberAnswer(id: 2, name: "n2", report: nil)
        let traffic = Traffic(
            from: [member(1, at: 10, [5]), absent, member(3, at: 0, [1_000_000])],
            to: [
                member(1, boot: 2, at: 20, [9_000]), member(2, at: 20, [9_000]),
                member(3, at: 1_000, [3]), member(4, at: 20, [9_000]),
            ]
        )
        #expect(traffic.missingNodes == ["n1", "n2", "n4"])
        #expect(traffic.partitions.map(\.rates.bytesIn) == [3])
    }

    @Test(arguments: [
        ("n1", "n1"), ("..", "1f"), ("a/b", "1f"), (String(repeating: "n", count: 41), "1f"),
    ])
    func aMembersNameCannotLeaveTheBundlesDirectory(name: String, directory: String) {
        #expect(
            DebugBundle.directory(of: MemberAnswer(id: 31, name: name, report: nil)) == directory
        )
    }
}
