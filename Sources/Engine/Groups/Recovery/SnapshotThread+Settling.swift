internal import MartletEnvironment
internal import MartletModel
internal import MartletRaftCore
internal import MartletStorage

// A start deletes the segments that no snapshot lists, and frees the journal files that no segment refers
// to. Finding no reference does not justify that. The journal's markers say which snapshots must exist, and
// the snapshots say which segments must; whatever one of those may have named is kept.
extension SnapshotThread {
    /// Deletes what a crash left behind, and loads the references; `markers` are the journal's.
    func settle(
        _ found: LoadedSnapshots,
        markers: [(group: GroupID, index: LogIndex)],
        hasPeers: Bool
    ) throws(RecoveryError) {
        let indexes = Dictionary(
            uniqueKeysWithValues: found.loaded.map { ($0.group, $0.metadata.index) }
        )
        let lost = markers.filter { $0.index > indexes[$0.group] ?? .zero }
        outdated = Set(lost.map(\.group))
        var expected = ExpectedReferences()
        expected.incomplete = lost.map {
            SegmentFiles(in: snapshots.directory, of: $0.group).folder
        }
        for snapshot in found.loaded {
            guard case .partition(let replica) = snapshot.source else { continue }
            // The lost snapshot may have replaced these segments, and no peer has their records.
            if !hasPeers, !replica.flawed.isEmpty,
                let marker = lost.first(where: { $0.group == snapshot.group })
            {
                throw .snapshotMissing(marker.group, marker.index)
            }
            let files = SegmentFiles(in: snapshots.directory, of: snapshot.group)
            expected.listed += replica.segments.segments.map(files.referencesPath)
            expected.incomplete += replica.flawed.map(files.referencesPath)
        }
        try discardUnlisted(found.loaded)
        try settleValueFiles(found.loaded)
        do throws(DiskError) {
            try splicer?.loadReferences(
                of: found.groups,
                in: snapshots.directory,
                expecting: expected
            )
        } catch {
            throw .storage(.failed(error))
        }
    }

    /// Files that are newer than the snapshot stay until the next one, as a transfer can reuse them.
    private func settleValueFiles(_ loaded: [LoadedSnapshot]) throws(RecoveryError) {
        for snapshot in loaded {
            guard case .keyspace(let replica) = snapshot.source else { continue }
            values.didSave(replica.files, of: snapshot.group, at: snapshot.metadata.index)
            guard !mayHaveLostSnapshot(snapshot.group) else { continue }
            do throws(StorageError) {
                try deleteOrphans(of: snapshot.group, below: replica.files.nextNumber)
            } catch {
                throw .storage(error)
            }
        }
    }

    func discardUnlisted(_ loaded: [LoadedSnapshot]) throws(RecoveryError) {
        for snapshot in loaded where !mayHaveLostSnapshot(snapshot.group) {
            guard case .partition(let replica) = snapshot.source else { continue }
            do throws(StorageError) {
                try partitions.settle(snapshot.group, on: replica.segments)
                try partitions.close(snapshot.group)
            } catch {
                throw .storage(error)
            }
        }
    }
}
