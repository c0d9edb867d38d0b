internal import MartletClientCore
internal import MartletModel

/// Decides from all keys whether a source continues the history that a copy has.
///
/// Identities cannot: etcd keeps its ID through a restore, and any cluster through a rollback of its disks.
struct HistoryCheck {
    enum Verdict: Equatable {
        case continues

        /// The source contradicts the copy.
        case diverged

        /// Nothing proves either, and catching up would delete or overwrite this many keys.
        case unknown(keysAtRisk: Int)
    }

    private let checkpoint: KeyspaceCheckpoint

    /// Whether the source is read at the copy's revision, so that every key must be equal.
    private let isExact: Bool
    private let isWhole: Bool
    private var isContradicted = false
    private var keysAtRisk = 0

    /// The latest revision with a write that both sides have.
    private var sharedRevision: Int64 = 0

    init(_ checkpoint: KeyspaceCheckpoint, isExact: Bool) {
        self.checkpoint = checkpoint
        self.isExact = isExact
        isWhole = checkpoint.isWhole
    }

    private var hasDiverged: Bool { isContradicted || isExact && keysAtRisk > 0 }

    var verdict: Verdict {
        if hasDiverged { return .diverged }
        let hasLastPut =
            checkpoint.isWhole && sharedRevision >= checkpoint.lastPut ?? checkpoint.revision
        return keysAtRisk == 0 || hasLastPut ? .continues : .unknown(keysAtRisk: keysAtRisk)
    }

    /// Adds one key, which either side may lack.
    mutating func add(_ original: KeyValue?, _ copy: KeyValue?) {
        let isEqual =
            checkpoint.keepsRevisions == true ? original == copy : original?.value == copy?.value
        if !isEqual, copy != nil { keysAtRisk += 1 }
        guard isWhole, let original, original.createRevision <= checkpoint.revision
        else { return }
        let isUnchanged = original.modRevision <= checkpoint.revision
        if copy == nil || isUnchanged && !isEqual { isContradicted = true }
        sharedRevision = max(
            sharedRevision,
            isUnchanged ? original.modRevision : original.createRevision
        )
    }

    /// Reads both sides a page at a time; `head` is the source's latest revision.
    ///
    /// - Throws: `MirrorError` if the histories have diverged, or if that is unknown and not accepted.
    static func run(
        _ source: any KeyspaceAPI,
        at head: Int64,
        against target: KeyspaceTarget,
        acceptsUnknown: Bool
    ) async throws {
        let checkpoint = target.checkpoint
        if target.keepsRevisions, !target.hasHistory { return }
        let isReadable = try await !source.hasCompacted(checkpoint.newestRevision)
        // An interrupted resync equals no state of the source, so the source is compared with itself.
        if isReadable, checkpoint.phase == .copying, let digest = checkpoint.sourceDigest {
            guard try await KeyCursor.digest(of: source, at: checkpoint.sourceRevision) == digest
            else { throw MirrorError.keyspaceRewound }
            return
        }
        // Within a revision that is applied in parts, a key may still have its previous value.
        var previous: KeyCursor?
        if checkpoint.phase == .partial, try await !source.hasCompacted(checkpoint.revision) {
            previous = KeyCursor(client: source, revision: checkpoint.revision)
        }
        var check = HistoryCheck(checkpoint, isExact: isReadable && checkpoint.isWhole)
        var originals = KeyCursor(
            client: source,
            revision: isReadable ? checkpoint.newestRevision : head
        )
        var copies = KeyCursor(client: target.client, revision: target.revision)
        while !check.hasDiverged,
            let (original, copy) = try await KeyCursor.nextPair(&originals, &copies)
        {
            if previous != nil, let copy, copy.value != original?.value,
                try await previous?.value(of: copy.key) == copy.value
            {
                continue
            }
            check.add(original, copy)
        }
        switch check.verdict {
        case .continues: return
        case .diverged: throw MirrorError.keyspaceRewound
        case .unknown(let keys):
            if !acceptsUnknown { throw MirrorError.keyspaceUnverified(keys: keys) }
        }
    }
}
