public import MartletController
internal import MartletFormats
internal import MartletModel

/// Executes batches in a tenant's memory partition; every call needs the store's lock.
///
/// Without `BackedData` it executes the units that need no keyspace. With it, the units of many batches share
/// one commit: `finish` returns their changes to backed keys, and `rollBack` undoes those to volatile ones.
public final class MemoryRound {
    public struct Change: Sendable {
        public let key: CacheKey

        /// Nil deletes the key.
        public let value: Store.Value?

        /// The position of the last batch that has written the key.
        public let writer: Int
    }

    /// What the unit lacked at which the round has stopped.
    public private(set) var needs = BackedNeeds()

    /// Whether the round takes no further unit.
    public private(set) var isClosed = false

    /// The one keyspace whose keys the units have written.
    public private(set) var keyspace: String?

    /// Whether a unit has written a backed key and any other, so that its writes must not be delayed.
    public private(set) var hasJointWrite = false

    private let store: Store
    private let tenant: TenantID
    private let now: Int64
    private let ranges: [BackedRange]
    private let data: BackedData?
    private let scope: OwnerScope
    private let formerWork: Int
    private let formerLookups: KeyCounts
    private var batchCount = 0
    private var writers: [CacheKey: Int] = [:]

    /// Those of the units that have written volatile keys, oldest first.
    private var savepoints: [Savepoint] = []

    /// Nil until a unit that writes has asked.
    private var isFull: Bool?

    /// A round that needs no commit; `usesCopies` says that the cached copies of backed keys are current.
    public convenience init(
        on store: Store,
        of tenant: TenantID,
        now: Int64,
        ranges: [BackedRange] = [],
        usesCopies: Bool = false
    ) {
        self.init(store, tenant, now, ranges, nil, usesCopies ? .copies : .none)
    }

    /// Loads backed keys into the store, where they stay until `finish`.
    public convenience init(
        on store: Store,
        of tenant: TenantID,
        now: Int64,
        ranges: [BackedRange],
        data: BackedData
    ) {
        self.init(store, tenant, now, ranges, data, .round(data, loaded: Set(data.keys)))
        isFull = !store.makeRoom(for: tenant)
        store.isPinned = true
        for key in data.keys {
            store.withKey(key, of: tenant, now: now) { slot in
                slot.remove()
                if let value = data.values[key] {
                    slot.set(value.bytes, expiresAt: value.expiresAt)
                }
                slot.space.watches[key] = data.watches[key]
            }
        }
    }

    private init(
        _ store: Store,
        _ tenant: TenantID,
        _ now: Int64,
        _ ranges: [BackedRange],
        _ data: BackedData?,
        _ source: OwnerScope.Source
    ) {
        (self.store, self.tenant, self.now, self.ranges, self.data) = (
            store, tenant, now, ranges, data
        )
        scope = OwnerScope(in: store, of: tenant, now: now, ranges: ranges, source: source)
        (formerWork, formerLookups) = (store.workBytes, store.lookups)
    }

    /// The hits and misses of the units that have been executed; valid until the view is used otherwise.
    public var lookups: KeyCounts { store.lookups(since: formerLookups) }

    /// Whether volatile keys have changes that depend on the commit.
    public var hasVolatileWrites: Bool { !savepoints.isEmpty }

    /// Executes the first units of a batch, up to soft limits on replies and work; nil if it executes none.
    public func execute(_ batch: Batch, scripts: ScriptEngine) -> BatchResult? {
        var reply = RESPWriter(batch.version)
        var (lengths, surcharge) = ([Int](), Surcharge.zero)
        lengths.reserveCapacity(batch.operations.count)
        defer { batchCount += 1 }
        for count in batch.units where !isClosed && reply.count < batch.replyBytesWanted {
            let (unit, start) = (
                batch.operations[lengths.count..<lengths.count + count], reply.count
            )
            var executor = Executor(for: batch, on: store, in: scope, scripts: scripts, now: now)
            let counted = store.lookups
            let verdict = run(unit, within: batch.allowance) {
                executor.execute(unit, reply: &reply, lengths: &lengths)
                return (executor.refusal, reply.count - start)
            }
            isClosed = store.workBytes &- formerWork >= Batch.softWorkBytes
            guard let verdict else {
                surcharge.add(executor.surcharge)
                continue
            }
            store.discount(store.lookups(since: counted), of: tenant)
            reply.truncate(to: start)
            lengths.removeSubrange(unit.startIndex...)
            if case .needsMemory(let bytes) = verdict {
                guard !lengths.isEmpty else { return .needsMemory(bytes: bytes) }
                reply.releaseSpareCapacity()
                break
            }
            guard case .refused(let error) = verdict else {
                isClosed = true
                break
            }
            for _ in unit { reply.error(error) }
            lengths += repeatElement((reply.count - start) / count, count: count)
        }
        return lengths.isEmpty
            ? nil : .replies(lengths: lengths, bytes: reply.slice, surcharge: surcharge)
    }

