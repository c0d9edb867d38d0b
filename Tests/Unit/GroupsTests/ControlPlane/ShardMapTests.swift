import MartletGroups
import MartletModel
import Testing

@Suite struct ShardMapTests {
    private func shards(_ map: ShardMap, of groups: some Sequence<UInt64>) -> [Int] {
        groups.map { map.shard(of: GroupID($0)).number }
    }

    /// Stored data depends on these values.
    @Test func theAssignmentIsFixed() {
        #expect(shards(ShardMap(count: 1), of: 1024...1027) == [0, 0, 0, 0])
        #expect(shards(ShardMap(count: 2), of: 1024...1027) == [0, 1, 1, 0])
        #expect(shards(ShardMap(count: 3), of: 1024...1027) == [1, 2, 2, 1])
        #expect(shards(ShardMap(count: 4), of: 1026...1031) == [1, 2, 3, 2, 3, 1])
        #expect(shards(ShardMap(count: 4), of: [1, 2, 1023]) == [0, 0, 0])
    }

    /// With round-robin leaders, a node leads every third or fifth partition.
    @Test(arguments: [2, 3, 4, 6], [1, 3, 5] as [UInt64])
    func theGroupsThatOneNodeLeadsAreSpread(count: Int, nodes: UInt64) {
        let assigned = shards(ShardMap(count: count), of: (0..<300).map { 1024 + $0 * nodes })
        let used = count == 2 ? 0..<2 : 1..<count
        for shard in used { #expect(assigned.count { $0 == shard } >= 200 / used.count) }
    }

    @Test func growingMovesNoEarlierGroup() {
        let grown = ShardMap(count: 2).growing(to: 4, from: GroupID(2000))
        #expect(grown.count == 4)
        #expect(shards(grown, of: 1024..<2000) == shards(ShardMap(count: 2), of: 1024..<2000))
        #expect(Set(shards(grown, of: 2000..<2010)) == [1, 2, 3])
        #expect(ShardMap(ranges: grown.ranges) == grown)
    }

    @Test func invalidRangesAreRejected() {
        let two = ShardMap.Range(firstGroup: GroupID(0), shardCount: 2)
        #expect(ShardMap(ranges: []) == nil)
        #expect(ShardMap(ranges: [.init(firstGroup: GroupID(5), shardCount: 2)]) == nil)
        #expect(ShardMap(ranges: [.init(firstGroup: GroupID(0), shardCount: 65)]) == nil)
        #expect(ShardMap(ranges: [two, .init(firstGroup: GroupID(9), shardCount: 1)]) == nil)
    }
}
