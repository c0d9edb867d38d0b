public import MartletBytes
public import MartletController
internal import MartletModel

/// The keys of all tenants on one node, under one memory limit.
///
/// A full store evicts from the tenant that holds the most, so a tenant can use all the memory while it
/// is alone, and never loses keys to others while it is below an equal share. The store reads no clock:
/// `now` is in milliseconds since the Unix epoch.
public final class Store {
    public struct Counters: Sendable, Equatable {
        public var hits: UInt64 = 0
        public var misses: UInt64 = 0
        public var evicted: UInt64 = 0
        public var expired: UInt64 = 0

        /// Writes that were rejected because their key would have become too large.
        public var oversized: UInt64 = 0

        mutating func add(_ other: Counters) {
            hits += other.hits
            misses += other.misses
            evicted += other.evicted
            expired += other.expired
            oversized += other.oversized
        }
    }

    /// A tenant's counters, which outlive its keys.
    final class Tally {
        var counters = Counters()
    }

    /// A string and when it expires.
    public struct Value: Sendable, Equatable {
        public var bytes: ByteSlice

        /// Zero if it does not expire.
        public var expiresAt: Int64

        public init(_ bytes: ByteSlice, expiresAt: Int64 = 0) {
            self.bytes = bytes
            self.expiresAt = expiresAt
        }
    }

    public static let valueBytesMax = 16 << 20

    private static let samplesPerEviction = 8

    /// The entries that one call of `maintain` examines, frees or expires, at most; about a millisecond each.
    private static let examinedPerStep = 50_000
    private static let removedPerStep = 5_000

    /// A container with more elements is freed in steps.
    private static let freedAtOnceMax = 64

    public let limitBytes: Int

    /// The size of one key with its value or elements.
    public let entryBytesMax: Int

    /// The keys, values and indexes, including dropped tables that are not freed yet.
    public private(set) var usedBytes = 0

    /// All that the store has ever grown by, whatever it has freed since.
    public private(set) var allocatedBytes = 0

    /// The bytes that commands have padded, searched or returned in batches.
    ///
    /// It wraps around.
    public internal(set) var workBytes = 0

    /// `workBytes` at the start of the current command, and of its transaction or script if it has one.
    var commandStartWork = 0
    var unitStartWork: Int?

    /// Whether a batch's replies are so large that it replaces further long ones by an error.
    var discardsLongReplies = false

    /// While this is set, the store may exceed its limit.
    var defersEviction = false {
        didSet { evict() }
    }

    var policy: EvictionPolicy
    var lastVersion: Int64
    private var spaces: [TenantID: TenantSpace] = [:]
    private(set) var tallies: [TenantID: Tally] = [:]

    /// The counters of deleted tenants, without which the node's sums would fall.
    private(set) var retiredCounters = Counters()
    private var lastSpace: (tenant: TenantID, space: TenantSpace)?

    /// Dropped tables and large values, which are freed in steps.
    private var garbage: [Container] = []

    /// The tenant that evictions are taken from, for as long as it holds more than `floor` bytes.
    private var victim: (space: TenantSpace, floor: Int)?
    private var lastMaintained: TenantID?

    public init(limitBytes: Int, entryBytesMax: Int? = nil, policy: EvictionPolicy) {
        self.limitBytes = limitBytes
        self.entryBytesMax = entryBytesMax ?? limitBytes / 2
        self.policy = policy
        // Versions of an earlier process must not match.
        lastVersion = Int64(self.policy.random(below: 1 << 62))
    }

    public var keyCount: Int { spaces.values.reduce(0) { $0 + $1.count } }

    public func usage(of tenant: TenantID) -> (keys: Int, bytes: Int) {
        (spaces[tenant]?.count ?? 0, spaces[tenant]?.byteCount ?? 0)
    }

    /// Whether the key is present; this does not count as an access.
    public func contains(_ key: CacheKey, of tenant: TenantID, now: Int64) -> Bool {
        withKey(key, of: tenant, now: now) { $0.exists }
    }

    public func value(of key: CacheKey, of tenant: TenantID, now: Int64) -> Value? {
        withKey(key, of: tenant, now: now) { slot in
            slot.entry.map { Value($0.value, expiresAt: $0.expiresAt) }
        }
    }

