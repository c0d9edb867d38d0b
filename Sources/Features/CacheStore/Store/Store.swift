public import MartletController
internal import MartletFormats
public import MartletModel
internal import Synchronization

/// The keys of all tenants on one node, under one memory limit.
///
/// A full store evicts from the tenant that holds the most, so a tenant can use all the memory while it
/// is alone, and neither loses keys nor is refused while it is below an equal share. The store reads no clock:
/// `now` is in milliseconds since the Unix epoch.
///
/// Each thread uses its own *view* of the same keys. The store takes no locks: a caller must have every
/// ``Stripe`` to itself, or within ``confined(to:_:)`` those that it names.
public final class Store {
    public struct Counters: Sendable, Equatable {
        public var hits: UInt64 = 0
        public var misses: UInt64 = 0
        public var evicted: UInt64 = 0
        public var expired: UInt64 = 0

        /// Writes that were rejected for lack of room, or because their key would have become too large.
        public var oversized: UInt64 = 0

        mutating func add(_ other: Counters) {
            hits += other.hits
            misses += other.misses
            evicted += other.evicted
            expired += other.expired
            oversized += other.oversized
        }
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

    /// The keys that sampling passes over before it takes what it has.
    private static let stepsPerEviction = 1_024

    /// A tenant loses one in this many of its keys or bytes before the tenants are ranked again.
    private static let evictedShare = 64
    private static let victimTicks = 50 * EvictionPolicy.ticksPerMillisecond

    /// The entries that one call of `maintain` examines, frees or expires, at most; about a millisecond each.
    private static let examinedPerStep = 50_000
    private static let removedPerStep = 5_000

    /// A container with more elements is freed in steps.
    private static let freedAtOnceMax = 64

    public let limitBytes: Int

    /// The size of one key with its value or elements.
    public let entryBytesMax: Int

    /// The reply of one command or transaction, and what a payload of `RESTORE` may expand to.
    public var replyBytesMax = Batch.replyBytesMax

    /// The size of a new string or element; stored ones can have up to `valueBytesMax`.
    public var stringBytesMax = valueBytesMax

    /// The keys, values and indexes, including dropped tables that are not freed yet.
    public var usedBytes: Int { memory.usedBytes }

    /// Reads `usedBytes` on any thread, without the store's lock.
    public var usageReader: @Sendable () -> Int { { [memory] in memory.usedBytes } }

    /// Whether this view has grown the store and has yet to make room, which may take all stripes.
    public private(set) var owesEviction = false

    /// The bytes that commands have padded, searched or returned in batches.
    ///
    /// It wraps around.
    public internal(set) var workBytes = 0

    /// The hits and misses that were counted through this view.
    var lookups = KeyCounts()

    /// The bytes that commands have stored although their requests did not carry them: padding and copies.
    ///
    /// It wraps around.
    public internal(set) var generatedBytes = 0

    /// `workBytes` at the start of the current command, and of its transaction or script if it has one.
    var commandStartWork = 0
    var unitStartWork: Int?

    /// While this is set, the store may exceed its limit.
    var defersEviction = false {
        didSet { evict() }
    }

    /// The same, for a caller that runs whole units.
    var isPinned = false {
        didSet { evict() }
    }

    /// The subscribers that a script's `PUBLISH` counts.
    var audience: Audience?

    /// The rows whose keys a scratch store works on.
    var rows: RowSet?

    var policy: EvictionPolicy
    private var lastVersion: Int64
    let stripes: [Stripe]
    private let memory: StoreMemory

    /// A bit for each stripe that may be used now; nil for all.
    private var confinement: UInt64?

    /// The tenant that evictions are taken from, for as long as it holds more than `floor` bytes.
    private var victim: (tenant: TenantID, floor: Int, until: UInt64)?
    private var maintainedCount = 0

    /// `stripeCount` is a power of two up to 64.
    ///
    /// A store that is not `isPartitioned` is cheaper for a few keys, but has no operations on partitions.
    public convenience init(
        limitBytes: Int,
        entryBytesMax: Int? = nil,
        policy: EvictionPolicy,
        stripeCount: Int = 1,
        isPartitioned: Bool = true
    ) {
        precondition(stripeCount.nonzeroBitCount == 1 && stripeCount <= 64, "invalid stripe count")
        let (memory, tables) = (
            StoreMemory(), isPartitioned ? CacheOwnership.partitionCount / stripeCount : 1
        )
        let stripes = (0..<stripeCount).map { _ in Stripe(tablesPerDatabase: tables, in: memory) }
        self.init(stripes, memory, limitBytes, entryBytesMax ?? limitBytes / 2, policy)
    }

