internal import FoundationEssentials
internal import MartletBytes
internal import MartletClientCore
internal import MartletKeyspaceModel

/// Makes the target equal to the source at one revision, by comparing both in key order.
///
/// It serves the first copy and the recovery from a compacted watch. Equal keys are not written, so an
/// interrupted copy only reads again what it had done.
enum FullCopy {
    /// Reads keys in order, a page at a time.
    private struct Cursor {
        let client: EtcdClient

        /// 0 for the latest.
        let revision: Int64
        var page: ArraySlice<KeyValue> = []
        var next: ByteSlice? = .zeroKey
        var limit = 16

        /// The latest write among the keys that were read.
        var probe: KeyspaceCheckpoint.Probe?

        /// The next key, which stays until it is removed from `page`.
        mutating func peek() async throws -> KeyValue? {
            while page.isEmpty, let start = next {
                let response = try await client.range(
                    RangeRequest(
                        key: start,
                        rangeEnd: .zeroKey,
                        limit: Int64(limit),
                        revision: revision
                    )
                )
                page = response.kvs.filter { !$0.key.isMirrorKey }[...]
                for pair in page
                where pair.modRevision > probe?.revision ?? 0
                    && pair.key.count <= Limits.probeKeyBytesMax
                {
                    probe = .init(key: Data(pair.key.array), revision: pair.modRevision)
                }
                next =
                    response.more
                    ? response.kvs.last.map {
                        $0.key.isMirrorKey ? MirrorKeys.end : $0.key.successor
                    } : nil
                let bytes = response.kvs.reduce(1) { $0 + $1.key.count + $1.value.count }
                let fitting = min(4 * limit, limit * Limits.pageBytesWanted / bytes)
                limit = min(max(fitting, Limits.pageKeys.lowerBound), Limits.pageKeys.upperBound)
            }
            return page.first
        }
    }

    static func run(_ writer: inout KeyspaceWriter) async throws {
        let revision = try await writer.source.currentHeader().revision
        writer.monitor.observe(sourceEnd: revision, of: writer.subject)
        var checkpoint = writer.target.checkpoint
        checkpoint.phase = .copying
        (checkpoint.sourceRevision, checkpoint.time) = (revision, wallTime())
        try await writer.target.write(
            [.delete(LeaseMarker.start, before: LeaseMarker.end)],
            checkpoint
        )
        var source = Cursor(client: writer.source, revision: revision)
        // Only keys that this cursor has passed are written, so it reads the target as it was.
        var target = Cursor(client: writer.target.client, revision: 0)
        var changes: [KeyChange] = []
        var (bytes, operations) = (0, 0)
        while let change = try await nextChange(&source, &target) {
            if bytes + change.byteCount > Limits.txnBytesWanted
                || operations + 2 > Limits.operationsPerTxn
            {
                try await writer.writeInParts(changes[...], checkpoint)
                (changes, bytes, operations) = ([], 0, 0)
            }
            changes.append(change)
            bytes += change.byteCount
            operations += change.operationCount
        }
        try await writer.writeInParts(changes[...], checkpoint)
        checkpoint.phase = .following
        checkpoint.revision = revision
        checkpoint.probe = source.probe
        try await writer.target.write([], checkpoint)
    }

    private static func nextChange(
        _ source: inout Cursor,
        _ target: inout Cursor
    ) async throws -> KeyChange? {
        while true {
            let (wanted, present) = (try await source.peek(), try await target.peek())
            if let present, wanted.map({ present.key < $0.key }) ?? true {
                target.page.removeFirst()
                return KeyChange(key: present.key, value: nil)
            }
            guard let wanted else { return nil }
            source.page.removeFirst()
            if let present, present.key == wanted.key {
                target.page.removeFirst()
                if present.value == wanted.value, wanted.lease == 0 { continue }
            }
            return KeyChange(key: wanted.key, value: wanted.value, lease: wanted.lease)
        }
    }
}
