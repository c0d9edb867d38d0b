internal import MartletEnvironment
internal import MartletKeyspace
internal import MartletModel

/// Copies the retained versions of damaged, mostly dead and small files to new ones, for one snapshot.
///
/// A file stays if it cannot be read or its copy lacks space, because the snapshot must free the journal.
struct ValueCleaner<Storage: Disk> {
    typealias Entry = ValueManifest.Entry

    /// Only repairs continue once this is used up.
    var bytesLeft: Int

    private(set) var hasMore = false
    private(set) var unreadable: [(number: UInt64, error: StorageError)] = []

    /// The largest copy that is still tried, after one has lacked space.
    private var spaceBytes = Int.max

    private let replica: KeyspaceReplica
    private let group: GroupID
    private let store: ValueStore<Storage>
    private let reader: ValueReader<Storage>

    init(_ replica: KeyspaceReplica, of group: GroupID, in store: ValueStore<Storage>) {
        self.replica = replica
        self.group = group
        self.store = store
        reader = ValueReader(on: store.disk, in: store.directory)
        bytesLeft = store.settings.bytesCleanedAtOnce
    }

    /// Returns entries with the same versions.
    mutating func clean(
        _ entries: [Entry],
        of keyspace: Keyspace,
        layout: ValueLayout
    ) throws(StorageError) -> [Entry] {
        let smallPairs = zip(entries, entries.dropFirst()).count { isSmall($0) && isSmall($1) }
        let merges = smallPairs >= store.settings.smallFilesMax
        var (result, rest) = ([Entry](), entries[...])
        while let first = rest.first {
            let batch = nextBatch(of: rest, merges: merges)
            let isDeferred = !batch.isEmpty && bytesLeft <= 0 && repair(of: first) == nil
            hasMore = hasMore || isDeferred
            guard !batch.isEmpty, !isDeferred else {
                result.append(rest.removeFirst())
                continue
            }
            do throws(StorageError) {
                let entry = try rewrite(batch, of: keyspace, layout: layout)
                result.append(entry)
                rest.removeFirst(batch.count)
                bytesLeft -= entry.liveBytes
            } catch .full {
                spaceBytes = batch.reduce(0) { $0 + $1.liveBytes } / 2
            } catch {
                // After a failed read, the batch is planned again without that file.
                if batch.allSatisfy(isReadable) { throw error }
            }
        }
        return result
    }

    /// The leading entries that are to become one file; none if the first one stays.
    private func nextBatch(of entries: ArraySlice<Entry>, merges: Bool) -> ArraySlice<Entry> {
        guard let first = entries.first, isReadable(first), first.liveBytes <= spaceBytes else {
            return []
        }
        if repair(of: first) != nil { return [first] }
        var (byteCount, versionCount) = (first.liveBytes, first.retained.count)
        func isWanted(_ entry: Entry) -> Bool { needsCleaning(entry) || merges && isSmall(entry) }
        guard isWanted(first) else { return [] }
        let others = entries.dropFirst().prefix { entry in
            byteCount += entry.liveBytes
            versionCount += entry.retained.count
            return isWanted(entry) && isReadable(entry) && repair(of: entry) == nil
                && byteCount <= min(store.settings.fileBytes, spaceBytes)
                && versionCount <= ValueFileLimits.versionsPerFileMax
        }
        return others.isEmpty && !needsCleaning(first) ? [] : entries.prefix(1 + others.count)
    }

    private func needsCleaning(_ entry: Entry) -> Bool {
        guard entry.deadBytes > 0 else { return false }
        return entry.file.number < replica.cleansFilesBelow
            || CleaningPolicy.isWorthRewriting(
                liveBytes: entry.liveBytes,
                of: entry.file.versionBytes
            )
    }

    private func isSmall(_ entry: Entry) -> Bool { entry.liveBytes < store.settings.smallFileBytes }

    private func isReadable(_ entry: Entry) -> Bool {
        !unreadable.contains { $0.number == entry.file.number }
    }

    private func repair(of entry: Entry) -> ValueFileRepair? {
        replica.repairs.first { $0.number == entry.file.number }
    }

    private mutating func rewrite(
        _ batch: ArraySlice<Entry>,
        of keyspace: Keyspace,
        layout: ValueLayout
    ) throws(StorageError) -> Entry {
        try store.write(in: group, layout: layout) { (writer) throws(StorageError) in
            for entry in batch {
                for var version in RetainedVersions(of: keyspace, among: entry.retained) {
                    if let digest = version.digest,
                        let value = try value(at: version.record.position, digest, in: entry)
                    {
                        (version.record.value, version.digest) = (value, nil)
                    }
                    try writer.append(version)
                }
            }
        }
    }

    /// Nil if the value was already missing, or a repair gives it up.
    private mutating func value(
        at position: ChangePosition,
        _ digest: ValueDigest,
        in entry: Entry
    ) throws(StorageError) -> ByteSlice? {
        let repair = repair(of: entry)
        if let value = repair?.values[position], ValueDigest(of: value) == digest { return value }
        let handle = ValueHandle(history: entry.file.history, position: position, digest: digest)
        do throws(StorageError) {
            if repair != nil, let fetch = replica.fetch { return try fetch(handle) }
            return try reader.value(at: position, digest, in: entry.file, of: group)
                ?? reader.recover(handle, missingFrom: replica.files, of: group)
        } catch {
            if case .damaged = error, repair?.abandoned.contains(position) == true { return nil }
            unreadable.append((entry.file.number, error))
            throw error
        }
    }
}
