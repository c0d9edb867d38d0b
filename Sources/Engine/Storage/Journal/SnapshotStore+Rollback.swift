public import MartletEnvironment
public import MartletModel

/// How to take back a failed snapshot that a start could find.
enum SnapshotRollback {
    case truncate(path: String, size: Int)
    case delete(path: String)
}

// A start must not load a snapshot that the shard has taken for discarded, because the files that it
// lists may have changed since. A rollback can itself need space. The node then keeps running, to free
// some, and only that group's files must stay as they are.
extension SnapshotStore {
    /// Whether a start may load a failed snapshot of the group, so that the files it lists must stay.
    public func mayLoadDiscardedSnapshot(of group: GroupID) -> Bool {
        isInDoubt || rollbacks[group] != nil || overwritten.contains(group)
    }

    /// Makes the rollback of the group's last failed snapshot durable, unless it is already.
    ///
    /// This must succeed before any file that the snapshot lists is changed.
    public func completeRollback(of group: GroupID) throws(StorageError) {
        guard let rollback = rollbacks[group] else { return }
        do throws(StorageError) {
            try attempt { (disk) throws(DiskError) in try perform(rollback, of: group) }
        } catch .failed(let error) {
            isInDoubt = true
            throw .failed(error)
        }
        rollbacks[group] = nil
    }

    func discard(_ snapshot: UnfinishedSnapshot) {
        slottedFiles[snapshot.group] = nil
        disk.close(snapshot.id)
        if snapshot.isFirst {
            // Otherwise the temporary file is deleted when the store is next opened.
            try? disk.delete(snapshot.path)
        } else {
            torn.insert(snapshot.group)
            rollbacks[snapshot.group] = .truncate(path: snapshot.path, size: snapshot.start)
        }
        // A failure leaves the rollback pending.
        try? completeRollback(of: snapshot.group)
    }

    private func perform(_ rollback: SnapshotRollback, of group: GroupID) throws(DiskError) {
        switch rollback {
        case .truncate(let path, let size):
            let file = try disk.open(path, .reopen)
            defer { disk.close(file) }
            try disk.truncate(file, to: size)
            try disk.sync(file)
            torn.remove(group)
        case .delete(let path):
            do throws(DiskError) {
                try disk.delete(path)
            } catch .notFound {
                // An earlier attempt failed only to sync.
            }
            try disk.syncDirectory(folder(of: group))
        }
    }
}
