import MartletCheckers
import MartletController
import MartletGroups
import MartletModel
import Testing

/// A shard's tables follow the groups that exist, not those that have ever existed.
@Suite struct ReplicaChurnTests {
    private final class State {}

    @Test func aNewReplicaTakesAClosedOnesPositionButNotItsSlotOrState() throws {
        let cluster = ShardCluster(nodes: 3)
        cluster.createTopic(partitions: 1, replicas: 3, at: 1)
        let shard = cluster[1].shard
        let table = shard.engine.replicas
        let positionCount = table.positionCount + 1
        var states = ReplicaStates<State>()
        var closed: [Replica] = []
        for _ in 0..<5 {
            shard.propose(.keyspaceCreated("a"))
            cluster.tick(5)
            let group = try #require(shard.metadata?.keyspace(named: "a")?.group)
            let replica = try #require(table[group])
            #expect(table.positionCount == positionCount && states[replica] == nil)
            states[replica] = State()
            for former in closed {
                #expect(former.slot < replica.slot)
                #expect(table[slot: former.slot] == nil && states[former] == nil)
                states[former] = nil
            }
            #expect(table[slot: replica.slot] === replica && states[replica] != nil)
            shard.propose(.keyspaceDropped("a"))
            cluster.tick(5)
            closed.append(replica)
        }
    }

    @Test(arguments: [4, 16, 200]) func theGroupIndexAgreesWithADictionary(groupCount: Int) {
        for seed in 0..<20 {
            var random = SeededGenerator(seed: seed)
            let groups = (0..<groupCount).map { _ in GroupID(random.next()) }
            var index = GroupIndex()
            var model: [GroupID: Int] = [:]
            for step in 0..<300 {
                let group = groups[Int.random(in: groups.indices, using: &random)]
                model[group] = Int.random(in: 0..<3, using: &random) == 0 ? nil : step
                index[group] = model[group]
                let agrees = groups.allSatisfy { index[$0] == model[$0] }
                #expect(agrees && index.count == model.count)
            }
        }
    }
}
