internal import MartletCacheStore
internal import MartletClientCore
internal import MartletController
internal import MartletEnvironment
internal import MartletEtcdWire
internal import MartletModel
internal import MartletOperations

/// Removes a keyspace's expired keys, and keeps the cache from filling it with values, history or leases.
actor KeyspaceUpkeep {
    /// Also the least history that a compaction keeps while there is room.
    private static let interval = Duration.seconds(5)

    /// The writes after which leases are swept, or more if a sweep is costly.
    private static let sweepWritesMin = 32

    /// The intervals after which a single write is enough: ten minutes.
    private static let sweepIntervalsMax = 120
    private static let allowanceNanoseconds: UInt64 = 1_000_000_000

    /// How far ahead the deadlines of leases are known.
    private static let horizonMilliseconds: Int64 = 600_000

    private let name: String
    private let backing: Backing

    /// What may be written before the keyspace is measured again.
    private var allowance = (bytes: 0, until: Instant.zero)
    private var writtenRevision: Int64 = 0
    private var compactedRevision: Int64 = 0
    private var sinceSweep = (writes: 0, intervals: 0)
    private var sweepCost = 0

    /// The deadlines of the keyspace's leases up to the horizon, as listed in a tenure and granted since.
    private var deadlines: Set<Int64> = []
    private var listed: (tenure: UInt64, horizon: Int64)?

    init(_ name: String, of backing: Backing) { (self.name, self.backing) = (name, backing) }

    private var node: CacheNode { backing.node }

    /// `compacts` says whether the rule of one of the keys asks for that.
    func noteWrites(_ count: Int, at revision: Int64, compacts: Bool) {
        sinceSweep.writes += count
        if compacts { writtenRevision = revision }
    }

    func noteLeases(until granted: Set<Int64>) {
        let horizon = node.now().milliseconds + Self.horizonMilliseconds
        deadlines.formUnion(granted.filter { $0 <= horizon })
    }

    /// Throws unless the writes, after the unflushed bytes, leave an eighth of the quota to etcd clients.
    func requireRoom(
        for writes: [KeyspaceCalls.Write],
        after unflushed: Int,
        _ calls: KeyspaceCalls
    ) async throws {
        var needed = 0
        for case (let key, let value?) in writes {
            needed += key.count + value.bytes.count + Limits.revisionBytes
        }
        guard needed > 0 else { return }
        if needed > allowance.bytes || node.now().instant >= allowance.until {
            allowance.bytes = 0
            var room = try await measureRoom(calls) - unflushed
            if room < needed {
                try await calls.compact(upTo: calls.currentRevision())
                room = try await measureRoom(calls) - unflushed
            }
            guard room >= needed else { throw CommandError.noRoom }
            // etcd clients and other keyspaces use the same room.
            allowance = (room / 32, node.now().instant + Self.allowanceNanoseconds)
        }
        allowance.bytes -= needed
    }

    /// Runs until it is cancelled; what fails is tried again.
    func run() async {
        await withDiscardingTaskGroup { tasks in
            tasks.addTask { await self.tidy() }
            let step = Duration.milliseconds(ExpiryLease.stepMilliseconds / 2)
            while (try? await Runtime.sleep(for: step)) != nil {
                if let tenure = backing.tenure { try? await revokeExpiredLeases(in: tenure) }
            }
        }
    }

    /// A lease's own time starts again after each restart or election, so it cannot be relied on.
    private func revokeExpiredLeases(in tenure: UInt64) async throws {
        let now = node.now().milliseconds
        let isListed = listed.map { $0.tenure == tenure && now < $0.horizon } ?? false
        guard !isListed || deadlines.contains(where: { $0 < now }) else { return }
        let client = try await KeyspaceCalls(name, of: backing).flushing.client
        if !isListed {
            let leases = try await client.call(LeaseLeasesRequest()).leases
            noteLeases(until: Set(leases.map { ExpiryLease.deadline(of: $0.id) }).subtracting([0]))
            listed = (tenure, now + Self.horizonMilliseconds)
        }
        for deadline in deadlines.filter({ $0 < now }).sorted() {
            do throws(ClientError) {
                try await client.call(LeaseRevokeRequest(id: ExpiryLease.id(for: deadline)))
            } catch {
                guard error.reason == .leaseNotFound else { throw error }
            }
            deadlines.remove(deadline)
        }
    }

    private func tidy() async {
        while case let aged = writtenRevision, (try? await Runtime.sleep(for: Self.interval)) != nil
        {
            if aged != compactedRevision,
                (try? await KeyspaceCalls(name, of: backing).compact(upTo: aged)) != nil
            {
                compactedRevision = aged
            }
            sinceSweep.intervals += 1
            let (covered, isOverdue) = (
                sinceSweep.writes, sinceSweep.intervals >= Self.sweepIntervalsMax
            )
            guard covered >= (isOverdue ? 1 : max(Self.sweepWritesMin, sweepCost)),
                let client = try? await KeyspaceCalls(name, of: backing).client,
                let result = try? await LeaseSweep(client: client).run(now: node.now().milliseconds)
            else { continue }
            sweepCost = result.cost
            sinceSweep = (sinceSweep.writes - covered + result.spared, 0)
        }
    }

    /// The bytes that the cache may add.
    private func measureRoom(_ calls: KeyspaceCalls) async throws -> Int {
        let status = try await calls.client.call(StatusRequest())
        if !status.errors.isEmpty {
            let active = try await calls.client.call(AlarmRequest(action: .get)).alarms
            if active.contains(where: { $0.alarm == .noSpace }) { return 0 }
        }
        let storage = await backing.local.metadata()?.tenancy[backing.tenant]?.quotas[.storageBytes]
        let own = status.dbSizeQuota > 0 ? Int(status.dbSizeQuota) : Int.max
        let total = Int(clamping: storage ?? UInt64.max)
        let elsewhere = backing.bytesElsewhere[name] ?? 0
        return min(own - own / 8, total - total / 8 - elsewhere) - Int(status.dbSize)
    }
}
