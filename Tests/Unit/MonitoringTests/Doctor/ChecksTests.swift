import MartletFormats
import MartletModel
import Testing

@testable import MartletMonitoring

/// The boundaries of the checks, and the cases that nodes on loopback cannot show.
@Suite struct ChecksTests {
    private func check(
        _ name: String,
        change: (_ host: inout HostReport) -> Void = { _ in },
        then adjust: (inout [MemberAnswer]) -> Void = { _ in }
    ) throws -> CheckResult {
        let members = [UInt64(1), 2, 3].map { Member(id: $0, name: "n\($0)") }
        var facts = ClusterFacts(MemberListResponse(members: members))
        var answers = members.map { member in
            var host = HostReport()
            host.requiresAuthentication = true
            if member.id == 2 { change(&host) }
            var report = NodeReport()
            report.host = host
            return MemberAnswer(id: member.id, name: member.name, report: report)
        }
        adjust(&answers)
        facts.answers = answers
        facts.upgrade = DescribeUpgradeResponse(level: 7, newestLevel: 7)
        return try #require(Checks.run(on: facts).first { $0.name == name })
    }

    @Test(arguments: [(true, CheckResult.Status.warning), (false, .critical)])
    func aMemberThatHasNotStartedHasNoVote(hasLeader: Bool, status: CheckResult.Status) {
        let members = [Member(id: 1, name: "n1"), Member(id: 2)]
        var facts = ClusterFacts(MemberListResponse(members: members))
        (facts.hasQuorum, facts.unreachable) = (hasLeader, [2])
        #expect(Checks.run(on: facts).first { $0.name == "quorum" }?.status == status)
    }

    @Test(arguments: ["quorum", "version-skew"])
    func refusedPeersAreNotALostQuorum(name: String) throws {
        let members = [UInt64(1), 2, 3].map { Member(id: $0, name: "n\($0)") }
        var facts = ClusterFacts(MemberListResponse(members: members))
        (facts.hasQuorum, facts.unreachable) = (false, [2, 3])
        let nodes = members.map { NodeLevelSummary(id: $0.id, level: 5) }
        facts.upgrade = DescribeUpgradeResponse(level: 5, newestLevel: 16, nodes: nodes)
        let result = try #require(Checks.run(on: facts).first { $0.name == name })
        #expect(result.finding.hasSuffix("too old for a rolling upgrade"))
        #expect(result.fix?.hasSuffix("upgrade.md#from-an-older-release") == true)
    }

    @Test func oneSlowSyncAmongFewIsNoProblem() throws {
        #expect(
            try check("fsync") { $0.fsync = FsyncReport(count: 9, p99Us: 900_000) }.status == .ok
        )
        #expect(
            try check("fsync") { $0.fsync = FsyncReport(count: 9, medianUs: 101_000) }.status
                == .warning
        )
        #expect(
            try check("fsync") { $0.fsync = FsyncReport(count: 100, p99Us: 900_000) }.status
                == .critical
        )
    }

    @Test(arguments: [
        (90, 19, CheckResult.Status.ok), (90, 17, .warning), (3_650, 31, .ok),
        (3_650, 7, .critical), (90, -1, .critical), (90, 91, .critical),
    ])
    func certificatesAreDueByTheirLifetime(days: Int, left: Int, status: CheckResult.Status) throws
    {
        let day: Int64 = 86_400_000
        let result = try check("certificates") { host in
            host.timeMs = Int64(days - left) * day
            host.certificates = [
                .init(file: "a.pem", notBeforeMs: 0, notAfterMs: Int64(days) * day)
            ]
        }
        #expect(result.status == status)
    }

    @Test func aSlowRoundTripIsNotSkew() throws {
        func skew(roundTrip: Int64) throws -> CheckResult {
            try check(
                "clock-skew",
                then: {
                    $0[0].clock = .init(offsetMs: 0, roundTripMs: 0)
                    $0[1].clock = .init(offsetMs: -1_500, roundTripMs: roundTrip)
                    $0[2].clock = .init(offsetMs: 0, roundTripMs: 0)
                }
            )
        }
        #expect(try skew(roundTrip: 1_400).status == .ok)
        #expect(try skew(roundTrip: 2).finding == "n2 is 1.5 s behind n1")
    }

    @Test(arguments: [
        ("peer", false, true, CheckResult.Status.critical), ("peer", true, true, .ok),
        ("kafka", true, false, .critical), ("etcd", false, true, .warning),
        ("etcd", true, true, .ok),
        ("http", false, true, .ok),
    ])
    func reachableListeners(
        service: String,
        tls: Bool,
        isRequired: Bool,
        status: CheckResult.Status
    ) throws {
        let result = try check("open-access") { host in
            host.requiresAuthentication = isRequired
            host.listeners = [
                .init(
                    service: service,
                    address: "a:1",
                    loopback: false,
                    tls: tls,
                    authenticates: false
                )
            ]
        }
        #expect(result.status == status)
    }

    @Test func versionsDiffer() throws {
        let result = try check(
            "version-skew",
            then: { answers in
                for index in answers.indices {
                    answers[index].report?.host?.version = index == 1 ? "2" : "1"
                }
            }
        )
        #expect(result.finding == "versions differ: 1 on n1, n3; 2 on n2")
    }

    @Test func aSilentMemberIsNotTakenForHealthy() throws {
        #expect(try check("disk", then: { $0[2].report = nil }).status == .unknown)
        let down = try check(
            "disk",
            then: {
                $0[2].report = nil
                $0[2].isConnected = false
            }
        )
        #expect(down.status == .ok && down.finding.hasSuffix("(not checked: n3)"))
    }
}
