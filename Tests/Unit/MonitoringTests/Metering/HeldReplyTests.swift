import MartletController
import MartletGroups
import MartletModel
import MartletNodeRuntime
import Testing

@testable import MartletMonitoring

@Suite struct HeldReplyTests {
    @Test(arguments: [(1, 0), (3, 2)])
    func aReplyFollowsTheCommitOfItsChange(shardCount: Int, shard: Int) throws {
        let cluster = try MeteringCluster(shardCount: shardCount)
        try cluster.secure()
        let count = 3 * MeteringLimits.recordsPerSubmission
        var written: [Int] = []
        for number in 0..<count {
            cluster.record("denied", on: 1, .denied)
            cluster.record("change \(number)", on: 1)
            cluster.context(of: 1, shard: shard).pipeline.awaitAudit {
                let counts = (0..<3).map { cluster.values(of: .audit, on: $0).count }
                written.append(counts.max() ?? 0)
            }
        }
        try cluster.wait { written.count == count }
        let events = try cluster.verifiedEvents(on: 1)
        for (number, end) in written.enumerated() {
            #expect(events.prefix(end).contains { $0.resource == "change \(number)" })
        }
    }

    @Test func noReplyWaitsInAClusterWithoutALog() throws {
        let cluster = try MeteringCluster(size: 1)
        var isAnswered = false
        cluster.record("change", on: 0)
        cluster.context(of: 0).pipeline.awaitAudit { isAnswered = true }
        #expect(isAnswered)
    }

    @Test func anUnavailableLogDelaysOnlyTheFirstReply() throws {
        let cluster = try MeteringCluster()
        try cluster.secure()
        cluster.copies = { _, _ in 0 }
        var answers = 0
        cluster.record("first", on: 1)
        cluster.context(of: 1).pipeline.awaitAudit { answers += 1 }
        cluster.pass(ticks: 20)
        #expect(answers == 0)
        try cluster.wait { answers == 1 }
        cluster.record("second", on: 1)
        cluster.context(of: 1).pipeline.awaitAudit { answers += 1 }
        #expect(answers == 2)
        // The control group is down too, so only repairs go on.
        let (queue, caller) = (cluster.nodes[1].runtime.audit, Identity(user: "bob"))
        #expect(queue.throttles(caller) && !queue.throttles(caller, isAdmin: true))
        cluster.copies = { _, _ in 1 }
        try cluster.wait { cluster.values(of: .audit).count == 2 }
        #expect(try cluster.verifiedEvents().map(\.resource) == ["first", "second"])
        try cluster.wait { !queue.throttles(caller) }
    }

    @Test func parkedChangesKeepTheirSubmissionsAndAreAdoptedOnce() throws {
        let cluster = try MeteringCluster(size: 1)
        let record: ByteSlice = #"{"node":"n9"}"#
        let submissions: [Submission] = [
            Submission(id: SubmissionID(boot: 2, number: 7), records: [#"{"a":"b c"}"#, record]),
            Submission(id: SubmissionID(boot: 3, number: 1), records: [record]),
        ]
        var (removed, other) = (ParkedChanges(of: NodeID(9)), ParkedChanges(of: NodeID(1)))
        for submission in submissions { removed.add(submission, isHeld: true) }
        let due = removed.changeDue(in: try #require(cluster.image), isStalled: true, at: .zero)
        // The format of feature level 16, which every later version must read.
        let lines: String = """
            2 7 {"a":"b c"}
            2 7 {"node":"n9"}
            3 1 {"node":"n9"}

            """
        #expect(due?.settings == [TopicSetting(name: "audit.parked.9", value: lines)])
        cluster.nodes[0].home.propose(.clusterConfigured(try #require(due)))
        try cluster.wait { cluster.image.map(removed.isStored) == true }
        let image = try #require(cluster.image)
        #expect(removed.stored(in: image) == submissions)
        let (first, second) = (other.adopt(from: image), other.adopt(from: image))
        #expect(first == submissions && second.isEmpty)

        try cluster.secure()
        try cluster.wait { cluster.values(of: .audit).count == 3 }
        try cluster.wait { cluster.image.map(removed.stored) == [] }
    }
}
