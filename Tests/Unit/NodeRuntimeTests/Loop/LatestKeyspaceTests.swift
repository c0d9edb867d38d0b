import MartletEtcdWire
import MartletGroups
import MartletKeyspace
import MartletModel
import Testing

@Suite struct LatestKeyspaceTests {
    @Test(arguments: [RangeRequest.SortOrder.none, .descend])
    func aWaitingRangeKeepsNoEvictedValue(order: RangeRequest.SortOrder) throws {
        let cluster = try ValueCluster()
        cluster.fill()
        let latest = cluster.leader.machine.latest()
        let request = RangeRequest(key: "k", rangeEnd: "l", sortOrder: order)
        let expected = try latest.keyspace.range(request).kvs
        var cursor = try RangeCursor(request, in: latest.keyspace)
        cursor.detach()
        cluster.fill(keys: 30)
        #expect(
            latest.keyspace.evictedByteCount == cluster.leader.machine.keyspace.evictedByteCount
        )
        cursor.attach(to: latest.keyspace)
        var found: [KeyValue] = []
        _ = try cursor.next {
            found.append($0)
            return true
        }
        #expect(found == expected)
    }

    @Test func aCompactionLeavesReadersTheirHistory() throws {
        let cluster = try ValueCluster()
        cluster.fill()
        let machine = cluster.leader.machine
        let (early, revision) = (machine.latest(), machine.keyspace.revision)
        cluster.fill()
        cluster.propose(
            .compact,
            CompactionRequest(revision: machine.keyspace.revision.number).encoded
        )
        cluster.fill()
        #expect(machine.latest().keyspace.revision == machine.keyspace.revision)
        let old = try early.keyspace.range(RangeRequest(key: "k3", revision: revision.number))
        #expect(old.kvs.map(\.value) == [ValueCluster.value(3)])
    }
}