    /// Takes the backed keys out of the store, and returns those that were written, and those under `WATCH`.
    public func finish() -> (changes: [Change], watches: [CacheKey: WatchTable.Registration]) {
        var (changes, watches) = ([Change](), [CacheKey: WatchTable.Registration]())
        for key in data?.keys ?? [] {
            store.withKey(key, of: tenant, now: now) { slot in
                if let writer = writers[key], slot.entry?.container == nil {
                    let value = slot.entry.map { Store.Value($0.value, expiresAt: $0.expiresAt) }
                    changes.append(Change(key: key, value: value, writer: writer))
                }
                watches[key] = slot.space.watches[key].take()
                slot.remove()
            }
        }
        store.isPinned = false
        return (changes, watches)
    }

    /// Follows `finish` if the commit has failed, and returns how many volatile keys were lost.
    ///
    /// If its outcome is not known, the written keys are dropped, so that none is older than a backed one.
    public func rollBack(isCertain: Bool) -> Int {
        let canRestore = isCertain && savepoints.allSatisfy(\.canRollBack)
        var lostCount = 0
        while let savepoint = savepoints.popLast() {
            if canRestore { savepoint.rollBack() }
            for key in savepoint.keys where !canRestore || ranges.range(of: key) != nil {
                let existed = store.put(nil, at: key, of: tenant, now: now)
                store.withKey(key, of: tenant, now: now) { $0.space.watches[key] = nil }
                if existed, !canRestore { lostCount += 1 }
            }
        }
        return lostCount
    }

    private enum Verdict {
        case refused(CommandError)
        case postponed
        case needsMemory(bytes: Int)
    }

    /// Runs a unit with `body`, and undoes it unless the result is nil.
    private func run(
        _ unit: ArraySlice<Operation>,
        within allowance: Allowance?,
        _ body: () -> (refusal: CommandError?, replyBytes: Int)
    ) -> Verdict? {
        let mayFail =
            unit.count > 1 || unit[unit.startIndex].command.reachesOtherKeys
            || allowance?.isStrict == true && unit[unit.startIndex].writesAndReads
        func execute(isUndoable: Bool) -> Verdict? {
            scope.begin(unit, isUndoable: isUndoable)
            let (refusal, replyBytes) = body()
            if let refusal = refusal ?? scope.refusal { return .refused(refusal) }
            guard replyBytes > allowance?.bytes ?? .max,
                isUndoable || !unit.contains(where: \.isWrite)
            else { return nil }
            return .needsMemory(bytes: replyBytes)
        }
        guard mayFail || !ranges.isEmpty || store.isFull else { return execute(isUndoable: false) }
        guard !isFlushBesideBackedKeys(unit) else { return .refused(.flushBesideBackedKeys) }
        let isFull = isFull ?? (unit.contains(where: \.isWrite) && !store.makeRoom(for: tenant))
        // Eviction must not take a copy between its check and its use, nor hide the unit's growth.
        let wasPinned = store.isPinned
        store.isPinned = wasPinned || isFull || !ranges.isEmpty
        defer { store.isPinned = wasPinned }
        let failure = execute(isUndoable: mayFail || isFull || data != nil)
        needs = scope.needs
        let mayGrow = !isFull || !store.isOverdrawn && unit.allSatisfy(\.drainsStreams)
        let verdict =
            needs.isEmpty ? failure ?? review(mayGrow: mayGrow) : .postponed
        guard verdict != nil, scope.rollBack() else {
            if data != nil { keep(unit) }
            return nil
        }
        for savepoint in savepoints { savepoint.resume() }
        return verdict
    }

