internal import MartletController
public import MartletModel
public import MartletStorage
internal import Synchronization

/// The budgets that all shards of a node share: memory, disk space and snapshot bandwidth.
///
/// Only admission and the timing of flushes depend on them, never replicated state. Shards may therefore see
/// each other's updates in any order.
public final class NodeResources: Sendable {
    /// What a shard publishes at its ticks.
    struct Usage {
        /// The partitions that had records in memory at the last shortage.
        var recordHolders = 0

        /// The bytes that will be written without further input.
        var unwrittenBytes = 0

        var isSendingSnapshots = false
    }

    public let shardCount: Int
    public let pools: MemoryPools

    /// Nil if keys may take any amount of memory.
    public let keyMemory: KeyMemory?
    public let stateMemory: PartitionStateMemory
    let coordination = CoordinationActivity()
    let heldLogs = HeldLogs()
    let writeLoad = WriteLoad()
    private let recordBytesInMemory = Atomic(0)
    private let recordBytesInCache = Atomic(0)

    /// The part of `recordBytes` that each tenant holds; empty unless budgets are divided.
    private let recordBytesByTenant = Mutex<[TenantID: Int]>([:])
    private let usage: Mutex<[Usage]>
    private let reserve: Mutex<DiskReserve>

    /// A copy of the reserve's pressure, which every produce request reads.
    private let pressure = Atomic(DiskPressure.normal.rawValue)

    /// `diskReserveBytes` is the free space that records may not use; zero reserves nothing.
    public init(
        shardCount: Int,
        diskReserveBytes: Int,
        keyMemory: KeyMemory? = nil,
        partitionStateBytes: Int = .max,
        pools: MemoryPools = MemoryPools()
    ) {
        precondition(shardCount > 0, "a node has at least one shard")
        self.shardCount = shardCount
        self.keyMemory = keyMemory
        stateMemory = PartitionStateMemory(limitBytes: partitionStateBytes, in: pools.state)
        self.pools = pools
        usage = Mutex(Array(repeating: Usage(), count: shardCount))
        reserve = Mutex(DiskReserve(byteCount: diskReserveBytes))
    }

    /// The bytes of records that all shards have charged to the record budget.
    public var recordBytes: Int { recordBytesInMemory.load(ordering: .relaxed) }

    /// The further bytes in every shard's `RecordCache`.
    public var cachedRecordBytes: Int { recordBytesInCache.load(ordering: .relaxed) }

    public var diskPressure: DiskPressure {
        DiskPressure(rawValue: pressure.load(ordering: .relaxed)) ?? .normal
    }

    /// The free bytes above the disk's reserve; negative inside it.
    public var diskHeadroom: Int { diskReserve.headroom }

    /// The bytes that must be freed to end the disk pressure.
    public var diskShortage: Int { diskPressure == .normal ? 0 : diskReserve.shortage }

    /// A shard's part of the node's snapshot bandwidth, which is divided among the shards that are sending.
    public func snapshotRate(of shard: ShardID, isSending: Bool, nodeBytesPerSecond: Int) -> Int {
        usage.withLock { usage in
            usage[shard.number].isSendingSnapshots = isSending
            let senders = usage.count(where: \.isSendingSnapshots) + (isSending ? 0 : 1)
            return nodeBytesPerSecond / senders
        }
    }

    var diskReserve: DiskReserve { reserve.withLock { $0 } }

    func recordBytes(of tenant: TenantID) -> Int {
        recordBytesByTenant.withLock { $0[tenant] ?? 0 }
    }

    func addRecordBytes(_ count: Int, for holder: BudgetHolder) {
        recordBytesInMemory.add(count, ordering: .relaxed)
        guard count != 0, case .tenant(let tenant) = holder else { return }
        recordBytesByTenant.withLock {
            let held = $0[tenant, default: 0] + count
            $0[tenant] = held == 0 ? nil : held
        }
    }

    func addCachedRecordBytes(_ count: Int) { recordBytesInCache.add(count, ordering: .relaxed) }

    /// Publishes one shard's value, and returns the sum over all shards.
    @discardableResult
    func publish(_ value: Int, as field: WritableKeyPath<Usage, Int>, of shard: ShardID) -> Int {
        usage.withLock { usage in
            usage[shard.number][keyPath: field] = value
            return usage.reduce(0) { $0 + $1[keyPath: field] }
        }
    }

    func updateReserve(_ body: (inout DiskReserve) -> Void) {
        reserve.withLock { reserve in
            body(&reserve)
            pressure.store(reserve.pressure.rawValue, ordering: .relaxed)
        }
    }
}
