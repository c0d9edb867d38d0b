internal import MartletController
internal import MartletGroups
internal import MartletModel

/// Follows the keyspaces that lose their name but keep their group, as when they go to the trash.
///
/// To a client that selected one by name, that is the same as a drop.
final class KeyspaceRenames {
    private let shard: Shard
    private var metadataVersion: UInt64?
    private var records: SortedRecords<KeyspaceRecord> = []
    private var deleted: Set<GroupID> = []
    private var renamed: Set<GroupID> = []

    init(_ shard: Shard) { self.shard = shard }

    func isDeleted(_ group: GroupID) -> Bool {
        refresh()
        return !deleted.isEmpty && deleted.contains(group)
    }

    /// The keyspaces that have lost a name that clients could use, since the last call.
    func takeRenamed() -> Set<GroupID> {
        refresh()
        defer { renamed = [] }
        return renamed
    }

    private func refresh() {
        guard shard.metadataVersion != metadataVersion, let image = shard.metadata else { return }
        metadataVersion = shard.metadataVersion
        let changes = image.keyspaces.changes(since: records)
        records = image.keyspaces
        for case (let old?, let new) in changes where old.group != new?.group {
            if old.isDeleted {
                deleted.remove(old.group)
            } else if image.keyspace(of: old.group) != nil {
                renamed.insert(old.group)
            }
        }
        for case (_, let new?) in changes where new.isDeleted { deleted.insert(new.group) }
    }
}
