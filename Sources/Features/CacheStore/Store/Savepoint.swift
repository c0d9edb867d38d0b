internal import MartletBytes
internal import MartletController

/// Lets the changes to some keys be undone, at a cost that does not depend on the size of their values.
final class Savepoint {
    private let store: Store
    private let tenant: TenantID
    private let now: Int64
    private let undoBytesMax: Int

    private var saved = KeySet()

    /// What each key of `saved` held; `version` is present for a key under `WATCH`.
    private var states: [(entry: Entry?, version: Int64?)] = []

    /// Nil until a collection is saved.
    private var undoLog: UndoLog?

    init(in store: Store, of tenant: TenantID, now: Int64, undoBytesMax: Int) {
        self.store = store
        self.tenant = tenant
        self.now = now
        self.undoBytesMax = undoBytesMax
    }

    deinit {
        undoLog?.end()
        for container in undoLog?.discarded ?? [] { store.discard(container) }
    }

    /// False once the changes to collections have outgrown `undoBytesMax`.
    var canRollBack: Bool { undoLog?.isComplete != false }

    /// Precedes each write to the key.
    func save(_ key: CacheKey) {
        guard canRollBack, !saved.contains(key) else { return }
        let key = key.compacted
        let (entry, version) = store.withKey(key, of: tenant, now: now) {
            ($0.entry, $0.space.version(of: key.hash))
        }
        saved.insert(key)
        states.append((entry, version))
        guard let container = entry?.container else { return }
        undoLog = undoLog ?? UndoLog(bytesMax: undoBytesMax)
        undoLog?.track(container)
    }

    /// Restores the saved keys; it needs `canRollBack`.
    func rollBack() {
        // The keys let go of their containers but keep their positions, on which scans rely.
        for key in saved.keys {
            store.withKey(key, of: tenant, now: now) { slot in
                if slot.exists { slot.set(.empty, expiresAt: 0) }
            }
        }
        undoLog?.undo()
        undoLog = nil
        for (key, (entry, version)) in zip(saved.keys, states) {
            store.withKey(key, of: tenant, now: now) { slot in
                if let entry {
                    slot.set(entry.value, container: entry.container, expiresAt: entry.expiresAt)
                } else {
                    slot.remove()
                }
                if let version { _ = slot.space.watch(key.hash, in: key.database, fresh: version) }
            }
        }
    }
}