    private init(
        _ stripes: [Stripe],
        _ memory: StoreMemory,
        _ limitBytes: Int,
        _ entryBytesMax: Int,
        _ policy: EvictionPolicy
    ) {
        self.stripes = stripes
        self.memory = memory
        self.limitBytes = limitBytes
        self.entryBytesMax = entryBytesMax
        self.policy = policy
        // Versions of an earlier process or of another view must not match.
        lastVersion = Int64(self.policy.random(below: 1 << 62))
    }

    /// Returns a view of the same keys for another thread.
    public func makeView() -> Store {
        let view = Store(stripes, memory, limitBytes, entryBytesMax, policy.fork())
        view.audience = audience
        (view.replyBytesMax, view.stringBytesMax) = (replyBytesMax, stringBytesMax)
        return view
    }

    /// Has each change of a key wake the clients that wait for it; it precedes the first command.
    public func serve(_ audience: Audience) {
        self.audience = audience
        for stripe in stripes { stripe.blocked = audience.blocked }
    }

    public var stripeCount: Int { stripes.count }

    public func stripe(of partition: Int) -> Int { partition & (stripes.count - 1) }

    /// Runs commands on single keys of the stripes whose bits are in `mask`; see ``owesEviction``.
    public func confined<Result>(to mask: UInt64, _ body: () -> Result) -> Result {
        if stripes.count > 1 { confinement = mask }
        defer { confinement = nil }
        return body()
    }

    /// Whether a write may have to be refused, which only `makeRoom(for:)` can tell.
    public var isFull: Bool { policy.kind == .expiring && usedBytes > limitBytes }

    /// Whether not even a tenant below its share, nor a handover, may add keys.
    var isOverdrawn: Bool { usedBytes / 2 > limitBytes }

    /// The tenants that have keys, or keys under `WATCH`.
    public var tenants: [TenantID] { Set(stripes.lazy.flatMap(\.spaces.keys)).sorted() }

    public var keyCount: Int { stripes.lazy.flatMap(\.spaces.values).reduce(0) { $0 + $1.count } }

