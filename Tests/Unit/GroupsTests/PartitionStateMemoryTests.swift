import MartletController
import MartletModel
import MartletStreams
import Testing

@testable import MartletGroups

struct PartitionStateMemoryTests {
    private static let day: Int64 = 86_400_000

    /// A partition whose commands pass the budget, as on a leader.
    private struct Leader {
        let memory: PartitionStateMemory
        var holder = BudgetHolder.soleTenant
        var partition = Partition()
        var charge = PartitionStateMemory.Charge()

        func admits(_ kind: CommandKind, _ body: ByteSlice) -> Bool {
            let header = CommandHeader(kind: kind, origin: NodeID(1), sequence: 1, time: .zero)
            return memory.admits(
                body.withUnsafeBytes { header.payload($0) },
                to: partition,
                charged: charge
            )
        }

        mutating func reserve(_ number: Int64) -> Bool {
            memory.reserve(ProducerID(number), in: partition, charged: &charge)
        }

        /// Returns how many new records the group got.
        mutating func acquire(for group: String) -> Int64 {
            guard let before = partition.share(of: ByteSlice(group)) else { return 0 }
            let rules = memory.limit(ShareRules(), for: before, in: partition, of: holder)
            let span = ShareSpan(before.endOffset..<partition.highWatermark, isDeliverable: true)
            _ = share(group, .acquire(member: "m", [span], rules))
            return (partition.share(of: ByteSlice(group))?.endOffset ?? .zero) - before.endOffset
        }

        mutating func produce(as producer: ProducerID) -> Bool {
            var builder = BatchBuilder()
            if producer != .none { builder.sign(producer, ProducerEpoch(0), baseSequence: 0) }
            builder.add(key: nil, value: "v", timestamp: 1)
            guard admits(.append, builder.batch) else { return false }
            _ = partition.append(builder.batch, epoch: LeaderEpoch(1), at: .zero)
            memory.recount(&charge, of: partition, for: holder)
            return true
        }

        /// Returns how many producers were admitted.
        mutating func fill() -> Int {
            (0..<500 as Range<Int64>).count { produce(as: ProducerID($0)) }
        }

        mutating func share(_ group: String, _ action: ShareCommand.Action) -> Bool {
            let command = ShareCommand(group: ByteSlice(group), epoch: LeaderEpoch(1), action)
            guard admits(command.commandKind, command.encoded) else { return false }
            _ = partition.apply(sharing: command, epoch: LeaderEpoch(1), at: .zero)
            memory.recount(&charge, of: partition, for: holder)
            return true
        }

        /// Runs a retention check in each minute, and returns how many proposed a command.
        mutating func check(minutes: Range<Int64>) -> Int {
            minutes.count { minute in
                let time = GroupTime(minute * 60_000)
                let wanted = memory.configuration(
                    for: partition,
                    of: holder,
                    producerExpiration: day,
                    at: time
                )
                guard let wanted else { return false }
                _ = partition.apply(.configure(wanted), epoch: LeaderEpoch(1), at: time)
                memory.recount(&charge, of: partition, for: holder)
                return true
            }
        }
    }

    /// Room for 100 producers, beyond the eight that each partition may have.
    private let memory = PartitionStateMemory(limitBytes: 25_600)

    @Test func aFullBudgetRejectsOnlyNewProducers() {
        var (first, second) = (Leader(memory: memory), Leader(memory: memory))
        let counts = [first.fill(), second.fill()]
        let others = [first.produce(as: ProducerID(0)), first.produce(as: .none)]
        #expect(counts == [108, 8] && others == [true, true])
        memory.release(&first.charge)
        let later = second.fill()
        #expect(later == 108)
    }

    @Test func aTenantLeavesRoomForOthers() {
        var first = Leader(memory: memory, holder: .tenant(TenantID(1)))
        var second = Leader(memory: memory, holder: .tenant(TenantID(2)))
        let counts = [first.fill(), second.fill()]
        #expect(counts == [58, 33])
    }

    @Test func shareGroupsCountUntilTheyAreDeleted() {
        var leader = Leader(memory: memory)
        let count = (0..<100).count { leader.share("g\($0)", .initialize(.zero, stamp: 1)) }
        let results = [
            leader.share("g0", .delete(stamp: 2)), leader.share("new", .reset(.zero, stamp: 2)),
        ]
        #expect(count == 54 && results == [true, true])
    }

    @Test func acknowledgementsThatSplitLocksAreChargedBeforehand() {
        var leader = Leader(memory: memory)
        for _ in 0..<500 { _ = leader.produce(as: .none) }
        for group in ["g", "late"] { _ = leader.share(group, .initialize(.zero, stamp: 1)) }
        let counts = [
            leader.acquire(for: "g"), leader.acquire(for: "g"), leader.acquire(for: "late"),
        ]
        #expect(counts == [166, 0, 4])
        let charged = memory.usedBytes
        let releases = stride(from: Int64(0), to: 166, by: 2).map {
            ShareAcknowledgement(Offset($0)..<Offset($0 + 1), .release)
        }
        _ = leader.share("g", .acknowledge(member: "m", releases, lockMilliseconds: 1_000))
        #expect(leader.partition.share(of: "g")?.ranges.count == 166)
        #expect(memory.usedBytes == charged && charged < 25_600)
        _ = leader.share("g", .delete(stamp: 2))
        #expect(memory.usedBytes == 0)
    }

    @Test func acquisitionsInFlightTakeTheirRoom() {
        var leader = Leader(memory: memory)
        for _ in 0..<200 { _ = leader.produce(as: .none) }
        _ = leader.share("g", .initialize(.zero, stamp: 1))
        memory.addPending(recordCount: 100, for: .soleTenant)
        let count = leader.acquire(for: "g")
        #expect(count == 66)
    }

    @Test func reservationsCountPerReplicaUntilTheyExpire() {
        var leader = Leader(memory: memory)
        leader.charge.replicaCount = 3
        let count = (0..<100).count { leader.reserve($0) }
        let others = [
            leader.reserve(0), leader.produce(as: ProducerID(99)),
            leader.produce(as: ProducerID(0)),
        ]
        #expect(count == 36 && others == [true, false, true])
        for remaining in [36, 0] {
            leader.charge.reservations.expire()
            #expect(leader.charge.reservations.count == remaining)
        }
    }

    @Test func idleProducersExpireEarlyWhileMemoryIsShort() {
        var leader = Leader(memory: memory)
        _ = leader.fill()
        let early = leader.check(minutes: 0..<15)
        #expect(early == 1 && memory.usedBytes == 25_600)
        let late = leader.check(minutes: 15..<60)
        #expect(late == 2 && memory.usedBytes == 0)
        #expect(leader.partition.configuration.producerExpirationMilliseconds == Self.day)
    }

    @Test func anIdlePartitionExpiresItsProducersOnTime() {
        var leader = Leader(memory: PartitionStateMemory(limitBytes: 1 << 20))
        _ = leader.fill()
        let counts = [leader.check(minutes: 0..<1_440), leader.check(minutes: 1_440..<1_500)]
        #expect(counts == [0, 1] && leader.memory.usedBytes == 0)
    }
}
