import MartletController
import MartletFormats
import MartletGroups
import MartletModel
import MartletNodeRuntime
import MartletPeerWire
import MartletSystemEnvironment
import Synchronization
import Testing

@testable import MartletMonitoring

/// Three in-memory nodes, of which the third has no diagnostics front, like a node of the last release.
@Suite final class CollectionTests {
    private final class Replies: Sendable {
        let all = Mutex<[CollectReportsResponse?]>([])
    }

    private var nodes: [InMemoryNode] = []
    private var services: [DiagnosticsService] = []
    private let workers = ManualWorkers()
    private let replies = Replies()

    init() {
        let ids = [NodeID(1), NodeID(2), NodeID(3)]
        for id in ids {
            let sources = ReportSources(
                nodeName: "n\(id)",
                timeline: EventTimeline(),
                workers: workers
            )
            let service = DiagnosticsService(sources)
            let node = InMemoryNode(
                .inMemory(id, of: ids),
                shardCount: 2,
                random: SystemRandomSource(),
                fronts: id == NodeID(3) ? [] : [service.front]
            )
            node.send = { [unowned self] frame, target in
                // Every frame arrives twice.
                for _ in 0..<2 {
                    nodes[Int(target.number) - 1].runtime.receive(frame.joined, from: id)
                }
            }
            for peer in ids where peer != id { node.runtime.report(.connected(to: peer)) }
            nodes.append(node)
            services.append(service)
        }
        run(ticks: 100)
    }

    private func run(ticks: Int, withWorkers: Bool = true) {
        for _ in 0..<ticks {
            for node in nodes { node.tick() }
            while nodes.map({ $0.step() }).contains(true) {}
            for pool in withWorkers ? nodes.map(\.workers) + [workers] : [] { pool.runAll() }
        }
    }

    private func collect(_ sections: [String], for tenant: TenantID? = nil) {
        services[0].collect(CollectReportsRequest(sections: sections), for: tenant) {
            [replies] reply in
            replies.all.withLock { $0.append(reply) }
        }
    }

    private func onlyResponse() throws -> [MemberReport] {
        let all = replies.all.withLock { $0 }
        try #require(all.count == 1)
        return try #require(all[0]).reports
    }

    @Test func aSilentMemberIsReportedWithTheOthers() throws {
        collect(["host", "groups", "from-a-later-version"])
        run(ticks: 40)
        let reports = try onlyResponse()
        #expect(reports.map(\.error.isEmpty) == [true, true, false])
        #expect(reports.map(\.roundTripMs) == [0, 0, -1])
        #expect(reports[2].error.hasSuffix("it is stalled"))
        let report = try #require(ReportJSON.report(from: reports[1].json))
        #expect(report.host?.shards == 2)
        #expect(report.groups?.first?.voters == ["node-1", "node-2", "node-3"])
        #expect(report.events == nil)
    }

    @Test func stuckWorkersDoNotHoldUpTheResponse() throws {
        collect(["host"])
        run(ticks: 80, withWorkers: false)
        #expect(try onlyResponse().prefix(2).allSatisfy { $0.error.hasSuffix("in time") })
        run(ticks: 5)
        #expect(try onlyResponse().count == 3)
    }

    @Test func aTenantGetsOnlyTrafficAndCannotLockOutAdmins() throws {
        for _ in 0..<20 { collect(["traffic", "settings"], for: TenantID(9)) }
        collect(["settings"])
        run(ticks: 40)
        let all = replies.all.withLock { $0 }
        #expect(all.count { $0 == nil } == 4)
        let reports = all.compactMap { $0.flatMap { ReportJSON.report(from: $0.reports[1].json) } }
        #expect(reports.count { $0.settings != nil } == 1)
        #expect(reports.count { $0.traffic?.tenants == [] && $0.traffic?.keyspaces == [] } == 16)
    }
}