    public func usage(of tenant: TenantID) -> (keys: Int, bytes: Int) {
        stripes.reduce(into: (keys: 0, bytes: 0)) { sum, stripe in
            guard let space = stripe.spaces[tenant] else { return }
            sum = (sum.keys + space.count, sum.bytes + space.byteCount)
        }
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

    /// Caches the value of a backed key, unless it is too large.
    public func putCopy(_ value: Value, at key: CacheKey, of tenant: TenantID, now: Int64) {
        guard key.bytes.count + value.bytes.count <= entryBytesMax else { return }
        withKey(key, of: tenant, now: now) { slot in
            slot.set(value.bytes, expiresAt: value.expiresAt)
            slot.update { $0.isCopy = true }
        }
    }

    /// Returns whether there was one.
    public func dropCopy(of key: CacheKey, of tenant: TenantID) -> Bool {
        withKey(key, of: tenant, now: 0) { slot in
            guard slot.entry?.isCopy == true else { return false }
            slot.remove()
            return true
        }
    }

    /// Removes some of a tenant's keys in one partition; `isRemoved` also gets whether the key is a copy.
    public func removeKeys(
        in partition: Int,
        of tenant: TenantID,
        where isRemoved: (CacheKey, Bool) -> Bool
    ) {
        for database in CacheKey.databases() where table(partition, in: database, of: tenant) != nil
        {
            withTable(partition, in: database, of: tenant) { space, table in
                for position in (0..<table.count).reversed() {
                    let key = CacheKey(
                        table.entries[position].key,
                        partition: partition,
                        database: database
                    )
                    guard isRemoved(key, table.entries[position].isCopy) else { continue }
                    discard(space.remove(at: position, from: table))
                }
            }
        }
    }

    /// Returns a key's version for `WATCH`, or nil if too many keys are being watched.
    func watch(_ key: CacheKey, of tenant: TenantID, now: Int64) -> Int64? {
        lastVersion += 1
        return withKey(key, of: tenant, now: now) { slot in
            let (space, bytesMax) = (slot.space, limitBytes / 16 / stripeCount)
            guard space.watches[key] != nil || space.watches.makeRoom(bytesMax: bytesMax, now: now)
            else { return nil }
            if space.watches[key] == nil { space.tally.changeLog?.note(key) }
            return space.watches.watch(key, fresh: lastVersion, now: now)
        }
    }

    /// Deletes a tenant's keys in one database, or in all.
    func clear(_ database: UInt8?, of tenant: TenantID) {
        for case let space? in stripes.map({ $0.spaces[tenant] }) {
            let formerBytes = space.byteCount
            for table in space.removeTables(in: database) { addGarbage(.hash(table)) }
            memory.add(space.byteCount - formerBytes)
        }
    }

    /// Forgets a tenant's keys and their versions, and returns the number of those that were no copies.
    @discardableResult
    public func drop(_ tenant: TenantID) -> Int {
        let count = tables(of: tenant).reduce(0) { $0 + $1.table.count - $1.table.copyCount }
        clear(nil, of: tenant)
        for stripe in stripes { stripe.removeSpace(of: tenant) }
        return count
    }

    /// Also forgets the counters of a deleted tenant.
    public func remove(_ tenant: TenantID) {
        drop(tenant)
        for stripe in stripes { stripe.retireCounters(of: tenant) }
    }

    /// Frees dropped tables and expired keys for a bounded time; it should run many times a second.
    public func maintain(now: Int64) {
        var budget = 4 * Self.removedPerStep
        while budget > 0, hasGarbage { budget -= collectGarbage(budget) }
        let all = stripes.flatMap { stripe in stripe.spaces.keys.sorted().map { (stripe, $0) } }
        budget = Self.examinedPerStep
        for _ in all where budget > 0 {
            let (stripe, tenant) = all[maintainedCount % all.count]
            let space = stripe.space(of: tenant)
            maintainedCount += 1
            removeExpired(from: space, now: now, budget: &budget)
            if space.isUnused { stripe.removeSpace(of: tenant) }
        }
    }

    /// Evicts what this view has added beyond the limit.
    public func evict() {
        guard owesEviction, !defersEviction, !isPinned else { return }
        while usedBytes > limitBytes {
            if let confinement {
                guard makeRoom(within: confinement) else { return }
            } else if !makeRoom() {
                break
            }
        }
        owesEviction = false
    }

    func table(_ partition: Int, in database: UInt8 = 0, of tenant: TenantID) -> EntryTable? {
        stripes[stripe(of: partition)].spaces[tenant].flatMap {
            $0.table($0.index(of: partition, in: database))
        }
    }

    /// Takes over a container that no key refers to any longer.
    func discard(_ container: Container?) {
        guard let container, container.count > Self.freedAtOnceMax else { return }
        if case .stored = container { return }
        if let log = container.undoLog { return log.discarded.append(container) }
        addGarbage(container)
        owesEviction = true
    }

    func withKey<Result>(
        _ key: CacheKey,
        of tenant: TenantID,
        now: Int64,
        _ body: (inout KeySlot) -> Result
    ) -> Result {
        withTable(key.partition, in: key.database, of: tenant) { space, table in
            var slot = KeySlot(key, in: table, of: space, store: self, now: now)
            return body(&slot)
        }
    }

    /// Answers `GET` without the references and the accounting of a `KeySlot`, as it changes no size.
    ///
    /// It returns false, and does nothing, if the key has expired or is a collection.
    func get(_ key: CacheKey, of tenant: TenantID, now: Int64, reply: inout RESPWriter) -> Bool {
        let space = space(for: key.partition, of: tenant)
        guard let table = space.table(space.index(of: key.partition, in: key.database)),
            let position = table.position(of: key)
        else {
            noteLookup(isHit: false, in: space)
            reply.null()
            return true
        }
        guard table.entries[position].container == nil, !table.entries[position].isExpired(at: now)
        else { return false }
        noteLookup(isHit: true, in: space)
        table.touch(at: position, by: &policy, now: now)
        reply.bulk(table.entries[position].value)
        return true
    }

    private func space(for partition: Int, of tenant: TenantID) -> TenantSpace {
        let number = stripe(of: partition)
        precondition(mayUse(stripe: number), "another thread may use the stripe")
        return stripes[number].space(of: tenant)
    }

    func mayUse(stripe number: Int) -> Bool { (confinement ?? .max) >> number & 1 == 1 }

    /// Runs `body` with one of a tenant's tables, and then evicts what exceeds the limit.
    private func withTable<Result>(
        _ partition: Int,
        in database: UInt8,
        of tenant: TenantID,
        _ body: (TenantSpace, EntryTable) -> Result
    ) -> Result {
        let space = space(for: partition, of: tenant)
        let formerBytes = space.byteCount
        let result = space.withTable(space.index(of: partition, in: database)) { body(space, $0) }
        let growth = space.byteCount - formerBytes
        if growth != 0 { memory.add(growth) }
        if growth > 0 { owesEviction = true }
        evict()
        return result
    }

    private var hasGarbage: Bool { memory.garbageCount.load(ordering: .relaxed) > 0 }

    private func addGarbage(_ container: Container) {
        memory.add(container.byteCount)
        memory.garbageCount.add(1, ordering: .relaxed)
        stripes[confinement?.trailingZeroBitCount ?? 0].garbage.append(container)
    }

    /// Returns the number of entries that it has freed, or one if there were none.
    private func collectGarbage(_ limit: Int) -> Int {
        guard let stripe = stripes.first(where: { !$0.garbage.isEmpty }),
            let container = stripe.garbage.popLast()
        else { return 1 }
        let (place, step) = (stripe.garbage.count, min(limit, container.count, Self.freedAtOnceMax))
        var count = step
        memory.add(-container.byteCount)
        container.dismantle(step) { nested in
            count += min(nested.count, Self.freedAtOnceMax)
            discard(nested)
        }
        if container.count > 0 {
            memory.add(container.byteCount)
            stripe.garbage.insert(container, at: place)
        } else {
            memory.garbageCount.subtract(1, ordering: .relaxed)
        }
        return max(1, count)
    }

    private func removeExpired(from space: TenantSpace, now: Int64, budget: inout Int) {
        let formerBytes = space.byteCount
        space.watches.maintain(now: now)
        for _ in space.tables.indices where budget > 0 {
            let (index, cursor) = space.expiryCursor
            var next: UInt64 = 0
            budget -= 1
            if let table = space.tables[index], table.dueCount > 0 {
                let range = table.scanRange(from: cursor, count: Self.removedPerStep)
                budget -= range.count
                space.withTable(index) { table in
                    for position in range.reversed() where table.entries[position].isDue(at: now) {
                        let key = CacheKey(table.entries[position].key, database: table.database)
                        // This removes a key that has expired.
                        var slot = KeySlot(key, in: table, of: space, store: self, now: now)
                        let count = 1 + (budget > 0 ? slot.reclaim(limit: Self.removedPerStep) : 0)
                        budget -= count * (Self.examinedPerStep / Self.removedPerStep)
                    }
                }
                next = UInt64(range.lowerBound)
            }
            space.expiryCursor = (next == 0 ? (index + 1) % space.tables.count : index, next)
        }
        memory.add(space.byteCount - formerBytes)
    }
}

// Eviction. Each stripe may give up its share of the victim's keys by itself. Once it has, its writes sample
// all stripes, so a hash tag cannot make it lose hot keys while other stripes keep cold ones.
extension Store {
    /// Evicts what it may, and returns whether the tenant can add to its keys; under confinement, it always can.
    func makeRoom(for tenant: TenantID) -> Bool {
        guard isFull, confinement == nil else { return true }
        owesEviction = true
        evict()
        guard isFull else { return true }
        let others = tenants.count { $0 != tenant && usage(of: $0).keys > 0 }
        return !isOverdrawn && usage(of: tenant).bytes < limitBytes / (others + 1) && others > 0
    }