    /// Stores a string, or removes the key if `value` is nil or too large; returns whether it was present.
    @discardableResult
    public func put(_ value: Value?, at key: CacheKey, of tenant: TenantID, now: Int64) -> Bool {
        withKey(key, of: tenant, now: now) { slot in
            let existed = slot.exists
            if let value, key.bytes.count + value.bytes.count <= entryBytesMax {
                slot.set(value.bytes, expiresAt: value.expiresAt)
            } else {
                slot.remove()
            }
            return existed
        }
    }

    /// Removes a tenant's keys in one partition of database 0 that begin with any of the prefixes.
    public func removeKeys(
        withPrefixes prefixes: [ByteSlice],
        in partition: Int,
        of tenant: TenantID
    ) {
        guard table(partition, of: tenant) != nil else { return }
        withTable(partition, of: tenant) { space, table in
            for position in (0..<table.count).reversed()
            where prefixes.contains(where: table.entries[position].key.hasPrefix) {
                discard(space.remove(at: position, from: table))
            }
        }
    }

    /// Drops a partition and returns the number of its keys; nil means all databases, or all tenants.
    @discardableResult
    public func drop(partition: Int, in database: UInt8? = nil, of tenant: TenantID? = nil) -> Int {
        let affected = tenant.map { spaces[$0].map { [$0] } ?? [] } ?? Array(spaces.values)
        var count = 0
        for space in affected {
            usedBytes -= space.byteCount
            for database in CacheKey.databases(database) {
                guard let table = space.removeTable(TenantSpace.index(of: partition, in: database))
                else { continue }
                usedBytes += table.byteCount
                count += table.count
                garbage.append(.hash(table))
            }
            usedBytes += space.byteCount
        }
        return count
    }

    /// Forgets the keys and counters of a deleted tenant.
    public func remove(_ tenant: TenantID) {
        for partition in 0..<CacheOwnership.partitionCount {
            drop(partition: partition, of: tenant)
        }
        removeSpace(of: tenant)
        if let tally = tallies.removeValue(forKey: tenant) { retiredCounters.add(tally.counters) }
    }

    /// Frees dropped tables and expired keys for a bounded time; it should run many times a second.
    public func maintain(now: Int64) {
        victim = nil
        var budget = 4 * Self.removedPerStep
        while budget > 0, !garbage.isEmpty { budget -= collectGarbage(budget) }
        let tenants = spaces.keys.sorted()
        let first = lastMaintained.flatMap { last in tenants.firstIndex { $0 > last } } ?? 0
        budget = Self.examinedPerStep
        for tenant in tenants[first...] + tenants[..<first] where budget > 0 {
            lastMaintained = tenant
            removeExpired(of: tenant, now: now, budget: &budget)
            if spaces[tenant]?.isUnused == true { removeSpace(of: tenant) }
        }
    }

    func table(_ partition: Int, in database: UInt8 = 0, of tenant: TenantID) -> EntryTable? {
        spaces[tenant]?.table(TenantSpace.index(of: partition, in: database))
    }

    /// Takes over a container that no key refers to any longer.
    func discard(_ container: Container?) {
        guard let container, container.count > Self.freedAtOnceMax else { return }
        if let log = container.undoLog { return log.discarded.append(container) }
        usedBytes += container.byteCount
        garbage.append(container)
    }

    /// Runs `body` with one of a tenant's tables, and then evicts what exceeds the limit.
    func withTable<Result>(
        _ index: Int,
        of tenant: TenantID,
        _ body: (TenantSpace, EntryTable) -> Result
    ) -> Result {
        let space = space(of: tenant)
        let formerBytes = space.byteCount
        let result = space.withTable(index) { body(space, $0) }
        let growth = space.byteCount - formerBytes
        usedBytes += growth
        if growth > 0 { allocatedBytes &+= growth }
        evict()
        return result
    }

    func withKey<Result>(
        _ key: CacheKey,
        of tenant: TenantID,
        now: Int64,
        _ body: (inout KeySlot) -> Result
    ) -> Result {
        withTable(TenantSpace.index(of: key.partition, in: key.database), of: tenant) {
            space,
            table in
            var slot = KeySlot(key, in: table, of: space, store: self, now: now)
            return body(&slot)
        }
    }

    private func evict() {
        while usedBytes > limitBytes, !defersEviction, makeRoom() { continue }
    }

