internal import MartletModel

/// The configuration at the start of the log and every later one in it.
///
/// A configuration takes effect when it is appended, even if uncommitted (thesis §4.1). Truncation
/// must therefore restore an earlier one, and a snapshot needs the one at its own index.
struct ConfigurationHistory: Sendable {
    struct Change: Sendable, Equatable {
        let index: LogIndex
        let configuration: GroupConfiguration
    }

    /// The changes in index order; never empty, and the first is always committed.
    private var changes: [Change]

    init(_ metadata: SnapshotMetadata) {
        changes = [Change(index: metadata.index, configuration: metadata.configuration)]
    }

    var latest: Change { changes[changes.count - 1] }

    /// Returns the configuration in effect at `index`, or the oldest one retained.
    ///
    /// Out of line, it leaves Raft's accessors small enough for other modules to inline. A call of one
    /// would first copy the whole Raft state.
    @inline(never)
    func configuration(at index: LogIndex) -> GroupConfiguration {
        (changes.last { $0.index <= index } ?? changes[0]).configuration
    }

    /// Records a configuration entry; all replicas ignore one that is malformed or has no voters.
    mutating func append(_ entry: Entry) {
        guard entry.kind == .configuration,
            let configuration = try? GroupConfiguration(decoding: entry.payload),
            !configuration.voters.isEmpty
        else { return }
        changes.append(Change(index: entry.index, configuration: configuration))
    }

    /// Removes the changes from `index` on, always keeping the first.
    mutating func truncate(from index: LogIndex) {
        while changes.count > 1, latest.index >= index { changes.removeLast() }
    }

    /// Discards the configurations that were superseded at or before `index`.
    mutating func forget(before index: LogIndex) {
        while changes.count > 1, changes[1].index <= index { changes.removeFirst() }
    }

    mutating func reset(to metadata: SnapshotMetadata) { self = ConfigurationHistory(metadata) }
}
