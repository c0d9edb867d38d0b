import MartletEtcdWire
import MartletGroups
import MartletKeyspace
import MartletModel
import MartletNodeRuntime
import MartletRaftCore
import Testing

@Suite struct PausedApplyTests {
    /// A write whose outcome depends on an evicted value.
    private let touch = PutRequest(key: "k0", ignoreValue: true)

    @Test func laterWritesAndReadsWaitForAColdCommand() throws {
        let cluster = try ValueCluster()
        cluster.fill()
        let node = cluster.leader
        node.holdsWorkers = true
        let cold = cluster.put(PutRequest(key: "k0", value: "first", prevKv: true))
        let later = cluster.put(PutRequest(key: "k0", value: "second"))
        let read = cluster.request { $0.read(.defaultKeyspace, for: $1) }
        node.node.home.engine.snapshots.request(node.replica)
        cluster.pass(ticks: 5)
        #expect([cold, later, read].compactMap(cluster.result).isEmpty)
        #expect(node.replica.snapshots.savedIndex + 2 == node.replica.raft.commitIndex)
        node.holdsWorkers = false
        cluster.settle()
        let previous: KeyValue? =
            if case .put(let put) = cluster.response(to: cold) { put.prevKv } else { nil }
        #expect(previous?.value == ValueCluster.value(0))
        #expect(node.front.completions.suffix(3).map(\.waiter) == [cold, later, read])
        #expect(try node.value(of: "k0") == "second")
    }