    func space(of tenant: TenantID) -> TenantSpace {
        if let lastSpace, lastSpace.tenant == tenant { return lastSpace.space }
        let space = spaces[tenant] ?? TenantSpace(tally: tallies[tenant] ?? Tally())
        if spaces.updateValue(space, forKey: tenant) == nil {
            usedBytes += space.byteCount
            tallies[tenant] = space.tally
        }
        lastSpace = (tenant, space)
        return space
    }

    private func removeSpace(of tenant: TenantID) {
        usedBytes -= spaces.removeValue(forKey: tenant)?.byteCount ?? 0
        (lastSpace, victim) = (nil, nil)
    }

    /// Returns the number of entries that it has freed, or one if there were none.
    private func collectGarbage(_ limit: Int) -> Int {
        guard let container = garbage.popLast() else { return 1 }
        let (place, step) = (garbage.count, min(limit, container.count, Self.freedAtOnceMax))
        var count = step
        usedBytes -= container.byteCount
        container.dismantle(step) { nested in
            count += min(nested.count, Self.freedAtOnceMax)
            discard(nested)
        }
        if container.count > 0 {
            usedBytes += container.byteCount
            garbage.insert(container, at: place)
        }
        return max(1, count)
    }

    private func removeExpired(of tenant: TenantID, now: Int64, budget: inout Int) {
        guard let space = spaces[tenant] else { return }
        for _ in space.tables.indices where budget > 0 {
            let (index, cursor) = space.expiryCursor
            var next: UInt64 = 0
            budget -= 1
            if let table = space.tables[index], table.expiringCount > 0 {
                let range = table.scanRange(from: cursor, count: Self.removedPerStep)
                let count = removeExpired(in: range, index, of: tenant, now: now)
                budget -= range.count + count * (Self.examinedPerStep / Self.removedPerStep)
                next = UInt64(range.lowerBound)
            }
            space.expiryCursor = (
                next == 0 ? (index + 1) % space.tables.count : index, next
            )
        }
    }

    private func removeExpired(
        in range: Range<Int>,
        _ index: Int,
        of tenant: TenantID,
        now: Int64
    ) -> Int {
        withTable(index, of: tenant) { space, table in
            let formerCount = table.count
            for position in range.reversed() where table.entries[position].isExpired(at: now) {
                discard(space.remove(at: position, from: table))
            }
            space.tally.counters.expired += UInt64(formerCount - table.count)
            return formerCount - table.count
        }
    }

    /// Frees something, or returns false if there is nothing to free.
    private func makeRoom() -> Bool {
        guard garbage.isEmpty else { return collectGarbage(16) > 0 }
        guard let space = chooseVictim() else { return false }
        var worst: (index: Int, position: Int, rank: (UInt8, UInt64))?
        var samples = 0
        while samples < Self.samplesPerEviction {
            let (index, position) = space.locate(policy.random(below: space.count))
            guard let table = space.tables[index] else {
                preconditionFailure("sizes are wrong")
            }
            let rank = policy.rank(of: table.entries[position])
            // The key that was just written stays, even if LFU ranks it lowest.
            guard rank.1 != policy.clock || space.count == 1 else { continue }
            samples += 1
            if worst.map({ rank < $0.rank }) ?? true { worst = (index, position, rank) }
        }
        guard let worst else { return false }
        usedBytes -= space.byteCount
        space.withTable(worst.index) { table in
            discard(space.remove(at: worst.position, from: table))
        }
        usedBytes += space.byteCount
        space.tally.counters.evicted += 1
        return true
    }

    private func chooseVictim() -> TenantSpace? {
        if let victim, victim.space.count > 0, victim.space.byteCount > victim.floor {
            return victim.space
        }
        let ranked = spaces.filter { $0.value.count > 0 }
            .sorted { ($0.value.byteCount, $0.key) > ($1.value.byteCount, $1.key) }
        guard let largest = ranked.first?.value else { return nil }
        // Taking a small part at a time saves ranking the tenants for every eviction.
        victim = (largest, largest.byteCount - largest.byteCount / 64)
        return largest
    }
}

extension ByteSlice {
    public func hasPrefix(_ prefix: ByteSlice) -> Bool {
        count >= prefix.count && self[0..<prefix.count] == prefix
    }
}
