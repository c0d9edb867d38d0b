internal import MartletBytes
internal import MartletCacheScripts
internal import MartletController
internal import MartletRESPWire

/// Runs a unit at its coordinator on copies of its keys, and turns the changes into writes.
///
/// A script may use keys that have not been copied. They count as absent for the rest of that run, which
/// serves only to discover more of them, and the unit runs again once they are here.
final class Workspace: ScriptScope {
    /// What the runs of one unit may copy in total, and what it may write.
    private static let bytesMax = 64 << 20
    private static let runsMax = 64

    /// Beyond this average, a script is taken to loop because it has got wrong answers.
    private static let usesOfMissingKeyMax = 32

    /// A script that needs more runs probably fails at each key that is missing.
    private static let runsBeforeReadingAhead = 4
    private static let tooLarge = CommandError(
        "ERR not executed: the command needs too much data from other nodes or undeclared keys: "
            + "declare all keys, and give them one hash tag"
    )

    enum Result {
        case needsReads
        case needsAllKeys
        case writes([Operation])
    }

    private struct Listing: Hashable {
        let pattern: ByteSlice
        let database: UInt8
    }

    /// Whether the coordinator locks all of the tenant's keys instead of the declared ones.
    private(set) var locksAllKeys = false

    /// Checks that the backed keys are as they were when they were copied.
    private(set) var guards: [Operation] = []

    /// The replies of the latest run.
    private(set) var replies: [ByteSlice] = []
    private(set) var surcharge = Surcharge.zero

    /// What the unit keeps between its runs, or after the last one.
    private(set) var heldBytes = 0

    let operations: [Operation]
    private let batch: Batch
    private let context: any CoordinatorContext
    private let lockedForWriting: Set<CacheKey>
    private var copies: [CacheKey: ByteSlice] = [:]
    private var listings: [Listing: [ByteSlice]] = [:]
    private var wantedKeys: Set<CacheKey>
    private var wantedListing: Listing?
    private var budget = ScriptBudget()
    private var spent = (runs: 0, bytes: 0, work: 0)

    /// The current run's store and time, and the former versions of the keys that it may have written.
    private var scratch: Store
    private var now: Int64 = 0
    private var versions: [CacheKey: ByteSlice] = [:]
    private var usesOfMissingKeys = 0

    init(_ operations: [Operation], of batch: Batch, in context: any CoordinatorContext) {
        self.operations = operations
        self.batch = batch
        self.context = context
        let uses = operations.flatMap { $0.uses(permittedIn: context) }
        wantedKeys = Set(uses.map(\.key))
        lockedForWriting = Set(uses.filter { $0.access.contains(.write) }.map(\.key))
        scratch = Self.makeStore(context, seed: 0)
    }

    /// Whether the runs so far may have throttled the tenant, so that starting again would not help.
    var isCostly: Bool {
        budget.spentNanoseconds > 10 * TimeShares.costlyNanoseconds
            || spent.work > Batch.softWorkBytes
            || spent.bytes > Batch.softReplyBytes
    }

    /// The operations whose replies the next run needs.
    func wantedReads() -> [Operation] {
        if spent.runs >= Self.runsBeforeReadingAhead { wantListedKeys() }
        var reads: [Operation] = []
        for key in exchange(&wantedKeys, with: []).sorted(by: { $0.precedes($1) }) {
            if context.site(of: key).prefix != nil { reads.append(Operation(.keyversion, key)) }
            reads.append(Operation(.exportkey, key))
        }
        guard let listing = wantedListing.take() else { return reads }
        return reads
            + (0..<CacheOwnership.partitionCount).map {
                Operation(
                    .partkeys,
                    partition: $0,
                    database: listing.database,
                    arguments: [listing.pattern]
                )
            }
    }

    func run(adding reads: Exchange, now: Int64) throws(CommandError) -> Result {
        for (operation, reply) in zip(reads.operations, reads.replies) { add(reply, to: operation) }
        heldBytes += reads.replyBytes
        spent.runs += 1
        spent.bytes += copies.values.reduce(0) { $0 + $1.count }
        guard spent.runs <= Self.runsMax, spent.bytes <= Self.bytesMax else { throw Self.tooLarge }
        let store = Self.makeStore(context, seed: UInt64(truncatingIfNeeded: now))
        (scratch, self.now, versions, usesOfMissingKeys) = (store, now, [:], 0)
        // Any number of units can wait for locks or reads, so none may keep what its script has made.
        defer { scratch = Self.makeStore(context, seed: 0) }
        for (key, copy) in copies.sorted(by: { $0.key.precedes($1.key) }) where !copy.isEmpty {
            guard !reply(to: Operation(.importkey, key, copy)).isErrorReply,
                spent.work + store.workBytes <= Batch.workBytesMax
            else { throw Self.tooLarge }
        }
        spent.work += store.workBytes
        var runner = ScriptRunner(
            context.scripts,
            on: store,
            for: batch.tenant,
            now: now,
            scope: self
        )
        var (output, lengths) = (RESPWriter(batch.version), [Int]())
        runner.budget = budget
        store.execute(operations[...], reply: &output, lengths: &lengths) {
            runner.execute($0, reply: &$1)
        }
        budget = runner.budget
        if let error = runner.stopReply { throw CommandError(reply: error) }
        guard store.counters.evicted == 0 else { throw Self.tooLarge }
        let isComplete = wantedKeys.isEmpty && wantedListing == nil
        guard locksAllKeys || isComplete && lockedForWriting.isSuperset(of: versions.keys) else {
            wantedKeys.formUnion(copies.keys)
            (locksAllKeys, copies, guards, heldBytes) = (true, [:], [], 0)
            return .needsAllKeys
        }
        guard isComplete else { return .needsReads }
        var end = 0
        replies = lengths.map { length in
            end += length
            return output.slice[end - length..<end]
        }
        let writes = try changes()
        (copies, listings, surcharge) = ([:], [:], runner.surcharge)
        heldBytes = writes.reduce(output.count) { $0 + $1.request.byteCount }
        return .writes(writes)
    }

