import MartletController
import MartletModel
import MartletStorage
import Testing

@testable import MartletGroups

struct KeyMemoryTests {
    private let memory = KeyMemory(node: NodeID(1), limitBytes: 1_000)

    /// Grows a new keyspace until it is rejected, and returns its size.
    private func fill(_ group: UInt64, tenant: UInt32 = 0, on nodes: [NodeID]? = nil) -> Int {
        var claim = KeyMemory.Claim(bytes: 0, tenant: TenantID(tenant), nodes: nodes)
        while claim.bytes < 2_000, memory.extend(claim, of: GroupID(group), by: 1) > 0 {
            claim.bytes += 1
        }
        return claim.bytes
    }

    @Test func theFullestNodeOfAKeyspaceLimitsIt() {
        memory.setLimits(ofPeers: [(NodeID(2), 400)], isDivided: false)
        memory.setReported([GroupID(9): .init(bytes: 100, tenant: .default, nodes: [NodeID(2)])])
        #expect([fill(1), fill(2), fill(3, on: [NodeID(1)])] == [300, 0, 700])
        memory.setReported([GroupID(1): .init(bytes: 300, tenant: .default, nodes: nil)])
        memory.set(nil, of: GroupID(3))
        #expect(fill(2) == 100 && memory.usage.bytes == 400)
    }

    @Test func aViewCountsOnNodesWithoutItsKeyspace() {
        memory.setLimits(ofPeers: [(NodeID(2), 400)], isDivided: false)
        let claim = KeyMemory.Claim(bytes: 0, tenant: .default, nodes: [NodeID(1)])
        let added = [201, 200].map {
            memory.extend(claim, of: GroupID(1), by: $0, viewBytes: 2 * $0)
        }
        #expect(added + [memory.usage.bytes, fill(2, on: [NodeID(1)])] == [0, 200, 600, 400])
    }

    @Test func usageIsThatOfTheFullestMember() {
        memory.set(.init(bytes: 200, tenant: .default, nodes: nil), of: GroupID(1))
        #expect(memory.usedSixteenths == 3)
        memory.setLimits(ofPeers: [(NodeID(2), 400)], isDivided: false)
        #expect(memory.usedSixteenths == 8)
        memory.setBlocked(moves: [:], members: [NodeID(2)])
        #expect(memory.usedSixteenths == 3)
    }

    @Test func keysShareTheirPoolWithOtherState() {
        let pools = MemoryPools(totalBytes: 128 << 20)
        let memory = KeyMemory(node: NodeID(1), limitBytes: 48 << 20, pools: pools)
        let claim = KeyMemory.Claim(bytes: 0, tenant: .default, nodes: nil)
        let groups = PoolCharge(16 << 20, to: pools.state)
        #expect(memory.extend(claim, of: GroupID(1), by: 48 << 20) == 0)
        #expect(memory.limitBytes == 40 << 20)
        groups.set(0)
        #expect(memory.extend(claim, of: GroupID(1), by: 48 << 20) == 48 << 20)
        #expect(pools.state.usedBytes == 48 << 20)
        memory.set(nil, of: GroupID(1))
        #expect(pools.state.usedBytes == 0)
    }

    @Test func aTenantLeavesRoomForOthers() {
        memory.setLimits(ofPeers: [], isDivided: true)
        #expect([fill(1, tenant: 1), fill(2, tenant: 1), fill(3, tenant: 2)] == [500, 0, 250])
    }
}
