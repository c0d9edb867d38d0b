import MartletController
import MartletModel
import MartletPeerWire
import MartletRaftCore
import Testing

@testable import MartletGroups

/// A node whose disk has forgotten promises is told so by the others before it can make new ones.
@Suite struct DiskRecognitionTests {
    private static let watermarks = (1...3).map {
        DiskWatermark(incarnation: Incarnation($0 * 11), batch: 5)
    }
    private let cluster = ShardCluster(nodes: 3, watermarks: watermarks)
    private let patience = RaftSettings().electionTicks

    /// What a node has said of groups.
    private func promises(of node: UInt64) throws -> Int {
        var count = 0
        for frame in cluster[node].sent {
            var reader = try PeerFrameReader(frame.bytes.joined)
            while let item = try reader.next() {
                if case .nodeHeartbeat = item { continue }
                count += 1
            }
        }
        return count
    }

    private func refusals(of node: UInt64) -> Int {
        cluster[node].facts.count { if case .diskRefused = $0 { true } else { false } }
    }

    private func write(_ request: UInt64, at node: UInt64) -> String? {
        cluster.put("k", "v", at: node, as: request)
        cluster.tick(30)
        return cluster.answer(at: node, to: request)
    }

    /// A cluster that has written, and a follower of it.
    private func follower() -> UInt64 {
        let leader = cluster.electLeader()
        for request: UInt64 in 1...5 { _ = write(request, at: leader) }
        return cluster.follower(of: leader)
    }

    @Test func nodesWithTheirOwnDisksTakePart() {
        let node = follower()
        #expect((1...3).allSatisfy { cluster[$0].shard.isJournalConfirmed })
        let watermark = cluster[node].shard.watermark
        cluster.restart(node, watermark: watermark)
        cluster.tick(3)
        #expect(cluster[node].shard.isJournalConfirmed)
        #expect(refusals(of: node) == 0)
    }

    @Test func aNodeWithAWipedDiskIsRefused() throws {
        let node = follower()
        cluster.restart(node, watermark: DiskWatermark(incarnation: Incarnation(99), batch: 0))
        cluster.tick(100)
        #expect(refusals(of: node) == 1)
        #expect(try promises(of: node) == 0)
        #expect(cluster[node].shard.isStopped)
        let other = cluster.electLeader()
        #expect(write(9, at: other) == "revision 7")
    }

    @Test func aNodeWithAnOlderCopyOfItsDiskIsRefused() throws {
        let node = follower()
        let watermark = cluster[node].shard.watermark
        cluster.restart(
            node,
            watermark: DiskWatermark(incarnation: watermark.incarnation, batch: watermark.batch - 1)
        )
        cluster.tick(100)
        #expect(refusals(of: node) == 1)
        #expect(try promises(of: node) == 0)
    }

    /// As a node does that starts, and whose greetings are lost for a while.
    @Test func newBatchesDoNotHideThatOldOnesAreMissing() {
        let incarnation = Incarnation(11)
        var rollbackGuard = DiskRollbackGuard(
            watermark: DiskWatermark(incarnation: incarnation, batch: 4)
        )
        rollbackGuard.advance(to: 6)
        let witnessed = DiskWatermark(incarnation: incarnation, batch: 5)
        let isAccepted = rollbackGuard.check(witnessed, by: NodeID(2), isForCurrentStart: true)
        #expect(!isAccepted)
    }

    @Test func untilTheOthersAnswerANodeOnlyGreets() throws {
        let node = follower()
        cluster.restart(node, watermark: cluster[node].shard.watermark)
        cluster[node].isCutOff = true
        cluster.tick(100)
        #expect(!cluster[node].shard.isJournalConfirmed)
        #expect(try promises(of: node) == 0)
        cluster[node].isCutOff = false
        cluster.tick(3)
        #expect(cluster[node].shard.isJournalConfirmed)
    }

    @Test func afterAWhileAMajorityIsEnough() {
        let node = follower()
        let away = (1...3).first {
            $0 != node && cluster[$0].shard.status(.control)?.isLeader == false
        }
        guard let away else {
            Issue.record("two leaders")
            return
        }
        cluster[away].isCutOff = true
        cluster.restart(node, watermark: cluster[node].shard.watermark)
        cluster.tick(patience / 2)
        #expect(!cluster[node].shard.isJournalConfirmed)
        cluster.tick(patience)
        #expect(cluster[node].shard.isJournalConfirmed)
    }

    /// Nodes 5 to 8 stand for members that were lost for good after node 4 was admitted.
    @Test func aJoinerWhoseFirstPeersAreMostlyGoneAsksTheCurrentVoters() {
        let watermarks = (1...8).map { DiskWatermark(incarnation: Incarnation($0 * 11), batch: 5) }
        let cluster = ShardCluster(nodes: 3, spares: 5, watermarks: watermarks)
        for node: UInt64 in 4...8 { cluster[node].isCutOff = true }
        cluster.tick(4 * patience)
        let members = (1...4).map { MemberRecord(id: NodeID($0), peerURLs: ["http://n\($0):1"]) }
        cluster[1].shard.propose(.membersFounded(Array(members.prefix(3))))
        cluster.tick(patience)
        let record = NodeRecord(id: NodeID(1), name: "n1", peerAddress: "", clientURLs: [])
        cluster[1].shard.propose(.nodeRegistered(record))
        cluster[1].shard.propose(.memberAdded(members[3]))
        cluster.tick(patience)
        let leader = cluster[1].shard.status(.control)?.leader
        cluster[4].isCutOff = false
        cluster[4].isDeafTo = Set(cluster.nodes.filter { $0 != leader })
        cluster.tick(4 * patience)
        #expect(!cluster[4].shard.isJournalConfirmed, "the leader alone is no majority")
        #expect(cluster[4].shard.startupWait == .admittingMembers)
        cluster[4].isDeafTo = []
        cluster.tick(4 * patience)
        #expect(cluster[4].shard.metadata?.member(NodeID(4)) != nil)
    }