    private func evictableCount(in space: TenantSpace) -> Int {
        policy.kind == .expiring ? space.transientCount : space.count
    }

    private func hasEvictableKeys(_ tenant: TenantID) -> Bool {
        stripes.contains { $0.spaces[tenant].map(evictableCount) ?? 0 > 0 }
    }

    /// Frees something, or returns false if there is nothing to free.
    private func makeRoom() -> Bool {
        guard !hasGarbage else { return collectGarbage(16) > 0 }
        guard let tenant = chooseVictim() else { return false }
        guard stripes.count > 1 else {
            evictKey(from: CollectionOfOne(stripes[0].space(of: tenant)))
            return true
        }
        let space = evictKey(from: stripes.compactMap { $0.spaces[tenant] })
        let stripe = stripes.first { $0.allowance?.space === space }
        stripe?.allowance?.keys -= 1
        guard stripe == nil || stripes.reduce(0, { $0 + ($1.allowance?.keys ?? 0) }) <= 0 else {
            return true
        }
        for stripe in stripes {
            stripe.allowance = stripe.spaces[tenant].map {
                .init(
                    space: $0,
                    floor: $0.byteCount - $0.byteCount / Self.evictedShare,
                    keys: evictableCount(in: $0) / Self.evictedShare
                )
            }
        }
        return true
    }

