import MartletController
import MartletEtcdWire
import MartletGroups
import MartletKeyspace
import MartletModel
import MartletNodeRuntime
import MartletRaftCore
import Synchronization
import Testing

@Suite struct ValueCacheTests {
    private func overwriteAndCompact(_ cluster: ValueCluster, keys: Int = 20) {
        for number in 0..<keys { cluster.put(PutRequest(key: ValueCluster.key(number))) }
        let revision = cluster.leader.machine.keyspace.revision.number
        cluster.propose(.compact, CompactionRequest(revision: revision).encoded)
        cluster.pass(ticks: 5)
    }

    @Test func aGrowingKeyspaceMovesToFilesAndThenSleeps() throws {
        let cluster = try ValueCluster(nodes: 3)
        cluster.fill(keys: 2)
        #expect(cluster.leader.machine.keyspace.valueLayout == nil)
        cluster.fill()
        cluster.pass(ticks: 40)
        for node in cluster.nodes {
            #expect(node.machine.keyspace.cachedByteCount == 2_000)
            #expect(node.usage.cachedBytes == 2_000 && !node.replica.isAwake)
            #expect(try node.value(of: "k3") == ValueCluster.value(3))
        }
    }

    @Test func aValueThatWasReadStaysUntilNewerOnesDisplaceIt() throws {
        let cluster = try ValueCluster()
        cluster.fill()
        let node = cluster.leader
        for (key, reads): (ByteSlice, UInt64) in [
            ("k0", 1), ("k0", 1), ("k1", 2), ("k2", 3), ("k0", 4),
        ] {
            _ = try node.value(of: key)
            cluster.settle()
            cluster.pass(ticks: 2)
            #expect(node.usage.reads == reads && node.usage.cachedBytes == 2_000)
        }
    }

    @Test func supersededValuesLeaveSoonAfterTheirFlushAlthoughTheCacheHasRoom() throws {
        let cluster = try ValueCluster {
            ($0.values.cacheBytes, $0.values.flushBytes) = (1 << 20, 20_000)
            $0.values.flushDelayTicks = 100
        }
        let node = cluster.leader
        cluster.fill(keys: 5)
        cluster.pass(ticks: 200)
        for _ in 0..<2 { cluster.fill(keys: 5) }
        cluster.pass(ticks: 50)
        #expect(node.replica.hasUnsavedEntries && node.usage.cachedBytes == 15_000)
        for _ in 0..<100 where node.replica.hasUnsavedEntries { cluster.pass(ticks: 1) }
        cluster.pass(ticks: 10)
        #expect(!node.replica.hasUnsavedEntries && node.usage.cachedBytes == 15_000)
        cluster.pass(ticks: 15)
        #expect(try node.value(of: "k0") == ValueCluster.value(0))
        #expect(node.usage.cachedBytes == 5_000 && node.usage.reads == 0)
        let old = try node.machine.readable().range(RangeRequest(key: "k0", revision: 2))
        #expect(old.kvs.first?.value == ValueCluster.value(0) && node.usage.reads == 1)
    }

    @Test func writesFillOnlyTheirPartOfTheCache() throws {
        let cluster = try ValueCluster {
            ($0.values.cacheBytes, $0.values.writtenBytesMax) = (1 << 20, 3_000)
            $0.values.flushBytes = 1_000
        }
        let node = cluster.leader
        cluster.fill()
        #expect(node.usage.cachedBytes == 3_000)
        for number in 0..<10 { _ = try node.value(of: ValueCluster.key(number)) }
        cluster.pass(ticks: 40)
        #expect(node.usage.cachedBytes == 13_000)
        // The values that were read stay until they are superseded.
        cluster.fill(keys: 4)
        cluster.pass(ticks: 40)
        #expect(node.usage.cachedBytes == 9_000)
    }

    @Test func readsDoNotOverfillTheCacheBetweenTicks() throws {
        let cluster = try ValueCluster()
        cluster.fill()
        for number in 0..<10 {
            _ = try cluster.leader.value(of: ValueCluster.key(number))
            cluster.settle()
        }
        #expect(cluster.leader.usage.cachedBytes == 3_000)
    }