    /// What a node has said before is said again late: it is no answer to this start.
    @Test func anAnswerToAnEarlierStartProvesNothing() {
        let node = follower()
        let others = (1...3).filter { $0 != node }
        let watermark = cluster[node].shard.watermark
        cluster.restart(node, watermark: watermark)
        cluster[node].isCutOff = true
        for other in others {
            var writer = PeerFrameWriter(source: NodeID(other))
            let heard = ObservedWatermark(start: 12_345, watermark: watermark)
            writer.append(
                .nodeHeartbeat(NodeHeartbeat(boots: 1, watermark: Self.watermarks[0], heard: heard))
            )
            cluster[node].shard.receive(writer.finish().joined, from: NodeID(other))
        }
        cluster.tick(3 * patience)
        #expect(!cluster[node].shard.isJournalConfirmed)
    }

    /// The frame may be begun before a batch is durable that it promises to hold.
    @Test func aPromiseStandsBehindWhatItRestsOn() throws {
        let node = follower()
        let member = cluster[node]
        member.isDiskHanging = true
        cluster.put("k", "v", at: cluster.follower(of: node), as: 9)
        cluster.settle()
        let watermark = member.shard.watermark
        member.sent = []
        // A greeting that is answered: the frame says how far the journal is as yet.
        let other = NodeID(cluster.follower(of: node))
        var writer = PeerFrameWriter(source: other)
        let itself = DiskWatermark(incarnation: Incarnation(other.number * 11), batch: 5)
        writer.append(.nodeHeartbeat(NodeHeartbeat(boots: 1, start: 4_711, watermark: itself)))
        member.shard.receive(writer.finish().joined, from: other)
        member.shard.completed(.appended(upTo: watermark.batch + 1))
        cluster.settle()
        var acknowledgements = 0
        for frame in member.sent {
            var said: UInt64 = 0
            var reader = try PeerFrameReader(frame.bytes.joined)
            while let item = try reader.next() {
                if case .nodeHeartbeat(let heartbeat) = item { said = heartbeat.watermark.batch }
                if case .watermark(let watermark) = item { said = watermark.batch }
                guard case .raft(_, let message) = item, case .appendReply = message.body else {
                    continue
                }
                acknowledgements += 1
                #expect(said == watermark.batch + 1)
            }
        }
        #expect(acknowledgements > 0)
    }

    private func record(of number: UInt64, _ incarnation: UInt64, batch: UInt64) -> NodeRecord {
        NodeRecord(
            id: NodeID(number),
            name: "n\(number)",
            peerAddress: "",
            clientURLs: [],
            watermark: DiskWatermark(incarnation: Incarnation(incarnation), batch: batch)
        )
    }

    /// It may come back on an older copy when all who have heard of its promises have restarted.
    @Test func howFarALostNodesDiskWasIsWrittenDown() {
        let node = follower()
        let leader = cluster.electLeader()
        for number: UInt64 in 1...3 {
            let record = record(of: number, number * 11, batch: 5)
            cluster[leader].shard.propose(.nodeRegistered(record), for: .none)
        }
        cluster.tick(5)
        cluster[node].isCutOff = true
        cluster.tick(3 * patience)
        let heard = cluster[leader].shard.observedWatermark(of: NodeID(node))
        #expect(heard.map { $0.batch > 5 } == true)
        for other in (1...3).filter({ $0 != node }) {
            #expect(cluster[other].shard.metadata?.node(NodeID(node))?.watermark == heard)
        }
    }

    /// Where all start at once, nobody leads, and what is committed is not known yet.
    @Test func whatTheLogSaysOfADiskIsKnownBeforeItIsApplied() {
        let voters = GroupConfiguration(voters: (1...3).map { ReplicaID($0) })
        let record = record(of: 3, 33, batch: 60)
        let kind = ClusterRecord.nodeRegistered(record).command.kind
        let header = CommandHeader(kind: kind, origin: NodeID(1), sequence: 1, time: .zero)
        let entry = Entry(
            index: LogIndex(1),
            term: Term(1),
            kind: .command,
            payload: ClusterRecord.nodeRegistered(record).command.body.withUnsafeBytes {
                header.payload($0)
            }
        )
        var replica = RecoveredReplica(new: GroupSeed.ofNewCluster(voters)[0])
        replica.restored.entries = [entry]
        let shard = Shard(
            node: NodeID(1),
            peers: (1...3).map { NodeID($0) },
            boots: 2,
            settings: ShardSettings(),
            recovered: [replica],
            watermark: Self.watermarks[0],
            seed: 1
        )
        #expect(shard.observedWatermark(of: NodeID(3)) == record.watermark)
    }

    /// All have restarted, and only the cluster's metadata knows the disk that was.
    @Test func theControlGroupRemembersADisk() {
        let nodes = (1...3).map { record(of: $0, $0 == 3 ? 77 : $0 * 11, batch: 2) }
        let voters = GroupConfiguration(voters: (1...3).map { ReplicaID($0) })
        var seeds = GroupSeed.ofNewCluster(voters)
        seeds[0].source = .control(MetadataImage(nodes: nodes))
        let cluster = ShardCluster(nodes: 3, seeds: seeds, watermarks: Self.watermarks)
        cluster.tick(3)
        #expect((1...3).map { cluster[$0].shard.isJournalConfirmed } == [true, true, false])
        #expect(cluster[3].shard.isStopped)
    }
}