    @Test func onlyTheOriginReadsTheValuesOfAResponse() throws {
        let cluster = try ValueCluster(nodes: 3)
        cluster.fill()
        cluster.put(PutRequest(key: "k0", value: "new", prevKv: true))
        for node in cluster.nodes { #expect(node.usage.reads == (node.replica.isLeader ? 1 : 0)) }
    }

    @Test(arguments: [false, true])
    func aResponseThatCannotBeReadNamesTheRevisionOfItsWrite(isTooLarge: Bool) throws {
        let cluster = try ValueCluster { if isTooLarge { $0.values.responseBytesMax = 10 } }
        cluster.fill()
        cluster.leader.failsReads = !isTooLarge
        let put = cluster.put(PutRequest(key: "k0", value: "new", prevKv: true))
        let revision: Int64? =
            if case .applied(.failure(.responseLost(let number, _))) = cluster.result(of: put) {
                number
            } else { nil }
        #expect(revision == cluster.leader.machine.keyspace.revision.number)
        #expect(try cluster.leader.value(of: "k0") == "new")
    }

    @Test func anUnreadableResponseIsAnErrorIfNothingHasChanged() throws {
        let cluster = try ValueCluster { $0.values.responseBytesMax = 10 }
        cluster.fill()
        let read = RequestOp(request: .requestRange(RangeRequest(key: "k0")))
        let result = cluster.result(of: cluster.propose(.txn, TxnRequest(success: [read]).encoded))
        let error: KeyspaceError? =
            if case .applied(.failure(let error)) = result { error } else { nil }
        #expect(error == .value(.tooLarge(bytesMax: 10)))
    }

    @Test func theLimitOfResponsesSparesAWriteThatAsksForNoValue() throws {
        let cluster = try ValueCluster { $0.values.responseBytesMax = 10 }
        cluster.fill()
        #expect(cluster.response(to: cluster.put(touch)) != nil)
    }

    @Test func aFailedReadDecidesNothingAndIsRepeated() throws {
        let cluster = try ValueCluster { $0.values.backlogBytesMax = 500 }
        cluster.fill()
        let node = cluster.leader
        let revision = node.machine.keyspace.revision
        node.failsReads = true
        let stalled = cluster.put(touch)
        cluster.put(PutRequest(key: "behind", value: ValueCluster.value(1)))
        cluster.pass(ticks: 150)
        #expect(node.machine.stalledValue != nil && node.machine.keyspace.revision == revision)
        #expect(cluster.refusal(of: stalled) == .timedOut)
        #expect(cluster.refusal(of: cluster.put(PutRequest(key: "a"))) == .tooManyRequests)
        node.failsReads = false
        cluster.pass(ticks: 25)
        #expect(node.machine.keyspace.revision == revision.next.next)
        #expect(try node.value(of: "k0") == ValueCluster.value(0))
        #expect(cluster.refusal(of: stalled) == .timedOut)
        #expect(cluster.response(to: cluster.put(PutRequest(key: "a"))) != nil)
    }

    @Test func aStalledLeaderHandsOver() throws {
        let cluster = try ValueCluster(nodes: 3)
        cluster.fill()
        let stalled = cluster.leader
        stalled.failsReads = true
        cluster.put(touch)
        cluster.pass(ticks: 30)
        #expect(cluster.leader !== stalled)
        #expect(cluster.response(to: cluster.put(PutRequest(key: "a"))) != nil)
    }

    @Test func aSnapshotOvertakesARunningCommand() throws {
        let cluster = try ValueCluster(nodes: 3) {
            $0.raft.catchUpEntries = 0
            $0.values.backlogBytesMax = 500
        }
        cluster.fill()
        let slow = try #require(cluster.nodes.first { !$0.replica.isLeader })
        slow.holdsWorkers = true
        cluster.put(touch)
        #expect(slow.replica.raft.isApplyPaused)
        cluster.fill()
        // The leader keeps its log for a live follower for 200 ticks.
        cluster.pass(ticks: 260)
        #expect(!slow.replica.raft.isApplyPaused)
        slow.holdsWorkers = false
        cluster.pass(ticks: 5)
        #expect(slow.machine.keyspace.revision == cluster.leader.machine.keyspace.revision)
        #expect(try slow.value(of: "k5") == ValueCluster.value(5))
    }

    @Test func aLargeDeletionLeavesTheShardEvenWithoutFiles() throws {
        let cluster = try ValueCluster { ($0.values.filesFromBytes, $0.values.keysMax) = (.max, 5) }
        cluster.fill()
        cluster.propose(.deleteRange, DeleteRangeRequest(key: "k", rangeEnd: "l").encoded)
        #expect(cluster.leader.usage.offloadedCommands == 1)
        #expect(cluster.leader.machine.keyspace.keyCount == 0)
    }

    @Test func aCompactionWaitsForTheValuesOfWatches() throws {
        let cluster = try ValueCluster()
        cluster.fill()
        let node = cluster.leader
        _ = node.machine.watches.create(
            WatchCreateRequest(key: "k", rangeEnd: "l", prevKv: true),
            on: WatchStreamID(client: 1, request: 1),
            in: node.machine.keyspace
        )
        node.holdsWorkers = true
        for key: ByteSlice in ["k0", "k1"] { cluster.put(PutRequest(key: key)) }
        let request = CompactionRequest(revision: node.machine.keyspace.revision.number)
        let compaction = cluster.propose(.compact, request.encoded)
        cluster.pass(ticks: 3)
        #expect(cluster.result(of: compaction) == nil)
        node.holdsWorkers = false
        cluster.settle()
        #expect(cluster.response(to: compaction) != nil)
        #expect(node.front.events.compactMap(\.prevKv?.value) == [0, 1].map(ValueCluster.value))
    }

    @Test func aPhysicalCompactionIsAnsweredAfterItsSweep() throws {
        let cluster = try ValueCluster { $0.values.filesFromBytes = .max }
        let (node, waiter) = (cluster.leader, Waiter(client: 2, request: 1))
        for _ in 0..<3_000 { cluster.put(PutRequest(key: "a")) }
        let body = CompactionRequest(revision: 3_000, physical: true).encoded
        node.node.home.propose(.compact, body: body, to: .defaultKeyspace, for: waiter)
        while cluster.result(of: waiter) == nil, node.step() {}
        #expect(cluster.response(to: waiter) != nil)
        #expect(node.machine.keyspace.byteCount < 1_000)
    }
}
