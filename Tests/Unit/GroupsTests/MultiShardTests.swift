import MartletController
import MartletGroups
import MartletModel
import MartletStreams
import Testing

/// Nodes with three, one and two shards in one cluster.
@Suite struct MultiShardTests {
    private let cluster = ShardCluster(nodes: 3)

    init() {
        for (node, count) in zip(cluster.nodes, [3, 1, 2]) {
            cluster.restart(node.number, batches: Array(repeating: 1, count: count))
        }
        cluster.tick(60)
        let members = cluster.nodes.map {
            MemberRecord(id: $0, peerURLs: ["http://127.0.0.1:\($0)"])
        }
        cluster[1].shard.propose(.membersFounded(members))
        for id in cluster.nodes {
            var record = NodeRecord(id: id, name: "n\(id)", peerAddress: "", clientURLs: [])
            record.watermark = cluster[id.number].shard.watermark
            cluster[1].shard.propose(.nodeRegistered(record))
        }
        cluster.tick(10)
    }

    private func createTopic(partitions: Int, replicas: Int) -> [GroupID] {
        cluster.createTopic(partitions: partitions, replicas: replicas, at: 1)
        return cluster[1].shard.metadata?.topics.first?.partitions.map(\.group) ?? []
    }

    private func produce(to group: GroupID) throws {
        var builder = BatchBuilder()
        builder.add(key: nil, value: "value", timestamp: 1_000)
        let leader = try #require(cluster[1].shard.leader(of: group)).node
        let shard = cluster.owner(of: group, on: leader.number).shard
        shard.propose(.append, body: builder.batch, to: group, for: .ofStreams(1, request: 1))
        // Until the commit index is in the journals, and heartbeats have reported those batches.
        cluster.tick(12)
    }

    private func rejections(of node: Int) -> [String] {
        cluster.shards[node - 1].flatMap(\.facts).compactMap {
            if case .diskRefused(let reason) = $0 { reason } else { nil }
        }
    }

    @Test func partitionsReplicateBetweenNodesWithDifferentShardCounts() throws {
        let groups = createTopic(partitions: 8, replicas: 3)
        #expect(cluster.shards[0].map(\.shard.groupCount) == [2, 4, 4])
        for group in groups { try produce(to: group) }
        for node: UInt64 in 1...3 {
            let ends = groups.map {
                cluster.owner(of: $0, on: node).shard.partition($0)?.highWatermark
            }
            #expect(ends == Array(repeating: Offset(1), count: 8))
        }
        #expect(cluster[1].shard.recordBytes == cluster[2].shard.recordBytes, "counted per node")
    }

    @Test func theHomeShardKnowsEveryLeaderAfterAFailover() throws {
        let groups = createTopic(partitions: 6, replicas: 3)
        cluster.tick(100)
        cluster.stop(2)
        cluster.tick(120)
        let image = try #require(cluster[1].shard.metadata)
        for group in groups {
            let status = cluster.owner(of: group, on: 1).shard.status(group)
            #expect(status?.leader != nil && status?.leader != NodeID(2))
            #expect(cluster[1].shard.leader(of: group)?.node == status?.leader)
            let record = try #require(image.replicatedGroup(group))
            #expect(cluster[1].shard.inSyncReplicas(of: record).sorted() == [NodeID(1), NodeID(3)])
        }
    }

    @Test func theHomeShardKnowsTheLeadersOfGroupsOnOtherNodes() {
        let groups = createTopic(partitions: 6, replicas: 1)
        cluster.tick(60)
        let leaders = groups.compactMap { cluster[1].shard.leader(of: $0)?.node.number }
        #expect(leaders.sorted() == [1, 1, 2, 2, 3, 3])
    }

