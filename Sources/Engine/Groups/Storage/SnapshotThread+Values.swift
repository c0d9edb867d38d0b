internal import MartletEnvironment
internal import MartletKeyspace
internal import MartletModel
internal import MartletRaftCore
internal import MartletStorage

// The order is: new files, durable; the snapshot that lists them, durable; and, once no reader pins
// them, the deletion of the files that it no longer lists.
extension SnapshotThread {
    /// Flushes and cleans a keyspace's files, and saves the snapshot that lists the result.
    ///
    /// Unlike segments, these files are never appended to, so a failed write can be tried again.
    func save(_ replica: KeyspaceReplica, as save: SnapshotToSave) -> [StorageCompletion] {
        receivers.removeValue(forKey: save.group)?.abandon()
        let flush: ValueFlush
        do throws(StorageError) {
            flush = try values.flush(replica, of: save.group)
        } catch {
            // What a crash has left may take the space that the next attempt needs.
            if case .full = error, !mayHaveLostSnapshot(save.group) {
                withExtendedLifetime(replica) { try? values.deleteOrphans(of: save.group) }
            }
            return refuse([save], error)
        }
        var flushed = save
        flushed.source = .keyspace(KeyspaceReplica(replica.keyspace, files: flush.manifest))
        let completions = write([flushed])
        if case .snapshotNotSaved = completions[0] { try? values.discardFlush(of: save.group) }
        return completions
            + flush.unreadable.map {
                .corruptionFound(.valueFile(save.group, number: $0.number, $0.error))
            }
    }

    /// Records a keyspace's durable snapshot, and deletes the files that nothing needs any more.
    func didSave(
        _ replica: KeyspaceReplica,
        of group: GroupID,
        at metadata: SnapshotMetadata
    ) throws(StorageError) {
        values.didSave(replica.files, of: group, at: metadata.index)
        try deleteOrphans(of: group, below: .max)
    }

    /// On a copy-on-write file system even this can lack space; the next snapshot tries again.
    func deleteOrphans(of group: GroupID, below number: UInt64) throws(StorageError) {
        guard values.manifest(of: group) != nil else { return }
        do throws(StorageError) {
            try values.deleteOrphans(of: group, below: number)
        } catch .full {
            return
        }
    }

    func deleteValueFiles(_ numbers: [UInt64], of group: GroupID) -> StorageCompletion {
        do throws(StorageError) {
            try values.delete(numbers, of: group)
            return .valueFilesDeleted(group, numbers)
        } catch .full {
            return .valueFilesNotDeleted(group, numbers)
        } catch {
            return .failed("\(error)")
        }
    }
}
