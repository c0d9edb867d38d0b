public import MartletEnvironment
internal import MartletModel
internal import MartletRaftCore
public import MartletStorage

/// A group's newest snapshot that is intact, loaded.
public struct LoadedSnapshot: Sendable {
    let group: GroupID
    let metadata: SnapshotMetadata
    var source: SnapshotSource
    let byteCount: Int
}

/// What a start found of the groups' snapshots.
public struct LoadedSnapshots: Sendable {
    /// One a group at most; those without any are not among them.
    public internal(set) var loaded: [LoadedSnapshot] = []

    /// All that have a folder, be there nothing of use in it.
    var groups: [GroupID] = []

    /// Damaged files, which were set aside: peers have what they held.
    public internal(set) var damages: [StorageError] = []

    /// The group times that replicas had reached in their sleep.
    public var sleepRecords: [SleepReport.Record] = []

    public init() {}
}

extension Recovery {
    /// The newest intact snapshot of each group that has any, also of such as are not known yet; takes most of a start's time, and does not need the
    /// journal.
    ///
    /// Where there are peers, a damaged one is set aside, for the next older one or for a repair; else
    /// it is an error.
    public static func snapshots<Storage: Disk>(
        of seeds: [GroupSeed],
        in store: SnapshotStore<Storage>,
        hasPeers: Bool
    ) throws(RecoveryError) -> LoadedSnapshots {
        var found = LoadedSnapshots()
        let others = try attempt { () throws(StorageError) in try store.groups() }
        found.groups = others
        let partitions = PartitionStorage(on: store.disk, in: store.directory)
        for group in Set(seeds.map(\.id) + others).sorted() {
            // What a crash has left of a partition that was being dropped means nothing.
            if try attempt({ () throws(StorageError) in try partitions.isDropping(group) }) {
                try attempt { () throws(StorageError) in try partitions.drop([group], with: store) }
            }
            try load(group, from: store, partitions, into: &found, isRepairable: hasPeers)
        }
        do throws(DiskError) {
            found.sleepRecords = try SleepFile(on: store.disk, besides: store.directory).load()
        } catch {
            throw .storage(.failed(error))
        }
        return found
    }

    /// Loads the snapshots of `groups` again, after a failed save has left their files in an unknown state.
    static func reload<Storage: Disk>(
        _ groups: [GroupID],
        from store: SnapshotStore<Storage>,
        into found: inout LoadedSnapshots,
        hasPeers: Bool
    ) throws(RecoveryError) {
        try attempt { () throws(StorageError) in try store.reopen() }
        let stale = Set(groups)
        found.loaded.removeAll { stale.contains($0.group) }
        let partitions = PartitionStorage(on: store.disk, in: store.directory)
        for group in groups {
            try load(group, from: store, partitions, into: &found, isRepairable: hasPeers)
        }
    }

    private static func load<Storage: Disk>(
        _ group: GroupID,
        from store: SnapshotStore<Storage>,
        _ partitions: PartitionStorage<Storage>,
        into found: inout LoadedSnapshots,
        isRepairable: Bool
    ) throws(RecoveryError) {
        for file in try attempt({ () throws(StorageError) in try store.snapshots(of: group) }) {
            do throws(RecoveryError) {
                let descriptor = try attempt { () throws(StorageError) in try file.get() }
                var snapshot = try SnapshotCodec.load(descriptor, of: group, from: store)
                if case .partition(var replica) = snapshot.source {
                    let (manifest, isTorn) = (replica.segments, store.torn.contains(group))
                    replica.flawed = try attempt { () throws(StorageError) in
                        try partitions.check(group, manifest, isTorn: isTorn)
                    }
                    snapshot.source = .partition(replica)
                }
                found.loaded.append(snapshot)
                return
            } catch .storage(.damaged(let path, let offset, let reason)) where isRepairable {
                found.damages.append(.damaged(path: path, offset: offset, reason: reason))
                let snapshot = (try? file.get())?.path ?? path
                try attempt { () throws(StorageError) in try store.setAside(snapshot, of: group) }
            }
        }
    }

    private static func attempt<Value>(
        _ body: () throws(StorageError) -> Value
    ) throws(RecoveryError) -> Value {
        do throws(StorageError) {
            return try body()
        } catch {
            throw .storage(error)
        }
    }
}
