public import MartletEnvironment
public import MartletKeyspace
public import MartletModel

/// Rebuilds a keyspace's index from the files that its snapshot lists, without reading their values.
public struct ValueLoader<Storage: Disk> {
    private let store: ValueStore<Storage>
    private let group: GroupID
    private var remaining: ArraySlice<ValueListing.Entry>
    private var loaded = ValueManifest()

    public init(_ listing: ValueListing, of group: GroupID, in store: ValueStore<Storage>) {
        self.store = store
        self.group = group
        remaining = listing.entries[...]
        loaded.nextNumber = max(listing.nextNumber, store.nextNumber)
    }

    /// Nil while some listed files belong to no history that was loaded.
    public var manifest: ValueManifest? { remaining.isEmpty ? loaded : nil }

    /// Adds the next history to a keyspace that has its leases, but no versions yet.
    ///
    /// Throws `StorageError.damaged` unless every retained version is found.
    public mutating func load(
        _ layout: ValueLayout,
        into keyspace: inout Keyspace
    ) throws(StorageError) {
        keyspace.restore(layout)
        var history = ValueManifest.History(
            id: layout.history,
            compactRevision: loaded.histories.isEmpty ? keyspace.compactRevision : nil
        )
        while remaining.first?.history == layout.history {
            let listed = remaining.removeFirst()
            history.entries.append(try load(listed, into: &keyspace))
        }
        loaded.histories.append(history)
    }

    private func load(
        _ listed: ValueListing.Entry,
        into keyspace: inout Keyspace
    ) throws(StorageError) -> ValueManifest.Entry {
        let file = try store.open(listed.number, of: group, checksum: listed.checksum)
        let path = store.folder(of: group).path(of: file.number)
        let input = try ValueFileInput(path, on: store.disk)
        var entry = ValueManifest.Entry(file: file)
        var retained = listed.retained.makeIterator()
        for block in file.directory.indexBlocks {
            let versions = try input.read(block) { (stored) throws(DecodeError) in
                try Block(stored: stored).records()
            }
            for version in versions where retained.seek(to: version.record.position) {
                do throws(KeyspaceError) {
                    try keyspace.restore(version)
                } catch {
                    throw .damaged(path: path, offset: block.offset, reason: "invalid version")
                }
                entry.retain(version)
            }
        }
        guard file.history == listed.history, entry.retained.count == listed.retained.count else {
            throw .damaged(path: path, offset: 0, reason: "the index lacks a retained version")
        }
        return entry
    }
}
