internal import MartletBytes
public import MartletController
internal import MartletModel
internal import MartletReplication
public import MartletStreams
internal import Synchronization

/// A node's budget for what its partitions remember of producers, aborted transactions and share groups.
///
/// Every replica is charged, and a leader keeps out of its log what would add state beyond its own node's
/// budget. Applying the log never depends on it. All shards of a node share this object.
public final class PartitionStateMemory: Sendable {
    /// What one replica holds.
    struct Charge: Equatable {
        var bytes = 0
        var holder = BudgetHolder.soleTenant
    }

    /// What a partition may hold of each kind without a charge, so that others cannot make it unusable.
    static let freeBytes = 2 << 10

    /// A share group's unfinished records in a partition while the budget is full, and if its ranges are charged.
    private static let locksWhenFull: Int32 = 100
    private static let locksWhenCharged: Int32 = 4

    private let tally: Mutex<BudgetTally>

    /// Whether a quarter is used; below that every holder has ample room, and a batch takes no lock.
    private let isFilling = Atomic(false)
    private let rejections = Atomic<UInt64>(0)

    init(limitBytes: Int) { tally = Mutex(BudgetTally(limit: limitBytes)) }

    public var usedBytes: Int { tally.withLock { $0.used } }

    public var usage: BudgetTally { tally.withLock { $0 } }

    public var rejectionCount: UInt64 { rejections.load(ordering: .relaxed) }

    /// Brings a replica's charge up to date.
    func recount(_ charge: inout Charge, of partition: Partition, for holder: BudgetHolder) {
        let bytes = PartitionStateKind.allCases.reduce(0) {
            $0 + max(0, partition.memoryBytes(of: $1) - Self.freeBytes)
        }
        replace(&charge, with: Charge(bytes: bytes, holder: holder))
    }

    func release(_ charge: inout Charge) { replace(&charge, with: Charge()) }

    /// Returns false for a command that would add state beyond the holder's share.
    func admits(_ payload: ByteSlice, to partition: Partition, for holder: BudgetHolder) -> Bool {
        guard isFilling.load(ordering: .relaxed),
            Self.state(addedBy: payload, to: partition)
                .contains(where: { partition.memoryBytes(of: $0) >= Self.freeBytes }),
            tally.withLock({ $0.available(to: holder) <= 0 })
        else { return true }
        rejections.add(1, ordering: .relaxed)
        return false
    }

    /// The rules for an acquisition, with fewer locks while the holder has no room.
    ///
    /// Acknowledgements split ranges and cannot be rejected, so it is new records that wait.
    public func limit(
        _ rules: ShareRules,
        in partition: Partition,
        for holder: BudgetHolder
    ) -> ShareRules {
        guard isFilling.load(ordering: .relaxed), tally.withLock({ $0.available(to: holder) <= 0 })
        else { return rules }
        let isCharged = partition.memoryBytes(of: .shareRanges) >= Self.freeBytes
        var rules = rules
        rules.locksMax = min(rules.locksMax, isCharged ? Self.locksWhenCharged : Self.locksWhenFull)
        return rules
    }

    /// The configuration that a leader should propose so that idle producers expire, if any.
    ///
    /// Once the holder has used half of its share, they expire as early as in a partition that is full.
    func configuration(
        for partition: Partition,
        of holder: BudgetHolder,
        producerExpiration milliseconds: Int64,
        at time: GroupTime
    ) -> PartitionConfiguration? {
        let isCharged = partition.memoryBytes(of: .producers) >= Self.freeBytes
        let isShort = isCharged && tally.withLock { $0.available(to: holder) < $0.held(by: holder) }
        var wanted = partition.configuration
        wanted.producerExpirationMilliseconds =
            isShort
            ? min(milliseconds, MartletStreams.Limits.producerIdleMillisecondsMin) : milliseconds
        if wanted != partition.configuration {
            return partition.highWatermark > .zero ? wanted : nil
        }
        return isCharged && partition.wouldExpireProducers(at: time) ? wanted : nil
    }

    private func replace(_ charge: inout Charge, with new: Charge) {
        guard charge != new else { return }
        let old = exchange(&charge, with: new)
        tally.withLock {
            $0.add(-old.bytes, for: old.holder)
            $0.add(new.bytes, for: new.holder)
            isFilling.store($0.used >= $0.limit / 4, ordering: .relaxed)
        }
    }

    private static func state(
        addedBy payload: ByteSlice,
        to partition: Partition
    ) -> [PartitionStateKind] {
        guard let kind = try? CommandHeader(decoding: payload).kind else { return [] }
        if kind.isShareChange {
            guard let command = try? ShareCommand(decoding: CommandHeader.body(of: payload)),
                partition.share(of: command.group) == nil
            else { return [] }
            switch command.action {
            case .initialize, .reset: return [.shareGroups]
            case .acquire, .acknowledge, .releaseAll, .archive, .expire, .delete: return []
            }
        }
        guard kind == .append || kind == .changePartition,
            let batch = FirstBatchGuard.batch(in: payload), batch.producerID != .none
        else { return [] }
        let producer = partition.producer(batch.producerID)
        var added: [PartitionStateKind] = producer == nil ? [.producers] : []
        // An abort cannot be rejected, so the transaction needs room when it begins.
        if batch.attributes.isTransactional, producer?.transactionStart == nil {
            added.append(.abortedTransactions)
        }
        return added
    }
}
