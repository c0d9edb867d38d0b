internal import MartletBytes
public import MartletCacheScripts
public import MartletController
public import MartletRESPWire

/// Confines the scripts of a unit that runs on its owner's store to their declared keys.
///
/// The sender has checked the caller's permissions on those. For any other key the unit is rolled back,
/// and a `Coordinator` runs it again.
final class DeclaredKeys: ScriptScope {
    private static let undoBytesMax = 64 << 20

    /// Up to this many keys are searched without hashing.
    private static let shortListMax = 8

    private let store: Store
    private let tenant: TenantID
    private let now: Int64
    private let isBacked: Bool
    private var declared: [KeyAccess] = []
    private var index: Set<CacheKey> = []
    private var formerEntries: [(key: CacheKey, entry: Entry?)] = []

    /// The keys of `formerEntries` beyond the first `shortListMax`.
    private var savedIndex: Set<CacheKey> = []

    /// Nil until the unit writes to a collection that was there before.
    private var undoLog: UndoLog?
    private var hasFlushed = false
    private(set) var needsKeys = false

    init(in store: Store, of tenant: TenantID, now: Int64, isBacked: Bool) {
        self.store = store
        self.tenant = tenant
        self.now = now
        self.isBacked = isBacked
    }

    deinit {
        undoLog?.end()
        for container in undoLog?.discarded ?? [] { store.discard(container) }
    }

    private var canRollBack: Bool { !hasFlushed && undoLog?.isComplete != false }

    func begin(_ operation: Operation) throws(CommandError) {
        guard !needsKeys else { throw miss() }
        declared = operation.uses
        if operation.isScript {
            index = declared.count > Self.shortListMax ? Set(operation.keys) : []
        } else if operation.isWrite {
            if operation.isOnPartition { hasFlushed = true }
            for (key, access) in declared where access.contains(.write) { save(key) }
        }
    }

    func admit(_ command: Command, _ access: Command.Access, on key: CacheKey) throws(CommandError)
    {
        let isDeclared = index.isEmpty ? declared.contains { $0.key == key } : index.contains(key)
        guard isDeclared, !needsKeys else { throw miss() }
        if isBacked, command.isOnCollection { throw .collectionOnBackedKey }
        if access.contains(.write) { save(key) }
    }

    func keys(matching pattern: ByteSlice, in database: UInt8) throws(CommandError) -> [ByteSlice] {
        throw miss()
    }

    /// Undoes the unit's writes, or returns false and changes nothing.
    func rollBack() -> Bool {
        guard canRollBack else { return false }
        let saved = formerEntries.sorted { $0.key.precedes($1.key) }
        // The keys let go of their containers but keep their positions, on which scans rely.
        for (key, _) in saved {
            store.withKey(key, of: tenant, now: now) { slot in
                if slot.exists { slot.set(.empty, expiresAt: 0) }
            }
        }
        undoLog?.undo()
        undoLog = nil
        for (key, former) in saved {
            store.withKey(key, of: tenant, now: now) { slot in
                guard let former else { return slot.remove() }
                slot.set(former.value, container: former.container, expiresAt: former.expiresAt)
            }
        }
        return true
    }

    private func miss() -> CommandError {
        needsKeys = canRollBack
        return CommandError(
            "ERR after a flush or this many changes, a script can use only the keys in KEYS: declare them all"
        )
    }

    private func save(_ key: CacheKey) {
        guard canRollBack, !savedIndex.contains(key),
            !formerEntries.prefix(Self.shortListMax).contains(where: { $0.key == key })
        else { return }
        let former = store.withKey(key, of: tenant, now: now) { $0.entry }
        if formerEntries.count >= Self.shortListMax { savedIndex.insert(key) }
        formerEntries.append((key, former))
        guard let container = former?.container else { return }
        undoLog = undoLog ?? UndoLog(bytesMax: min(store.limitBytes, Self.undoBytesMax))
        undoLog?.track(container)
    }
}

extension Store {
    /// Runs a script whose declared keys are volatile and here; returns nil if it needs other keys.
    public func run(
        _ script: Script,
        as operation: Operation,
        of tenant: TenantID,
        now: Int64,
        scripts: ScriptEngine,
        reply: inout RESPWriter
    ) -> Surcharge? {
        let start = reply.count
        let scope = DeclaredKeys(in: self, of: tenant, now: now, isBacked: false)
        var runner = ScriptRunner(scripts, on: self, for: tenant, now: now, scope: scope)
        unitStartWork = workBytes
        runner.execute(operation, script: script, reply: &reply)
        unitStartWork = nil
        let isUndone = (scope.needsKeys || runner.stopReply != nil) && scope.rollBack()
        if scope.needsKeys { reply.truncate(to: start) }
        return scope.needsKeys ? nil : isUndone ? Surcharge.zero : runner.surcharge
    }

    /// Executes an operation on one key.
    @discardableResult
    func reply(to operation: Operation, of tenant: TenantID, now: Int64) -> ByteSlice {
        guard let key = operation.key else { preconditionFailure("the operation has no key") }
        return RESPWriter.encode {
            execute(operation.command, operation.request, on: key, of: tenant, now: now, reply: &$0)
        }
    }
}

extension CacheKey {
    /// An order that does not depend on the process's hash seed.
    public func precedes(_ other: CacheKey) -> Bool {
        (database, bytes) < (other.database, other.bytes)
    }
}
