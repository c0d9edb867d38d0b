internal import MartletBytes
public import MartletCacheScripts
public import MartletController
public import MartletRESPWire

/// The keys that a script can use on one node without having declared them.
public protocol ScriptReach {
    /// Whether the key is volatile and served here, no lock is in the way, and the caller has this access.
    func includes(_ key: CacheKey, _ access: Command.Access) -> Bool

    /// Whether all keys of the database are volatile and served here, and none is locked for writing.
    func includesAllKeys(in database: UInt8) -> Bool

    /// Whether a listing shows the key to the caller; nil if it shows all.
    var mayList: ((CacheKey) -> Bool)? { get }
}

/// Runs the scripts of a unit in place, on the store of their keys' owner.
///
/// The sender has checked the caller's permissions on the declared keys. For any other key that is out of
/// reach the unit is rolled back, and a `Coordinator` runs it again.
final class OwnerScope: ScriptScope {
    private static let undoBytesMax = 64 << 20

    private let store: Store
    private let tenant: TenantID
    private let now: Int64
    private let isBacked: Bool
    private let reach: (any ScriptReach)?
    private let savepoint: Savepoint
    private var declared = KeySet()
    private var hasFlushed = false

    /// The database that was last found to be wholly within reach.
    private var listedDatabase: UInt8?
    private(set) var needsKeys = false

    init(
        in store: Store,
        of tenant: TenantID,
        now: Int64,
        isBacked: Bool,
        reach: (any ScriptReach)?
    ) {
        self.store = store
        self.tenant = tenant
        self.now = now
        self.isBacked = isBacked
        self.reach = reach
        let undoBytesMax = min(store.limitBytes, Self.undoBytesMax)
        savepoint = Savepoint(in: store, of: tenant, now: now, undoBytesMax: undoBytesMax)
    }

    private var canRollBack: Bool { !hasFlushed && savepoint.canRollBack }

    func begin(_ operation: Operation) throws(CommandError) {
        guard !needsKeys else { throw miss() }
        if operation.isScript {
            declared = KeySet(operation.keys)
        } else if operation.isWrite {
            if operation.isOnPartition { hasFlushed = true }
            for (key, access) in operation.uses where access.contains(.write) { save(key) }
        }
    }

    func admit(_ command: Command, _ access: Command.Access, on key: CacheKey) throws(CommandError)
    {
        guard !needsKeys, declared.contains(key) || reach?.includes(key, access) == true else {
            throw miss()
        }
        if isBacked, command.isOnCollection { throw .collectionOnBackedKey }
        if access.contains(.write) { save(key) }
    }

    func execute(_ command: Command, _ request: Request, on key: CacheKey, reply: inout RESPWriter)
    {
        store.execute(command, request, on: key, of: tenant, now: now, reply: &reply)
    }

    func execute(
        _ command: Command,
        _ request: Request,
        in database: UInt8,
        reply: inout RESPWriter
    ) {
        store.execute(command, request, inDatabase: database, of: tenant, now: now, reply: &reply)
    }

    func keys(matching pattern: ByteSlice, in database: UInt8) throws(CommandError) -> [ByteSlice] {
        try requireAllKeys(in: database)
        let keys = (0..<CacheOwnership.partitionCount).flatMap {
            list(.partkeys, $0, [pattern], in: database).elements.compactMap(\.bytes)
        }
        return visible(keys, in: database)
    }

    func countKeys(in database: UInt8) throws(CommandError) -> Int {
        try requireAllKeys(in: database)
        guard reach?.mayList == nil else { return try keys(matching: "*", in: database).count }
        return (0..<CacheOwnership.partitionCount).reduce(0) {
            $0 + (store.table($1, in: database, of: tenant)?.count ?? 0)
        }
    }

    func scan(
        _ plan: ScanPlan,
        in database: UInt8
    ) throws(CommandError) -> (cursor: UInt64, keys: [ByteSlice]) {
        try requireAllKeys(in: database)
        let replies = plan.partitions.lazy.map {
            self.list(.partscan, $0, plan.arguments(for: $0), in: database)
        }
        let (cursor, keys) = plan.page(from: replies)
        return (cursor, visible(keys, in: database))
    }

    /// Undoes the unit's writes, or returns false and changes nothing.
    func rollBack() -> Bool {
        guard canRollBack else { return false }
        savepoint.rollBack()
        return true
    }

    private func requireAllKeys(in database: UInt8) throws(CommandError) {
        guard !needsKeys, database == listedDatabase || reach?.includesAllKeys(in: database) == true
        else { throw miss() }
        listedDatabase = database
    }

    private func list(
        _ command: Command,
        _ partition: Int,
        _ arguments: [ByteSlice],
        in database: UInt8
    ) -> Reply {
        let request = Operation(command, partition: partition, arguments: arguments).request
        store.charge(changing: 1)
        return RESPWriter.encode {
            store.execute(
                command,
                request,
                onPartition: partition,
                database: database,
                of: tenant,
                now: now,
                reply: &$0
            )
        }.decoded
    }

    private func visible(_ keys: [ByteSlice], in database: UInt8) -> [ByteSlice] {
        store.charge(reading: keys.count)
        guard let mayList = reach?.mayList else { return keys }
        return keys.filter { mayList(CacheKey($0, database: database)) }
    }

    private func miss() -> CommandError {
        needsKeys = canRollBack
        return CommandError(
            "ERR after a flush or this many changes, a script can use only the keys in KEYS: declare them all"
        )
    }

    private func save(_ key: CacheKey) { if !hasFlushed { savepoint.save(key) } }
}

extension Store {
    /// Runs a script whose declared keys are volatile and here; returns nil if it needs keys out of reach.
    public func run(
        _ script: Script,
        as operation: Operation,
        of tenant: TenantID,
        now: Int64,
        scripts: ScriptEngine,
        reach: any ScriptReach,
        reply: inout RESPWriter
    ) -> Surcharge? {
        let start = reply.count
        let scope = OwnerScope(in: self, of: tenant, now: now, isBacked: false, reach: reach)
        var runner = ScriptRunner(scripts, on: self, for: tenant, now: now, scope: scope)
        unitStartWork = workBytes
        runner.execute(operation, script: script, reply: &reply)
        unitStartWork = nil
        let isUndone = (scope.needsKeys || runner.stopReply != nil) && scope.rollBack()
        if scope.needsKeys { reply.truncate(to: start) }
        return scope.needsKeys ? nil : isUndone ? Surcharge.zero : runner.surcharge
    }
}
