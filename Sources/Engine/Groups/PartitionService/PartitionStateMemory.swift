public import MartletController
internal import MartletModel
internal import MartletStorage
public import MartletStreams
internal import Synchronization

/// A node's budget for what its partitions remember of producers, aborted transactions and share groups.
///
/// Every replica is charged, and a leader keeps out of its log what would add state beyond its own node's
/// budget. Applying the log never depends on it. All shards of a node share this object.
public final class PartitionStateMemory: Sendable {
    /// What one replica holds.
    struct Charge {
        fileprivate var bytes = 0
        fileprivate var holder = BudgetHolder.soleTenant
        var reservations = ProducerReservations()

        /// A reservation counts once per replica, because their nodes cannot see each other's.
        var replicaCount = 1

        fileprivate func bytes(of kind: PartitionStateKind, in partition: Partition) -> Int {
            let reserved = kind == .producers ? reservations.count * replicaCount : 0
            return partition.memoryBytes(of: kind) + reserved * kind.itemBytes
        }
    }

    /// What a partition may hold of each kind without a charge, so that others cannot make it unusable.
    static let freeBytes = 2 << 10

    /// The unfinished records that a share group may always have in a partition.
    private static let locksMin: Int32 = 4

    /// False if nothing is ever rejected.
    public let isLimited: Bool

    private let bytesMax: Int
    private let poolCharge: PoolCharge
    private let tally: Mutex<BudgetTally>

    /// Whether a quarter is used; below that every holder has ample room, and a batch takes no lock.
    private let isFilling = Atomic(false)
    private let rejections = Atomic<UInt64>(0)

    init(limitBytes: Int, in pool: MemoryPool = MemoryPools().state) {
        bytesMax = limitBytes
        poolCharge = PoolCharge(to: pool)
        isLimited = limitBytes < .max
        tally = Mutex(BudgetTally(limit: limitBytes))
    }

    public var usedBytes: Int { tally.withLock { $0.used } }

    public var usage: BudgetTally { tally.withLock { $0 } }

    public var rejectionCount: UInt64 { rejections.load(ordering: .relaxed) }

    /// Follows the room that other state leaves in the pool.
    func tick() { update { _ in } }

    /// Brings a replica's charge up to date.
    func recount(_ charge: inout Charge, of partition: Partition, for holder: BudgetHolder) {
        let bytes = PartitionStateKind.allCases.reduce(0) {
            $0 + max(0, charge.bytes(of: $1, in: partition) - Self.freeBytes)
        }
        set(bytes, for: holder, in: &charge)
    }

    func release(_ charge: inout Charge) { set(0, for: charge.holder, in: &charge) }

    /// Returns false for a command that would add state beyond the holder's share.
    func admits(_ payload: ByteSlice, to partition: Partition, charged charge: Charge) -> Bool {
        guard isFilling.load(ordering: .relaxed) else { return true }
        let added = Self.state(addedBy: payload, to: partition, charge.reservations)
        return hasRoom(for: added, in: partition, charge)
    }

    /// Charges a producer that the partition does not know; false if that exceeds the holder's share.
    func reserve(_ id: ProducerID, in partition: Partition, charged charge: inout Charge) -> Bool {
        guard isLimited, partition.producer(id) == nil else { return true }
        guard charge.reservations.contains(id) || hasRoom(for: [.producers], in: partition, charge)
        else { return false }
        charge.reservations.insert(id)
        recount(&charge, of: partition, for: charge.holder)
        return true
    }

    /// The rules for a group's next acquisition, with no more locks than the holder has room for.
    ///
    /// Locks leave a quarter of the budget free, because fewer of them only slow a queue.
    public func limit(
        _ rules: ShareRules,
        for share: SharePartition,
        in partition: Partition,
        of holder: BudgetHolder
    ) -> ShareRules {
        let (own, recordBytes) = (Int(share.unfinishedCount), Self.recordBytes)
        let free = Self.freeBytes - max(partition.memoryBytes(of: .shareRecords), own * recordBytes)
        let room = tally.withLock {
            holder.available(limit: $0.limit / 4 * 3, used: $0.used, held: $0.held(by: holder))
        }
        let count = own + (max(0, free) + max(0, room)) / recordBytes
        var rules = rules
        rules.locksMax = min(rules.locksMax, max(Self.locksMin, Int32(clamping: count)))
        return rules
    }

    /// Charges the new records of an acquisition that is not applied yet; a negative count releases them.
    public func addPending(recordCount: Int64, for holder: BudgetHolder) {
        guard recordCount != 0 else { return }
        update { $0.add(Int(recordCount) * Self.recordBytes, for: holder) }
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
            ? min(milliseconds, StreamLimits.producerIdleMillisecondsMin) : milliseconds
        if wanted != partition.configuration {
            return partition.highWatermark > .zero ? wanted : nil
        }
        return isCharged && partition.wouldExpireProducers(at: time) ? wanted : nil
    }

    private static var recordBytes: Int { PartitionStateKind.shareRecords.itemBytes }

    private func hasRoom(
        for kinds: [PartitionStateKind],
        in partition: Partition,
        _ charge: Charge
    ) -> Bool {
        guard kinds.contains(where: { charge.bytes(of: $0, in: partition) >= Self.freeBytes }),
            tally.withLock({ $0.available(to: charge.holder) <= 0 })
        else { return true }
        rejections.add(1, ordering: .relaxed)
        return false
    }

    private func set(_ bytes: Int, for holder: BudgetHolder, in charge: inout Charge) {
        guard bytes != charge.bytes || holder != charge.holder else { return }
        update {
            $0.add(-charge.bytes, for: charge.holder)
            $0.add(bytes, for: holder)
        }
        (charge.bytes, charge.holder) = (bytes, holder)
    }

    private func update(_ change: (inout BudgetTally) -> Void) {
        tally.withLock {
            change(&$0)
            $0.limit = poolCharge.limit(upTo: bytesMax, holding: $0.used)
            isFilling.store($0.used >= $0.limit / 4, ordering: .relaxed)
        }
    }

    private static func state(
        addedBy payload: ByteSlice,
        to partition: Partition,
        _ reservations: ProducerReservations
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
        let isNew = producer == nil && !reservations.contains(batch.producerID)
        var added: [PartitionStateKind] = isNew ? [.producers] : []
        // An abort cannot be rejected, so the transaction needs room when it begins.
        if batch.attributes.isTransactional, producer?.transactionStart == nil {
            added.append(.abortedTransactions)
        }
        return added
    }
}
