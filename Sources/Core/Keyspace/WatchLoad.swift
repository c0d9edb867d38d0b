internal import MartletModel

/// The values that a `WatchHub` waits for, which its owner reads off the shard.
public struct WatchLoad: Sendable {
    let number: UInt64
    let events: [WatchEvent]

    /// Those of the events that have a source of their own.
    var pinned: [WatchPass.Found] = []

    /// Reads through the source of a copy that was made when the load was taken.
    public func read(from keyspace: Keyspace) -> LoadedValues {
        var values = LoadedValues(number: number)
        for found in pinned {
            read(found.events, from: keyspace.reading(from: found.source), into: &values)
        }
        read(events, from: keyspace, into: &values)
        return values
    }

    private func read(
        _ events: [WatchEvent],
        from keyspace: Keyspace,
        into values: inout LoadedValues
    ) {
        // Files are in position order, so neighbours share a block.
        let versions = (events.map(\.version) + events.compactMap(\.previous))
            .sorted { $0.position < $1.position }
        for version in versions
        where !version.isTombstone && values.results[version.position] == nil {
            values.results[version.position] = Result { () throws(KeyspaceError) in
                KeyVersion(
                    key: version.key,
                    value: .resident(try keyspace.history.value(of: version)),
                    position: version.position,
                    createRevision: version.createRevision,
                    version: version.version,
                    lease: version.lease,
                    ancestry: version.ancestry
                )
            }
        }
    }
}

/// The outcome of a `WatchLoad`.
///
/// It also has the values that were in memory, so that an eviction during the load cannot undo it.
public struct LoadedValues: Sendable {
    var number: UInt64 = 0
    var results: [ChangePosition: Result<KeyVersion, KeyspaceError>] = [:]

    /// Whether a read was attempted for each evicted value of the event.
    func covers(_ event: WatchEvent) -> Bool {
        covers(event.version) && event.previous.map(covers) != false
    }

    /// Returns the event with the values that were read; it is resident unless one is missing.
    func fill(_ event: WatchEvent) -> WatchEvent {
        WatchEvent(version: fill(event.version), previous: event.previous.map(fill))
    }

    private func covers(_ version: KeyVersion) -> Bool {
        version.value.isResident || results[version.position] != nil
    }

    private func fill(_ version: KeyVersion) -> KeyVersion {
        guard !version.value.isResident, case .success(let loaded) = results[version.position]
        else { return version }
        return loaded
    }
}
