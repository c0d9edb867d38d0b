internal import MartletModel
internal import MartletRaftCore
internal import MartletStorage

/// Passes each result of the storage threads to the component that asked for it.
struct StorageDispatcher {
    let engine: ReplicationEngine
    let plane: ControlPlane
    let keyspaces: KeyspaceService
    let partitions: PartitionService
    let manager: ReplicaManager
    let scrubber: ScrubScheduler
    let eraser: ErasureScheduler?

    func dispatch(_ completion: StorageCompletion) {
        switch completion {
        case .appended(let batch):
            plane.disks.advance(to: batch)
            engine.didAppend()
            manager.recordDrops()
        case .full(let path): engine.journal.didFindDiskFull(at: path)
        case .failed(let reason): engine.context.stop(.storageFailed(reason))
        case .pinned(let groups, let bytes):
            let bulkBytes = partitions.memory.journalBytes
            engine.snapshots.scheduleUnpin(groups, journalBytes: bytes, bulkJournalBytes: bulkBytes)
        case .groupsDropped(let groups): manager.didRecordDrops(of: groups)
        case .groupsNotDropped(let groups): manager.didFailToRecordDrops(of: groups)
        case .snapshotsDropped(let group): manager.didDeleteFiles(of: group)
        case .erased(let report): eraser?.completed(report)
        case .coldFiles(let files): scrubber.read(files)
        case .scrubbed(let report): scrubber.didRead(report)
        case .corruptionFound(let finding): scrubber.repair(finding)
        case .reclaimed(let hasMore): partitions.didReclaim(hasMore: hasMore)
        case .examined(let outcome): partitions.repairs.completed(outcome)
        case .sleepSaved(let failure): engine.sleep.didSave(failure: failure)
        case .segmentsSwept: break
        case .valueFilesDeleted(let group, let numbers):
            keyspaces.didDeleteFiles(numbers, of: group)
        case .valueFilesNotDeleted(let group, _): keyspaces.didFailToDeleteFiles(of: group)
        case .snapshotSaved(let group, let metadata, let byteCount, let segments, let files):
            didSave(metadata, of: group, byteCount: byteCount, segments: segments, files: files)
        case .recordsFlushed(let group, let metadata, let segments):
            with(group) {
                _ = partitions.didSave(metadata, segments: segments, snapshotBytes: nil, in: $0)
            }
        case .snapshotNotSaved(let group, let metadata, let reason):
            with(group) {
                if engine.snapshots.didFail(metadata, in: $0) { partitions.didFailToSave($0) }
            }
            engine.context.report(.snapshotFailed(group, reason))
        case .snapshotRead(
            let group,
            let metadata,
            let offset,
            let totalBytes,
            let bytes,
            let target
        ):
            let range = SnapshotChunkRange(
                metadata: metadata,
                offset: offset,
                totalBytes: totalBytes
            )
            with(group) { engine.snapshotSender.didRead(range, bytes: bytes, for: target, in: $0) }
        case .snapshotUnreadable(let group, let metadata, let target, let reason, let file):
            with(group) { engine.snapshotSender.didFailToRead(metadata, for: target, in: $0) }
            if let file { scrubber.repair(unsent: file, of: group) }
            engine.context.report(.snapshotFailed(group, reason))
        case .snapshotChunkReceived(let group, let metadata, let received, let needed):
            with(group) {
                engine.snapshotInstaller.didWrite(
                    metadata,
                    received: received,
                    needing: needed,
                    in: $0
                )
            }
        case .snapshotReceived(let group, let metadata, let source):
            with(group) { engine.snapshotInstaller.install(source.value, at: metadata, in: $0) }
        case .snapshotChunkRefused(let group, let metadata, let reason):
            with(group) { engine.snapshotInstaller.didFail(metadata, in: $0) }
            engine.context.report(.snapshotFailed(group, reason))
        }
    }

    private func didSave(
        _ metadata: SnapshotMetadata,
        of group: GroupID,
        byteCount: Int,
        segments: SegmentManifest,
        files: ValueManifest
    ) {
        with(group) { replica in
            keyspaces.didSave(files, in: replica)
            if !partitions.didSave(
                metadata,
                segments: segments,
                snapshotBytes: byteCount,
                in: replica
            ) {
                engine.snapshots.didSave(metadata, byteCount: byteCount, in: replica)
            }
        }
        engine.context.report(.snapshotTaken(group, metadata.index))
    }

    /// The group may have been dropped since its job began.
    private func with(_ group: GroupID, _ body: (Replica) -> Void) {
        engine.replicas[group].map(body)
    }
}
