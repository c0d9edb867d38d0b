internal import MartletBytes
internal import MartletCacheStore
internal import MartletClientCore
internal import MartletController
internal import MartletEnvironment
internal import MartletEtcdWire
internal import MartletKeyspaceModel
internal import MartletModel
internal import MartletNodeClient

/// Keeps one node's writes to a backed prefix from filling the keyspace with values, history or leases.
actor KeyspaceUpkeep {
    /// Also the least history that a compaction keeps while there is room.
    private static let interval = Duration.seconds(5)

    /// The writes after which leases are swept, or more if a sweep is costly.
    private static let sweepWritesMin = 32

    /// The intervals after which a single write is enough: ten minutes.
    private static let sweepIntervalsMax = 120
    private static let allowanceNanoseconds: UInt64 = 1_000_000_000

    private let backing: Backing
    private let node: CacheNode
    private let local: LocalNode

    /// What may be written before the keyspace is measured again.
    private var allowance = (bytes: 0, until: Instant.zero)
    private var writtenRevision: Int64 = 0
    private var compactedRevision: Int64 = 0
    private var sinceSweep = (writes: 0, intervals: 0)
    private var sweepCost = 0

    init(_ backing: Backing, on node: CacheNode, via local: LocalNode) {
        self.backing = backing
        self.node = node
        self.local = local
    }

    /// `compacts` says whether the rule of one of the keys allows that.
    func noteWrites(_ count: Int, at revision: Int64, compacts: Bool) {
        sinceSweep.writes += count
        if compacts { writtenRevision = revision }
    }

    /// What the writes add to the keyspace.
    static func growth(by writes: [KeyspaceCalls.Write]) -> Int {
        var sum = 0
        for case (let key, let value?) in writes {
            sum += key.count + value.bytes.count + CommitLimits.revisionBytes
        }
        return sum
    }

    /// Throws unless these bytes, after the writes in `buffer`, leave an eighth of the quota to etcd clients.
    func requireRoom(
        for needed: Int,
        after buffer: WriteBuffer,
        compacts: Bool,
        _ calls: KeyspaceCalls
    ) async throws {
        guard needed > 0 else { return }
        if needed > allowance.bytes || node.now().instant >= allowance.until {
            allowance.bytes = 0
            let unflushed = buffer.byteCount + buffer.writes.count * CommitLimits.revisionBytes
            var room = try await measureRoom(calls) - unflushed
            if room < needed, compacts {
                try await calls.compact(upTo: calls.currentRevision())
                room = try await measureRoom(calls) - unflushed
            }
            guard room >= needed else { throw CommandError.noRoom }
            // Other nodes and prefixes use the same room.
            allowance = (room / 32, node.now().instant + Self.allowanceNanoseconds)
        }
        allowance.bytes -= needed
    }

    /// Runs until it is cancelled; what fails is tried again after the next interval.
    func run() async {
        while case let aged = writtenRevision, (try? await Runtime.sleep(for: Self.interval)) != nil
        {
            if aged != compactedRevision,
                (try? await backing.keyspace().compact(upTo: aged)) != nil
            {
                compactedRevision = aged
            }
            sinceSweep.intervals += 1
            let isOverdue = sinceSweep.intervals >= Self.sweepIntervalsMax
            guard sinceSweep.writes >= (isOverdue ? 1 : max(Self.sweepWritesMin, sweepCost))
            else { continue }
            try? await sweepLeases(backing.keyspace())
        }
    }

    private func sweepLeases(_ calls: KeyspaceCalls) async throws {
        // A sweep reads all leases of the keyspace, whichever prefix has granted them.
        let target = LeaseSweep.Target(tenant: backing.tenant, keyspace: backing.rule.keyspace)
        guard node.state.withLock({ $0.sweptKeyspaces.insert(target).inserted }) else { return }
        defer { node.state.withLock { _ = $0.sweptKeyspaces.remove(target) } }
        let covered = sinceSweep.writes
        let sweep = LeaseSweep(client: calls.client, operationsMax: backing.operationsMax)
        guard let result = try await sweep.run(now: node.now().milliseconds) else { return }
        sweepCost = result.cost
        sinceSweep = (sinceSweep.writes - covered + result.spared, 0)
    }

    /// The bytes that the cache may add.
    private func measureRoom(_ calls: KeyspaceCalls) async throws -> Int {
        let status = try await calls.client.call(StatusRequest())
        if !status.errors.isEmpty {
            let active = try await calls.client.call(AlarmRequest(action: .get)).alarms
            if active.contains(where: { $0.alarm == .noSpace }) { return 0 }
        }
        let storage = await local.metadata()?.tenancy[backing.tenant]?.quotas[.storageBytes]
        let own = status.dbSizeQuota > 0 ? Int(status.dbSizeQuota) : Int.max
        let total = Int(clamping: storage ?? UInt64.max)
        return min(own - own / 8, total - total / 8 - backing.bytesElsewhere) - Int(status.dbSize)
    }
}
