internal import MartletClientCore
internal import MartletModel

/// Makes the target equal to the source at one revision, by comparing both in key order.
///
/// It serves the first copy and the recovery from a compacted watch. Equal keys are not written, so an
/// interrupted copy only reads again what it had done.
enum FullCopy {
    static func run(_ writer: inout KeyspaceWriter, at revision: Int64) async throws {
        writer.monitor.observe(sourceEnd: revision, of: writer.subject)
        var checkpoint = writer.target.checkpoint
        if checkpoint.newestRevision > 0 {
            checkpoint.sourceDigest = try await KeyCursor.digest(of: writer.source, at: revision)
        }
        checkpoint.phase = .copying
        (checkpoint.sourceRevision, checkpoint.time) = (revision, wallTime())
        try await writer.target.write(
            [.delete(LeaseMarker.start, before: LeaseMarker.end)],
            checkpoint
        )
        var source = KeyCursor(client: writer.source, revision: revision)
        // Only keys that this cursor has passed are written, so it reads the target as it was.
        var target = KeyCursor(client: writer.target.client, revision: 0)
        var changes: [KeyChange] = []
        var (bytes, operations) = (0, 0)
        while let change = try await nextChange(&source, &target) {
            if bytes + change.byteCount > MirrorLimits.txnBytesWanted
                || operations + 2 > MirrorLimits.operationsPerTxn
            {
                try await writer.writeInParts(changes[...], checkpoint)
                (changes, bytes, operations) = ([], 0, 0)
            }
            changes.append(change)
            bytes += change.byteCount
            operations += change.operationCount
        }
        try await writer.writeInParts(changes[...], checkpoint)
        (checkpoint.phase, checkpoint.sourceDigest, checkpoint.problem) = (.following, nil, nil)
        checkpoint.revision = revision
        (checkpoint.probe, checkpoint.lastPut) = (source.probe, source.lastPut)
        try await writer.target.write([], checkpoint)
    }

    private static func nextChange(
        _ source: inout KeyCursor,
        _ target: inout KeyCursor
    ) async throws -> KeyChange? {
        while let (original, copy) = try await KeyCursor.nextPair(&source, &target) {
            guard let original else { return copy.map { KeyChange(key: $0.key, value: nil) } }
            if let copy, copy.value == original.value, original.lease == 0 { continue }
            return KeyChange(key: original.key, value: original.value, lease: original.lease)
        }
        return nil
    }
}