    /// Nil if the writes of the unit that has just run can stay.
    private func review(mayGrow: Bool) -> Verdict? {
        guard let savepoint = scope.savepoint else { return nil }
        if !mayGrow, savepoint.growth(where: { ranges.range(of: $0) == nil }) > 0 {
            store.noteRefusal(of: tenant)
            return .refused(.memoryFull)
        }
        let written = ranges.isEmpty ? [] : savepoint.keys.filter { ranges.range(of: $0) != nil }
        guard let data, !written.isEmpty else { return nil }
        guard scope.keyspaces.count == 1 else { return .refused(.severalKeyspaces) }
        guard written.count <= data.limits.keys else {
            return .refused(.commitTooLarge(limit: data.limits.keys))
        }
        for key in written {
            guard let entry = store.withKey(key, of: tenant, now: now, { $0.entry }) else {
                continue
            }
            guard entry.container == nil else { return .refused(.collectionOnBackedKey) }
            // An etcd client may have written a larger value.
            let (size, former) = (entry.value.count, data.values[key]?.bytes.count ?? -1)
            // The key is in a comparison too.
            if 2 * key.bytes.count + size > data.limits.bytes, size > former {
                return .refused(.valueTooLarge(limit: data.limits.bytes))
            }
        }
        return keyspace ?? scope.keyspaces[0] == scope.keyspaces[0] ? nil : .postponed
    }

    private func keep(_ unit: ArraySlice<Operation>) {
        for operation in unit where operation.command == .get || operation.command == .mget {
            for key in operation.keys where data?.values[key] != nil {
                store.noteFetch(of: key, of: tenant)
            }
        }
        guard let savepoint = scope.savepoint else { return }
        var backedCount = 0
        for key in savepoint.keys {
            guard let range = ranges.range(of: key) else { continue }
            keyspace = keyspace ?? range.keyspace
            if range.keyspace == keyspace { writers[key] = batchCount }
            backedCount += 1
        }
        if backedCount > 0, savepoint.keys.count > 1 { hasJointWrite = true }
        if backedCount < savepoint.keys.count { savepoints.append(savepoint) }
    }

    /// A flush cannot be undone, so nothing in its unit may depend on a keyspace.
    private func isFlushBesideBackedKeys(_ unit: ArraySlice<Operation>) -> Bool {
        guard !ranges.isEmpty, unit.count > 1, unit.contains(where: \.isFlush) else { return false }
        let clears = ranges.contains(where: \.clears)
        return unit.contains { operation in
            operation.isScript || operation.command == .sort || operation.command == .sortRO
                || operation.command == .copy || operation.command == .move
                || clears && operation.command == .checkversion
                || operation.command.signature.target == .partitions && !operation.isWrite
                    && operation.database == 0
                || operation.keys.contains { ranges.range(of: $0) != nil }
        }
    }
}

extension Operation {
    public var isFlush: Bool { command == .flushdb || command == .flushall }

    /// Whether it is a write whose reply can hold stored data.
    fileprivate var writesAndReads: Bool { isWrite && command.access(for: request).contains(.read) }

    /// Whether it stores no more than a consumer needs in order to empty a stream.
    fileprivate var drainsStreams: Bool {
        !isWrite || [.xreadgroup, .xclaim, .xautoclaim, .xack, .xdel, .xtrim].contains(command)
    }
}

extension CommandError {
    private static let rejectionSubject = "the prefix's keyspace"

    public static let unknownOutcome = CommandError(
        "CLUSTERDOWN a node failed during the command, which may or may not have been executed"
    )
    public static let memoryFull = CommandError(
        "OOM command not allowed when used memory > 'maxmemory': delete keys, give them an expiry, "
            + "raise --cache-memory or set --cache-eviction"
    )

    /// The cache's own refusal to use the rest of a keyspace's quota.
    public static let noRoom = CommandError(
        "OOM \(rejectionSubject) is nearly full: delete keys, or raise its quota"
    )
    fileprivate static let flushBesideBackedKeys = CommandError(
        "ERR not executed: a transaction cannot both flush and use or list backed keys"
    )
    fileprivate static let severalKeyspaces = CommandError(
        "CROSSSLOT not executed: a command, script or transaction that writes backed keys can use "
            + "only those of one keyspace"
    )

    public init(keyspaceError reason: String) {
        self.init("ERR \(Self.rejectionSubject) rejected the command: \(reason)")
    }

    fileprivate static func commitTooLarge(limit: Int) -> CommandError {
        CommandError(
            "ERR not executed: one commit has at most \(limit) backed keys: write fewer at a time"
        )
    }

    fileprivate static func valueTooLarge(limit: Int) -> CommandError {
        CommandError(
            "OOM \(rejectionSubject) rejected a key: \(entryTooLarge(limit: limit).message)"
        )
    }
}
