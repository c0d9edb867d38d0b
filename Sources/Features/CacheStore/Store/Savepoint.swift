internal import MartletController
internal import MartletModel

/// Lets the changes to some keys be undone, at a cost that does not depend on the size of their values.
final class Savepoint {
    private let store: Store
    private let tenant: TenantID
    private let now: Int64
    private let undoBytesMax: Int

    private var saved = KeySet()

    /// What each key of `saved` held.
    private var states: [(entry: Entry?, byteCount: Int, watch: WatchTable.Registration?)] = []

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

    var keys: [CacheKey] { saved.keys }

    /// The bytes by which some of the saved keys have grown.
    func growth(where isCounted: (CacheKey) -> Bool) -> Int {
        zip(keys, states).reduce(0) { sum, pair in
            guard isCounted(pair.0) else { return sum }
            let size = store.withKey(pair.0, of: tenant, now: now) { $0.entry?.heapBytes ?? 0 }
            return sum + size - pair.1.byteCount
        }
    }

    /// Follows the rollback of a later savepoint, which may have taken over some containers.
    func resume() { undoLog?.resume() }

    /// Precedes each write to the key.
    func save(_ key: CacheKey) {
        guard !saved.contains(key) else { return }
        let key = key.compacted
        let (entry, watch) = store.withKey(key, of: tenant, now: now) {
            ($0.entry, $0.space.watches[key])
        }
        saved.insert(key)
        states.append((canRollBack ? entry : nil, entry?.heapBytes ?? 0, watch))
        guard canRollBack, let container = entry?.container else { return }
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
        for (key, (entry, _, watch)) in zip(saved.keys, states) {
            store.withKey(key, of: tenant, now: now) { slot in
                if let entry {
                    slot.set(entry.value, container: entry.container, expiresAt: entry.expiresAt)
                    if entry.isCopy { slot.update { $0.isCopy = true } }
                } else {
                    slot.remove()
                }
                slot.space.watches[key] = watch
            }
        }
    }
}
