import MartletModel
import MartletNodeSettings
import MartletSystemEnvironment
import Testing

@testable import MartletNode

struct ShardPlacementTests {
    private func counts(_ service: ListenerConfiguration.Service, connections: Int) -> [Int] {
        let placement = ConnectionPlacement(for: service, shardCount: 3)
        var counts = [0, 0, 0]
        for _ in 0..<connections { counts[placement.assign().number] += 1 }
        return counts
    }

    @Test func fewConnectionsKeepCoordinationAndBulkTrafficApart() {
        #expect(counts(.etcd, connections: 8) == [8, 0, 0])
        #expect(counts(.kafka, connections: 8) == [0, 4, 4])
    }

    @Test func manyConnectionsSpreadOverAllShards() {
        #expect(counts(.etcd, connections: 308) == [108, 100, 100])
        #expect(counts(.kafka, connections: 316) == [100, 108, 108])
        #expect(counts(.http, connections: 300) == [300, 0, 0])
    }

    @Test func aClosedConnectionFreesItsPlace() {
        let placement = ConnectionPlacement(for: .kafka, shardCount: 3)
        let (first, second) = (placement.assign(), placement.assign())
        placement.release(second)
        #expect(first != second && placement.assign() == second)
    }

    @Test func theScarcestResourceLimitsTheDefault() {
        let ample = ShardCapacity(
            cpuCount: 4,
            memoryBytes: 16 << 30,
            descriptorLimit: 65_536,
            diskBytes: nil
        )
        func count(_ change: (inout ShardCapacity) -> Void) -> Int {
            var capacity = ample
            change(&capacity)
            return capacity.shardCount
        }
        #expect(ample.shardCount == 3 && count { $0.cpuCount = 2 } == 1)
        #expect(count { $0.cpuCount = 64 } == 8)
        #expect(count { $0.cpuCount = 0 } == 1)
        #expect(count { $0.memoryBytes = 512 << 20 } == 2)
        #expect(count { $0.descriptorLimit = 256 } == 1)
        #expect(count { $0.diskBytes = 64 << 20 } == 1)
        #expect(SettingLimits.shards.upperBound == ShardLayout.shardCountMax)
    }
}
