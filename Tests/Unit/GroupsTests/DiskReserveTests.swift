import MartletController
import MartletModel
import Testing

@testable import MartletGroups

@Suite struct DiskReserveTests {
    @Test func recordsCountTwiceUntilAMeasurementReflectsThem() {
        var reserve = DiskReserve(byteCount: 800)
        reserve.beginMeasurement(unwrittenBytes: 100)
        reserve.charge(50)
        reserve.finishMeasurement(availableBytes: 1_200)
        #expect(reserve.headroom == 200)
        reserve.charge(100)
        #expect(reserve.pressure == .normal)
        reserve.charge(1)
        #expect(reserve.pressure == .low)
    }

    @Test func pressureFollowsFreeSpaceWithHysteresis() {
        var reserve = DiskReserve(byteCount: 800)
        let pressures = [800, 799, 199, 200, 899, 900].map { available in
            reserve.finishMeasurement(availableBytes: available)
            return reserve.pressure
        }
        #expect(pressures == [.normal, .low, .exhausted, .low, .low, .normal])
    }

    @Test func keysStopBeforeTheirPendingWritesTakeTheSpaceForDeletions() {
        var reserve = DiskReserve(byteCount: 800)
        reserve.beginMeasurement(unwrittenBytes: 300)
        reserve.finishMeasurement(availableBytes: 900)
        let spaces = [100, 101, 200, 201].map { reserve.stateSpace(after: $0) }
        #expect(spaces == [.available, .scarce, .scarce, .exhausted])
        reserve.charge(101)
        #expect(reserve.stateSpace() == .scarce)
    }

    @Test func aReserveOfZeroRejectsNothing() {
        var reserve = DiskReserve(byteCount: 0)
        reserve.finishMeasurement(availableBytes: 0)
        reserve.charge(1_000)
        #expect(reserve.pressure == .normal)
    }

    /// Three nodes with one partition and a reserve of one megabyte.
    private struct Fixture {
        let cluster: ShardCluster
        let partition: GroupID
        let leader: UInt64
        let followers: [UInt64]

        init() throws {
            var settings = ShardSettings()
            settings.diskReserveBytes = 1_000_000
            let cluster = ShardCluster(nodes: 3, settings: settings)
            cluster.createTopic(replicas: 3, at: 1)
            cluster.tick(100)
            let partition = try #require(cluster[1].shard.groupIDs.max())
            let leader = try #require(cluster[1].shard.status(partition)?.leader).number
            self.cluster = cluster
            self.partition = partition
            self.leader = leader
            followers = [1, 2, 3].filter { $0 != leader }
        }

        func measure(_ availableBytes: Int, at node: UInt64) {
            cluster[node].shard.beginDiskMeasurement()
            cluster[node].shard.finishDiskMeasurement(availableBytes: availableBytes)
            cluster.settle()
        }

        func storedBytes(at node: UInt64) -> Int { cluster[node].shard.recordBytes(of: partition) }

        func acceptsRecords() -> Bool {
            let before = storedBytes(at: leader)
            cluster.produce(1, to: partition, at: leader)
            cluster.tick(5)
            return storedBytes(at: leader) > before
        }
    }

    @Test func pendingRecordsAreCountedAmongManySleepingPartitions() throws {
        var settings = ShardSettings()
        settings.diskReserveBytes = 1_000_000
        let cluster = ShardCluster(nodes: 1, settings: settings)
        let count = 4 * PartitionLimits.replicasSummedPerTick
        cluster.createTopic(partitions: count, replicas: 1, at: 1)
        cluster.tick(200)
        let shard = cluster[1].shard
        func headroom() -> Int {
            shard.beginDiskMeasurement()
            shard.finishDiskMeasurement(availableBytes: 2_000_000)
            return shard.partitions.resources.diskReserve.headroom
        }
        _ = headroom()
        let before = headroom()
        let partitions = try #require(shard.metadata?.topics.first).partitions.map(\.group)
        let written = stride(from: 0, to: count, by: 100).map { partitions[$0] }
        for partition in written { cluster.produce(1, to: partition, at: 1) }
        cluster.tick()
        // The first measurement also counts the records as recently accepted.
        _ = headroom()
        let stored = written.reduce(0) { $0 + shard.recordBytes(of: $1) }
        #expect(stored > 0)
        #expect(before - headroom() == stored)
    }

    @Test func aLowFollowerStopsProducersUntilItRecoversOrDies() throws {
        let fixture = try Fixture()
        let follower = fixture.followers[0]
        fixture.measure(900_000, at: follower)
        fixture.cluster.tick(300)
        #expect(!fixture.acceptsRecords())
        fixture.measure(2_000_000, at: follower)
        #expect(fixture.acceptsRecords())
        fixture.measure(900_000, at: follower)
        fixture.cluster[follower].isCutOff = true
        fixture.cluster.tick(60)
        #expect(fixture.acceptsRecords())
    }

    @Test func aMajorityContinuesWithoutAnExhaustedFollower() throws {
        let fixture = try Fixture()
        let follower = fixture.followers[0]
        fixture.measure(1_000, at: follower)
        #expect(fixture.acceptsRecords())
        #expect(fixture.storedBytes(at: follower) == 0)
        fixture.measure(1_000, at: fixture.followers[1])
        #expect(
            fixture.cluster[fixture.leader].shard.nodeLackingDiskSpace(for: fixture.partition)
                != nil
        )
        fixture.measure(2_000_000, at: follower)
        fixture.cluster.tick(40)
        #expect(fixture.storedBytes(at: follower) == fixture.storedBytes(at: fixture.leader))
    }

    @Test func anExhaustedLeaderHandsOverAndDoesNotTakeThePartitionBack() throws {
        let fixture = try Fixture()
        fixture.measure(1_000, at: fixture.leader)
        fixture.cluster.tick(30)
        let status = fixture.cluster[fixture.leader].shard.status(fixture.partition)
        #expect(status?.isLeader == false)
        fixture.cluster.tick(300)
        #expect(
            fixture.cluster[fixture.leader].shard.status(fixture.partition)?.term == status?.term
        )
    }
}
