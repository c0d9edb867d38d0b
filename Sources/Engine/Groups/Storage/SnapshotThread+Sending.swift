internal import MartletEnvironment
internal import MartletModel
internal import MartletRaftCore
internal import MartletStorage

// The sender's side of a transfer.
extension SnapshotThread {
    func read(
        _ group: GroupID,
        _ metadata: SnapshotMetadata,
        offset: UInt64,
        target: ReplicaID
    ) -> StorageCompletion {
        var file: BundledFile?
        do throws(StorageError) {
            let offset = Int(clamping: offset)
            guard let bundle = try bundle(of: group, to: target, from: offset),
                bundle.snapshot.index == metadata.index
            else {
                return .snapshotUnreadable(
                    group,
                    metadata,
                    target: target,
                    "superseded by a newer snapshot"
                )
            }
            file = bundle.file(at: offset)
            return .snapshotRead(
                group,
                metadata,
                offset: UInt64(offset),
                totalBytes: UInt64(bundle.totalBytes),
                bytes: try bundle.bytes(from: offset, count: chunkBytes, on: self),
                target: target
            )
        } catch {
            return .snapshotUnreadable(
                group,
                metadata,
                target: target,
                "\(error)",
                file: file
            )
        }
    }

    /// The snapshot that a follower is being sent, with what it names; the newest if it is sent none yet.
    ///
    /// Once its own file has been sent, another may replace it.
    private func bundle(
        of group: GroupID,
        to target: ReplicaID,
        from offset: Int
    ) throws(StorageError) -> SnapshotBundle? {
        let index = bundles.firstIndex { $0.target == target && $0.bundle.snapshot.group == group }
        if let index {
            if offset > 0 { return bundles[index].bundle }
            bundles.remove(at: index)
        }
        guard let latest = try snapshots.latest(of: group) else { return nil }
        let bundle = SnapshotBundle(
            snapshot: latest,
            segments: try segments(in: latest),
            values: try valueFiles(in: latest)
        )
        if bundles.count >= ShardLimits.bundlesMax { bundles.removeFirst() }
        bundles.append((target, bundle))
        return bundle
    }

    /// Its segments are replaced, or go.
    func forgetBundles(of group: GroupID) {
        bundles.removeAll { $0.bundle.snapshot.group == group }
    }

    /// Looks at the first chunk first, so that other snapshots are not read twice.
    private func valueFiles(in snapshot: SnapshotDescriptor) throws(StorageError) -> ValueExport? {
        for kind in [SnapshotChunkKind.keyspaceFiles, .fragment]
        where try snapshots.firstChunk(of: snapshot, beginningWith: kind.rawValue) != nil {
            return try SnapshotCodec.listing(in: snapshot, from: snapshots).map(ValueExport.init)
        }
        return nil
    }
}
