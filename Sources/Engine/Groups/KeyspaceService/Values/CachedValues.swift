internal import DequeModule
internal import MartletKeyspace
internal import MartletModel
internal import MartletStorage

/// Moves one keyspace's values into and out of memory, first in, first out.
struct CachedValues {
    struct Debt {
        var byteCount = 0

        /// False while none of these values is in a file.
        var isPayable = true

        mutating func pay(_ evictedBytes: Int, mayHaveMore: Bool) {
            isPayable = mayHaveMore
            byteCount = mayHaveMore ? max(0, byteCount - evictedBytes) : 0
        }
    }

    /// The work of one turn, a few milliseconds at most; more bytes than a turn can apply.
    private static let stepsPerTurnMax = 2_048
    private static let bytesPerTurnMax = 8 << 20

    /// What `ValueCache` was last told.
    var footprint = ValueFootprint()

    /// What `ValueCache` wants evicted of all values, and of those that were only written.
    var debt = Debt()
    var writtenDebt = Debt()

    /// The values that the versions before this position superseded are to be evicted.
    var sweepEnd: ChangePosition?

    /// Values that were read, and wait until the keyspace may change.
    private var loaded: [(handle: ValueHandle, value: ByteSlice)] = []
    private var loadedBytes = 0
    private var admission = ReadAdmission()

    /// Values that were read back into memory, each with the keyspace's revision at that time.
    private var admitted = Deque<(handle: ValueHandle, revision: Revision)>()
    private var admittedBytes = 0

    var hasWork: Bool {
        debt.byteCount > 0 || writtenDebt.byteCount > 0 || sweepEnd != nil || !loaded.isEmpty
    }

    mutating func didFlush() { (debt.isPayable, writtenDebt.isPayable) = (true, true) }

    /// A peer's snapshot may hold values outside files that were admitted here, and these must stay.
    mutating func didRestore() {
        admitted = []
        admittedBytes = 0
        sweepEnd = nil
        didFlush()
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
        admitLoaded(to: &keyspace)
        let before = keyspace.cachedByteCount
        if debt.byteCount > 0 {
            let target = before - min(debt.byteCount, Self.bytesPerTurnMax)
            let mayHaveMore = evict(&keyspace, downTo: target, files)
            debt.pay(before - keyspace.cachedByteCount, mayHaveMore: mayHaveMore)
            if keyspace.cachedByteCount < before { admission.didEvict() }
            // The next tick finds out how much of that is left.
            writtenDebt.byteCount = 0
        } else if writtenDebt.byteCount > 0 {
            let mayHaveMore = evictWritten(&keyspace, files)
            writtenDebt.pay(before - keyspace.cachedByteCount, mayHaveMore: mayHaveMore)
        }
        if let end = sweepEnd {
            // An import or a peer's snapshot may have replaced the files since.
            let flushedEnd = keyspace.valueLayout.map { files.flushedEnd(of: $0.history) }
            let isDone = keyspace.evictSuperseded(
                before: min(end, flushedEnd ?? ChangePosition()),
                byteCount: Self.bytesPerTurnMax,
                stepsMax: Self.stepsPerTurnMax
            )
            if isDone { sweepEnd = nil }
        }
        return before - keyspace.cachedByteCount
    }

    private mutating func admitLoaded(to keyspace: inout Keyspace) {
        let steps = 2 * loaded.count
        for (handle, value) in exchange(&loaded, with: []) where keyspace.admit(value, as: handle) {
            admitted.append((handle, keyspace.revision))
            admittedBytes += value.count
            debt.isPayable = true
        }
        loadedBytes = 0
        // Superseded and compacted values leave their entries behind, and the cache may never fill.
        for _ in 0..<steps where admittedBytes > 2 * keyspace.cachedByteCount {
            guard let oldest = admitted.popFirst() else { return }
            if keyspace.isResident(oldest.handle) {
                admitted.append((oldest.handle, keyspace.revision))
            } else {
                admittedBytes -= Int(oldest.handle.digest.byteCount)
            }
        }
    }

    /// Spares the values that were read back; returns false if nothing else is left to evict.
    private func evictWritten(_ keyspace: inout Keyspace, _ files: ValueManifest) -> Bool {
        let histories = keyspace.histories.compactMap { $0.valueLayout?.history }
        let target = keyspace.cachedByteCount - min(writtenDebt.byteCount, Self.bytesPerTurnMax)
        for history in histories.reversed() {
            let isDone = keyspace.evictOldest(
                of: history,
                before: files.flushedEnd(of: history),
                byteCount: keyspace.cachedByteCount - target,
                stepsMax: Self.stepsPerTurnMax
            )
            if !isDone { return true }
        }
        return false
    }

    /// Returns false if nothing is left to evict.
    private mutating func evict(
        _ keyspace: inout Keyspace,
        downTo target: Int,
        _ files: ValueManifest
    ) -> Bool {
        func evictOldest(of history: HistoryID, before end: ChangePosition) -> Bool {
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
        where !evictOldest(of: history, before: files.flushedEnd(of: history)) {
            return true
        }
        let flushedEnd = files.flushedEnd(of: own)
        for _ in 0..<Self.stepsPerTurnMax {
            let end = admitted.first.map { min(flushedEnd, .end(of: $0.revision)) } ?? flushedEnd
            guard evictOldest(of: own, before: end), keyspace.cachedByteCount > target else {
                break
            }
            guard let oldest = admitted.popFirst() else { return false }
            admittedBytes -= Int(oldest.handle.digest.byteCount)
            keyspace.evict(oldest.handle)
        }
        return true
    }
}