    @Test func aReaderPinsFilesThatACompactionHasEmptied() throws {
        let cluster = try ValueCluster()
        cluster.fill()
        let node = cluster.leader
        let first = try #require(node.machine.files.files.first?.number)
        var reader: Keyspace? = node.machine.readable()
        overwriteAndCompact(cluster)
        node.machine.beginErasure()
        #expect(node.machine.erasureProgress == .needsSnapshot)
        node.node.home.engine.snapshots.request(node.replica)
        cluster.pass(ticks: 2)
        #expect(node.machine.erasureProgress == .waiting && !node.deletedFiles.contains(first))
        #expect(
            try reader?.range(RangeRequest(key: "k0")).kvs.first?.value == ValueCluster.value(0)
        )
        reader = nil
        cluster.pass(ticks: 2)
        #expect(node.machine.erasureProgress == .done && node.deletedFiles.contains(first))
    }

    @Test func aFullDiskCleansFilesThatAreHalfDead() throws {
        let cluster = try ValueCluster {
            ($0.values.filesFromBytes, $0.diskReserveBytes) = (24_000, 1 << 20)
        }
        cluster.fill()
        overwriteAndCompact(cluster, keys: 10)
        cluster.pass(ticks: 40)
        #expect(cluster.leader.machine.files.deadBytes >= 10_000)
        cluster.leader.node.storage[0].availableBytes = 1_000
        cluster.pass(ticks: 100)
        #expect(cluster.leader.machine.files.deadBytes == 0)
    }

    @Test func aStalledReaderLosesItsFiles() throws {
        let cluster = try ValueCluster { $0.values.pinTicksMax = 10 }
        cluster.fill()
        let reader = cluster.leader.machine.readable()
        overwriteAndCompact(cluster)
        cluster.pass(ticks: 10)
        #expect(throws: KeyspaceError.self) { try reader.range(RangeRequest(key: "k0")) }
    }

    @Test(arguments: [1, 16, 550, 100_000])
    func theTailsThatAreSparedFitTheCache(keyspaceCount: Int) {
        var settings = ValueSettings()
        settings.cacheBytes = 16 << 20
        // Flushes begin at half of the cache.
        let tail = settings.flushedBytesMin(
            keyspaceCount: keyspaceCount,
            unflushedBytes: settings.cacheBytes / 2,
            shardCount: 1
        )
        #expect(tail * keyspaceCount <= settings.cacheBytes / 4)
        #expect(keyspaceCount > 16 || tail >= settings.unflushedBytesMin)
    }

    @Test func aTailThatSnapshotsLeaveOutOfTheFilesStillCounts() throws {
        let cluster = try ValueCluster(flushBytesMin: 1 << 20) {
            ($0.values.cacheBytes, $0.values.unflushedBytesMin) = (8_000, 1 << 20)
        }
        let node = cluster.leader
        for _ in 0..<10 {
            cluster.fill(keys: 2)
            node.node.home.engine.snapshots.request(node.replica)
            cluster.pass(ticks: 2)
        }
        #expect(node.usage.unflushedBytes == 20_000)
    }

    @Test func writesWaitForASlowFlush() throws {
        let cluster = try ValueCluster { $0.values.excessBytesMax = 2_000 }
        cluster.fill()
        let node = cluster.leader
        node.holdsSnapshots = true
        cluster.fill()
        #expect(node.replica.raft.isApplyPaused && node.usage.cachedBytes <= 5_000)
        node.holdsSnapshots = false
        cluster.pass(ticks: 10)
        #expect(node.machine.keyspace.revision == Revision(41))
    }

    @Test func failingFlushesRejectPutsButNotDeletions() throws {
        let cluster = try ValueCluster { $0.values.excessBytesMax = 2_000 }
        cluster.fill()
        cluster.leader.failsSaves = true
        cluster.fill()
        #expect(cluster.refusal(of: cluster.put(PutRequest(key: "a"))) == .tooManyRequests)
        let deletion = cluster.propose(.deleteRange, DeleteRangeRequest(key: "k0").encoded)
        #expect(cluster.response(to: deletion) != nil)
        cluster.leader.failsSaves = false
        cluster.pass(ticks: 25)
        #expect(cluster.response(to: cluster.put(PutRequest(key: "a"))) != nil)
    }

    @Test(arguments: [false, true])
    func aCommandThatDependsOnAValueIsSavedSoon(keepsValue: Bool) throws {
        let cluster = try ValueCluster { $0.values.cacheBytes = 1 << 20 }
        cluster.fill()
        cluster.put(PutRequest(key: "k0", ignoreValue: keepsValue))
        cluster.pass(ticks: 105)
        #expect(cluster.leader.replica.hasUnsavedEntries != keepsValue)
    }

    @Test(arguments: [false, true], [1, 1 << 20])
    func aCleanStopSavesTheKeyspaceUnlessTheDiskHangs(hangs: Bool, bytesMin: Int) throws {
        let cluster = try ValueCluster {
            ($0.values.cacheBytes, $0.values.checkpointBytesMin) = (1 << 20, bytesMin)
        }
        cluster.fill()
        let node = cluster.leader
        let hasStopped = Mutex(false)
        node.holdsSnapshots = hangs
        node.node.runtime.beginShutdown(transfersLeadership: false) {
            hasStopped.withLock { $0 = true }
        }
        cluster.pass(ticks: hangs ? 110 : 5)
        #expect(hasStopped.withLock { $0 })
        #expect(node.replica.hasUnsavedEntries == hangs)
    }
}
