internal import MartletClientCore
internal import MartletEtcdWire
internal import MartletModel

/// Compacts a copy's history as far as the source has compacted its own.
///
/// The checkpoint's history maps the copy's revisions to the source's, so no other state is stored.
struct CompactionFollower {
    let source: any KeyspaceAPI
    let target: any KeyspaceAPI
    let monitor: MirrorMonitor
    let name: String
    let keepsRevisions: Bool

    /// The target revision before which history is known to be gone.
    var compacted: Int64 = 1

    /// Reports its errors, because copying can continue in spite of them.
    mutating func advance() async {
        let subject = MirrorMonitor.Subject(.task, "compacting keyspace '\(name)'")
        do {
            try await compact()
            monitor.resolve(subject)
        } catch {
            monitor.report(error, of: subject)
        }
    }

    private mutating func compact() async throws {
        var (low, high) = (compacted + 1, try await target.currentHeader().revision)
        guard low <= high, try await mayCompact(at: low) else { return }
        while low < high {
            let middle = low + (high - low + 1) / 2
            if try await mayCompact(at: middle) { low = middle } else { high = middle - 1 }
        }
        do {
            try await target.call(CompactionRequest(revision: low, physical: true))
            try await disarmSpaceAlarms()
        } catch {
            guard error.isCompaction else { throw error }
        }
        compacted = low
    }

    /// Whether either side has compacted the states before a revision of the target.
    private func mayCompact(at revision: Int64) async throws -> Bool {
        if keepsRevisions { return try await source.hasCompacted(revision - 1) }
        let stored: KeyValue?
        do {
            stored = try await target.range(
                RangeRequest(key: MirrorKeys.checkpoint, revision: revision)
            ).kvs.first
            // History after a promotion belongs to the target's clients.
            if stored == nil,
                try await target.range(RangeRequest(key: MirrorKeys.checkpoint)).kvs.isEmpty
            {
                return false
            }
        } catch {
            guard error.isCompaction else { throw error }
            return true
        }
        let copied = stored.flatMap { KeyspaceCheckpoint(decoding: $0.value) }?.revision ?? 0
        return try await source.hasCompacted(copied - 1)
    }

    /// The target raises the alarm again if the compaction has not freed enough.
    private func disarmSpaceAlarms() async throws {
        for raised in try await target.raisedAlarms() where raised.alarm == .noSpace {
            let request = AlarmRequest(
                action: .deactivate,
                memberID: raised.memberID,
                alarm: .noSpace
            )
            try await target.call(request)
        }
    }
}