    /// Otherwise a crash could leave a shard with a group that the node's control log does not know.
    @Test func otherShardsSeeOnlyMetadataThatTheHomeShardHasSynced() {
        cluster[1].isDiskHanging = true
        cluster[2].shard.propose(.keyspaceCreated("orders"))
        cluster.tick(5)
        cluster[1, 1].shard.read(.control, for: Waiter(client: 1, request: 1))
        cluster.tick(5)
        let names = { (shard: Int) in cluster[1, shard].shard.metadata?.keyspaces.map(\.name) }
        #expect(names(0) == ["orders"])
        #expect(names(1) == [])
        #expect(cluster[1, 1].completions.isEmpty)

        cluster[1].isDiskHanging = false
        cluster.finishAppend(at: 1)
        cluster.settle()
        #expect(names(1) == ["orders"])
        #expect(cluster[1, 1].completions.map { "\($0.result)" } == ["readable"])
    }

    @Test func aControlReadTimesOutWhileTheHomeShardIsStuck() {
        cluster[1].isDiskHanging = true
        cluster[2].shard.propose(.keyspaceCreated("orders"))
        cluster.tick(5)
        cluster[1, 1].shard.read(.control, for: Waiter(client: 1, request: 1))
        cluster.tick(ShardSettings().requestTimeoutTicks + 2)
        guard case .refused(.timedOut)? = cluster[1, 1].completions.first?.result else {
            Issue.record("got \(cluster[1, 1].completions)")
            return
        }
    }

    @Test func aRemovedMemberIsNeededUntilKeyspacesOnAllShardsHaveDroppedIt() throws {
        cluster[1].shard.propose(.keyspaceCreated("orders"))
        cluster.tick(30)
        let group = try #require(cluster[1].shard.metadata?.keyspaces.first?.group)
        #expect(cluster[1].shard.owner(of: group) != .home)
        #expect(cluster[1].shard.groupsWith(voteOf: NodeID(2)) == 3)

        cluster[1].shard.propose(.memberRemoved(NodeID(2)))
        cluster.settle()
        #expect(cluster[1].shard.groupsWith(voteOf: NodeID(2)) == 3)
        cluster.tick(200)
        #expect(cluster[1].shard.groupsWith(voteOf: NodeID(2)) == 0)
        #expect(
            cluster.owner(of: group, on: 1).shard.members(group)?.voters == [NodeID(1), NodeID(3)]
        )
        #expect(cluster.shards[0].allSatisfy { $0.shard.refuses(NodeID(2)) })
    }

    @Test(arguments: [0, 1, 2])
    func oneRolledBackJournalAmongSeveralIsRejected(shard: Int) throws {
        for group in createTopic(partitions: 4, replicas: 3) { try produce(to: group) }
        var batches = cluster.shards[0].map(\.batch)
        batches[shard] -= 1
        cluster.restart(1, batches: batches)
        cluster.tick(5)
        #expect(rejections(of: 1).count == 1)
        #expect(rejections(of: 1).first?.contains("the journal of shard \(shard) ends") == true)
    }

    @Test func aNodeThatLostAShardIsRejected() throws {
        for group in createTopic(partitions: 4, replicas: 3) { try produce(to: group) }
        cluster.restart(1, batches: cluster.shards[0].prefix(2).map(\.batch))
        cluster.tick(5)
        #expect(rejections(of: 1).first?.contains("with 3 shards") == true)
    }

    @Test func theWatermarksOfASilentNodeAreReplicated() throws {
        for group in createTopic(partitions: 4, replicas: 3) { try produce(to: group) }
        cluster.stop(1)
        cluster.tick(100)
        let record = cluster[2].shard.metadata?.node(NodeID(1))
        #expect(record?.shardBatches == cluster.shards[0].dropFirst().map(\.batch))
    }

    @Test func coordinatorsSpreadLikePartitions() throws {
        cluster[1].shard.propose(.coordinatorsFounded)
        cluster.tick(30)
        let coordinators = try #require(cluster[1].shard.metadata?.coordinators.map(\.group))
        #expect(!coordinators.isEmpty)
        #expect(coordinators.allSatisfy { cluster[1].shard.leader(of: $0) != nil })
        #expect(Set(coordinators.map { cluster[1, 2].shard.owner(of: $0).number }) == [1, 2])
    }
}