    private func makeRoom(within mask: UInt64) -> Bool {
        guard mask != 0, !hasGarbage else { return false }
        let stripe = stripes[mask.trailingZeroBitCount]
        guard let allowance = stripe.allowance, allowance.keys > 0,
            evictableCount(in: allowance.space) >= Self.evictedShare,
            allowance.space.byteCount > allowance.floor
        else { return makeRoom(within: mask & (mask - 1)) }
        stripe.allowance?.keys -= 1
        evictKey(from: CollectionOfOne(allowance.space))
        return true
    }

    /// Evicts the worst of a uniform sample of the spaces' keys, and returns the space that had it.
    @discardableResult
    private func evictKey(from spaces: some Collection<TenantSpace>) -> TenantSpace {
        let count = spaces.reduce(0) { $0 + evictableCount(in: $1) }
        var worst: (space: TenantSpace, index: Int, position: Int, rank: (UInt8, UInt64))?
        var (samples, skipsLeft, steps) = (0, 8 * Self.samplesPerEviction, 0)
        while samples < (steps < Self.stepsPerEviction ? Self.samplesPerEviction : 1) {
            var (number, place) = (policy.random(below: count), spaces.startIndex)
            while case let size = evictableCount(in: spaces[place]), number >= size {
                number -= size
                spaces.formIndex(after: &place)
            }
            let (index, position) =
                policy.kind == .expiring
                ? spaces[place].locateTransient(
                    from: policy.random(below: spaces[place].count),
                    steps: &steps
                )
                : spaces[place].locate(number)
            guard let table = spaces[place].tables[index] else {
                preconditionFailure("sizes are wrong")
            }
            // Passing the entry would retain its bytes, at the cost of a cache miss.
            let rank = policy.rank(
                frequency: table.entries[position].frequency,
                lastUsed: table.entries[position].lastUsed
            )
            // The key that was just written stays, even if LFU ranks it lowest.
            if rank.1 == policy.clock, skipsLeft > 0, count > 1 {
                skipsLeft -= 1
                continue
            }
            samples += 1
            if worst.map({ rank < $0.rank }) ?? true {
                worst = (spaces[place], index, position, rank)
            }
        }
        guard let (space, index, position, _) = worst else {
            preconditionFailure("nothing was sampled")
        }
        let formerBytes = space.byteCount
        space.withTable(index) { discard(space.remove(at: position, from: $0)) }
        memory.add(space.byteCount - formerBytes)
        space.tally.counters.evicted += 1
        return space
    }

    private func chooseVictim() -> TenantID? {
        if let victim, policy.clock < victim.until, hasEvictableKeys(victim.tenant),
            usage(of: victim.tenant).bytes > victim.floor
        {
            return victim.tenant
        }
        let sizes = tenants.map { (tenant: $0, usage: usage(of: $0)) }.filter { $0.usage.keys > 0 }
        let share = min(limitBytes / max(1, sizes.count), sizes.map(\.usage.bytes).max() ?? 0)
        let largest = sizes.filter { $0.usage.bytes >= share && hasEvictableKeys($0.tenant) }.max {
            ($0.usage.bytes, $0.tenant) < ($1.usage.bytes, $1.tenant)
        }
        guard let (tenant, (_, bytes)) = largest else { return nil }
        victim = (tenant, bytes - bytes / Self.evictedShare, policy.clock &+ Self.victimTicks)
        return tenant
    }
}

extension ByteSlice {
    public func hasPrefix(_ prefix: ByteSlice) -> Bool {
        prefix.isEmpty || count >= prefix.count && self[0..<prefix.count] == prefix
    }
}
