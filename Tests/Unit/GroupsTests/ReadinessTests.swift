import MartletGroups
import MartletModel
import MartletPeerWire
import MartletRaftCore
import Testing

@Suite struct ReadinessTests {
    private func readiness(of node: UInt64, in cluster: ShardCluster) -> [Readiness?] {
        [cluster[node].shard.readiness, cluster[node].shard.readiness(of: .defaultKeyspace)]
    }

    /// Returns a node that leads neither the keyspace nor the control group.
    private func settle(_ cluster: ShardCluster) throws -> UInt64 {
        let leader = cluster.electLeader()
        cluster.put("key", "value", at: leader, as: 1)
        cluster.tick(45)
        let control = cluster[leader].shard.status(.control)?.leader?.number
        return try #require((1...3).first { $0 != leader && $0 != control })
    }

    @Test func aRestartedReplicaAnswersOnlyOnceALeaderHasConfirmedIt() throws {
        let cluster = ShardCluster(nodes: 3)
        let node = try settle(cluster)
        #expect(readiness(of: node, in: cluster) == [.current, .current])
        try cluster.reboot(node)
        #expect(readiness(of: node, in: cluster) == [.awaitingLeader, .awaitingLeader])
        cluster[node].isMute = true
        cluster.tick(100)
        #expect(readiness(of: node, in: cluster).allSatisfy { $0?.mayAnswer == false })
        cluster[node].isMute = false
        cluster.tick(30)
        #expect(readiness(of: node, in: cluster) == [.current, .current])
    }

    @Test func aCompleteReplicaAnswersAfterARestartWithoutAQuorum() throws {
        let cluster = ShardCluster(nodes: 3)
        let node = try settle(cluster)
        for member in cluster.members { member.isCutOff = true }
        for _ in 0..<2 {
            let journal = cluster[node].appended
            try cluster.reboot(node)
            cluster[node].appended = journal
            // Three election timeouts are 30 ticks.
            cluster.tick(25)
            #expect(readiness(of: node, in: cluster) == [.awaitingLeader, .awaitingLeader])
            cluster.tick(40)
            #expect(readiness(of: node, in: cluster) == [.cutOff, .cutOff])
        }
    }

    /// The founder receives and applies entries, but no read index ever reaches it.
    @Test func aReplicaThatWasNeverCompleteDoesNotAnswerAfterARestart() throws {
        let cluster = ShardCluster(nodes: 3)
        cluster[3].isCutOff = true
        _ = try settle(cluster)
        let leader = cluster.electLeader()
        cluster[3].isCutOff = false
        cluster[3].losesItem = { $0.isReadReply }
        cluster.tick(40)
        cluster.put("key", "later", at: leader, as: 2)
        cluster.tick(5)
        #expect(cluster.value(of: "key", at: 3) == "later")
        for member in cluster.members { member.isCutOff = true }
        try cluster.reboot(3)
        cluster.tick(400)
        #expect(readiness(of: 3, in: cluster) == [.incomplete, .incomplete])
    }

    @Test func aReplicaThatRejoinsCatchesUpAgain() throws {
        let cluster = ShardCluster(nodes: 3)
        let node = try settle(cluster)
        cluster[node].isCutOff = true
        cluster.tick(120)
        #expect(readiness(of: node, in: cluster) == [.cutOff, .cutOff])
        cluster[node].isCutOff = false
        cluster[node].losesItem = { $0.isReadReply }
        cluster.tick(40)
        #expect(readiness(of: node, in: cluster) == [.catchingUp, .catchingUp])
        cluster[node].losesItem = nil
        cluster.tick(15)
        #expect(readiness(of: node, in: cluster) == [.current, .current])
    }

    @Test func aLeaderThatWasPausedConfirmsItsLeadership() throws {
        let cluster = ShardCluster(nodes: 3)
        _ = try settle(cluster)
        let shard = cluster[cluster.electLeader()].shard
        shard.noteTime(shard.engine.context.now + 4_000_000_000)
        #expect(shard.readiness(of: .defaultKeyspace) == .catchingUp)
        cluster.settle()
        #expect(shard.readiness(of: .defaultKeyspace) == .current)
    }

    @Test func aSnapshotInterruptsAnswers() throws {
        let cluster = ShardCluster(nodes: 3)
        let node = try settle(cluster)
        let leader = NodeID(cluster.electLeader())
        let raft = try #require(cluster[node].shard.engine.replicas[.defaultKeyspace]).raft
        let chunk = SnapshotChunk(
            metadata: SnapshotMetadata(
                index: LogIndex(1_000),
                term: raft.term,
                configuration: raft.configuration
            ),
            term: raft.term,
            leader: ReplicaID(leader.number),
            offset: 0,
            totalBytes: 100,
            bytes: "chunk"
        )
        let engine = cluster[node].shard.engine
        engine.receive(.snapshotChunk(.defaultKeyspace, chunk), for: .defaultKeyspace, from: leader)
        #expect(readiness(of: node, in: cluster) == [.current, .catchingUp])
    }
}

extension PeerItem {
    fileprivate var isReadReply: Bool {
        switch self {
        case .readReply, .witnessedReadReply: true
        default: false
        }
    }
}