    func begin(_ operation: Operation) {
        guard !operation.isScript else { return }
        for (key, access) in operation.uses { use(key, access) }
    }

    func admit(_ command: Command, _ access: Command.Access, on key: CacheKey) throws(CommandError)
    {
        if let denial = context.denial(of: command, access, on: key) { throw denial }
        use(key, access)
        guard copies[key] == nil else { return }
        usesOfMissingKeys += 1
        if usesOfMissingKeys > Self.usesOfMissingKeyMax * wantedKeys.count {
            throw CommandError("ERR the key has not been copied yet")
        }
    }

    func keys(matching pattern: ByteSlice, in database: UInt8) -> [ByteSlice] {
        let (listing, glob) = (Listing(pattern: pattern, database: database), Glob(pattern))
        guard let listed = listings[listing] else {
            wantedListing = wantedListing ?? listing
            return []
        }
        let untouched = listed.map { CacheKey($0, database: database) }.filter {
            versions[$0] == nil
        }
        let written = versions.keys.filter {
            $0.database == database && glob.matches($0.bytes)
                && scratch.contains($0, of: batch.tenant, now: now)
        }
        return (untouched + written.sorted { $0.precedes($1) }).filter(context.mayList).map(\.bytes)
    }

    private static func makeStore(_ context: any CoordinatorContext, seed: UInt64) -> Store {
        let policy = EvictionPolicy(.lru, seed: seed)
        let half = min(bytesMax, max(context.scripts.runBytesMax, 2 * context.entryBytesMax))
        return Store(limitBytes: 2 * half, entryBytesMax: context.entryBytesMax, policy: policy)
    }

    /// Reads ahead in the listings that a script is going through, in growing steps.
    private func wantListedKeys() {
        for (listing, names) in listings {
            let rest = names.map { CacheKey($0, database: listing.database) }
                .drop { !wantedKeys.contains($0) }.prefix(8 * copies.count)
            for key in rest where copies[key] == nil && context.permissions(on: key).contains(.read)
            {
                wantedKeys.insert(key)
            }
        }
    }

    private func add(_ reply: ByteSlice, to read: Operation) {
        guard let key = read.key else {
            let listing = Listing(pattern: read.request[2], database: read.database)
            listings[listing, default: []] += reply.decoded.elements.compactMap(\.bytes)
            spent.bytes += reply.count
            return
        }
        if read.command == .keyversion {
            guards.append(
                Operation(.checkversion, key, ByteSlice(String(reply.decoded.integer ?? 0)))
            )
        } else {
            copies[key] = reply.decoded.bytes ?? .empty
        }
    }

    private func use(_ key: CacheKey, _ access: Command.Access) {
        if copies[key] == nil { wantedKeys.insert(key) }
        if access.contains(.write), versions[key] == nil { versions[key] = version(of: key) }
    }

    private func changes() throws(CommandError) -> [Operation] {
        var writes: [Operation] = []
        var byteCount = 0
        for (key, former) in versions.sorted(by: { $0.key.precedes($1.key) })
        where version(of: key) != former {
            let isCollection = scratch.withKey(key, of: batch.tenant, now: now) {
                $0.entry?.container != nil
            }
            if isCollection, context.site(of: key).prefix != nil { throw .collectionOnBackedKey }
            let exported = reply(to: Operation(.exportkey, key))
            byteCount += exported.count
            guard !exported.isErrorReply, byteCount <= Self.bytesMax,
                scratch.workBytes <= 2 * Batch.workBytesMax
            else { throw Self.tooLarge }
            writes.append(Operation(.importkey, key, exported.decoded.bytes ?? .empty))
        }
        return writes
    }

    private func version(of key: CacheKey) -> ByteSlice { reply(to: Operation(.keyversion, key)) }

    private func reply(to operation: Operation) -> ByteSlice {
        scratch.reply(to: operation, of: batch.tenant, now: now)
    }
}

extension CommandError {
    init(reply: ByteSlice) { self.init(reply[1..<reply.count - 2].text) }
}
