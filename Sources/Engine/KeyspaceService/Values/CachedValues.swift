internal import DequeModule
internal import MartletBytes
internal import MartletKeyspace
internal import MartletModel
internal import MartletValueFiles

/// Moves one keyspace's values into and out of memory, first in, first out.
struct CachedValues {
    /// The work of one turn, a few milliseconds at most; more bytes than a turn can apply.
    private static let stepsPerTurnMax = 2_048
    private static let bytesPerTurnMax = 8 << 20

    /// What `ValueCache` was last told.
    var footprint = ValueFootprint()

    /// The bytes that `ValueCache` wants evicted.
    var owedBytes = 0

    /// False while no value in memory is in a file.
    private(set) var mayEvict = true

    /// Values that were read, and wait until the keyspace may change.
    private var loaded: [(handle: ValueHandle, value: ByteSlice)] = []
    private var loadedBytes = 0
    private var admission = ReadAdmission()

    /// Values that were read back into memory, each with the keyspace's revision at that time.
    private var admitted = Deque<(handle: ValueHandle, revision: Revision)>()

    var hasWork: Bool { owedBytes > 0 || !loaded.isEmpty }

    mutating func didFlush() { mayEvict = true }

    /// A peer's snapshot may hold values outside files that were admitted here, and these must stay.
    mutating func didRestore() {
        admitted = []
        mayEvict = true
    }

    mutating func didLoad(_ value: ByteSlice, as handle: ValueHandle) {
        guard loadedBytes < Self.bytesPerTurnMax, loaded.count < Self.stepsPerTurnMax,
            admission.admitsNext()
        else { return }
        loaded.append((handle, value))
        loadedBytes += value.count
    }

    /// Does one turn's admissions and evictions, and returns the bytes evicted.
    mutating func update(_ keyspace: inout Keyspace, files: ValueManifest) -> Int {
        for (handle, value) in exchange(&loaded, with: []) where keyspace.admit(value, as: handle) {
            admitted.append((handle, keyspace.revision))
            mayEvict = true
        }
        loadedBytes = 0
        guard owedBytes > 0 else { return 0 }
        let before = keyspace.cachedByteCount
        mayEvict = evict(&keyspace, downTo: before - min(owedBytes, Self.bytesPerTurnMax), files)
        let evicted = before - keyspace.cachedByteCount
        if evicted > 0 { admission.didEvict() }
        owedBytes = mayEvict ? max(0, owedBytes - evicted) : 0
        return evicted
    }

    /// Returns false if nothing is left to evict.
    private mutating func evict(
        _ keyspace: inout Keyspace,
        downTo target: Int,
        _ files: ValueManifest
    ) -> Bool {
        func evictWritten(of history: HistoryID, before end: ChangePosition) -> Bool {
            keyspace.evictOldest(
                of: history,
                before: end,
                byteCount: keyspace.cachedByteCount - target,
                stepsMax: Self.stepsPerTurnMax
            )
        }
        let histories = keyspace.histories.compactMap { $0.valueLayout?.history }
        guard let own = histories.first else { return false }
        // Nobody reads an unfinished import.
        for history in histories.dropFirst()
        where !evictWritten(of: history, before: files.flushedEnd(of: history)) {
            return true
        }
        let flushedEnd = files.flushedEnd(of: own)
        for _ in 0..<Self.stepsPerTurnMax {
            let end = admitted.first.map { min(flushedEnd, .end(of: $0.revision)) } ?? flushedEnd
            guard evictWritten(of: own, before: end), keyspace.cachedByteCount > target else {
                break
            }
            guard let oldest = admitted.popFirst() else { return false }
            keyspace.evict(oldest.handle)
        }
        return true
    }
}
