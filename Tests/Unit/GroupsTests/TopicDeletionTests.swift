import MartletController
import MartletGroups
import MartletModel
import Testing

@Suite struct TopicDeletionTests {
    @Test func partitionsAreDeletedAFewAtATimeSoThatOthersAreSavedInBetween() {
        let cluster = ShardCluster(nodes: 3)
        cluster.createTopic(partitions: 40, replicas: 3, at: 1)
        let member = cluster[1]
        member.shard.propose(.topicDropped("orders"))
        var lots: [[GroupID]] = []
        for _ in 1...4 {
            cluster.tick(10)
            var lot: [GroupID] = []
            for case .drop(let group) in member.snapshotJobs { lot.append(group) }
            member.snapshotJobs = []
            for group in lot { member.shard.completed(.snapshotsDropped(group)) }
            lots.append(lot)
        }
        #expect(lots.map(\.count) == [16, 16, 8, 0])
        #expect(Set(lots.joined()).count == 40)
    }
}
