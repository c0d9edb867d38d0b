internal import MartletModel
internal import MartletRaftCore
internal import MartletStorage

/// The writes that make the recovering node the only voter of one group, with the best copy's data.
///
/// A crash at any point leaves the group finished, or in a state from which it is planned again.
struct Takeover: Sendable {
    enum Snapshot: Sendable {
        case kept

        /// A partition's snapshot and segments, which arrive as they would from a leader.
        case transferred(from: GroupCopy)

        /// The state at the end of the log, which replaces the log.
        case saved(SnapshotSource)
    }

    let choice: CopyChoice
    let snapshot: Snapshot
    let metadata: SnapshotMetadata

    /// Whether the node's own copy is of no use, and is deleted first.
    let erases: Bool
    private let term: Term
    private let entries: [Entry]

    /// Whether the node's own log is truncated at the snapshot, which every kind of damage allows.
    private let truncates: Bool
    private let replacesLog: Bool

    /// Continues a partition's best log with the command, if any, and a configuration entry in `term`.
    init(partition choice: CopyChoice, appending command: ByteSlice?, in term: Term) {
        let (own, best) = (choice.own.replica, choice.best.replica)
        let isOwn = choice.best.node == choice.own.node
        (self.choice, self.term) = (choice, term)
        erases = choice.discardsOwn
        let isBehind = !choice.keepsOwnSegments
        let metadata = (isBehind ? best : own).restored.snapshot
        self.metadata = metadata
        snapshot = isBehind && metadata.index > .zero ? .transferred(from: choice.best) : .kept
        truncates = !isOwn || own.isDamaged
        replacesLog = isOwn && own.restored.entries.isEmpty
        var entries = truncates ? best.restored.entries.filter { $0.index > metadata.index } : []
        var index = best.lastIndex.next
        if let command {
            entries.append(Entry(index: index, term: term, kind: .command, payload: command))
            index = index.next
        }
        let configuration = GroupConfiguration(alone: choice.own.node).encoded
        entries.append(
            Entry(index: index, term: term, kind: .configuration, payload: configuration)
        )
        self.entries = entries
    }

    /// Replaces a group's log by a snapshot of `state` in `term`.
    init(_ choice: CopyChoice, with state: SnapshotSource, in term: Term) {
        let own = choice.own.replica
        (self.choice, self.term) = (choice, term)
        erases = own.lastIndex == .zero && own.id > .lastReserved
        metadata = SnapshotMetadata(
            index: max(own.lastIndex, choice.best.replica.lastIndex).next,
            term: term,
            configuration: GroupConfiguration(alone: choice.own.node)
        )
        (snapshot, entries, truncates, replacesLog) = (.saved(state), [], own.isDamaged, true)
    }

    var group: GroupID { choice.own.replica.id }
    var shard: ShardID { choice.own.shard }
    var isOfCoordinator: Bool { if case .saved(.coordinator) = snapshot { true } else { false } }

    /// The copies whose segments end up on the node; a transfer skips those that the node has.
    var usedCopies: [GroupCopy] {
        let own = erases ? [] : [choice.own]
        guard case .transferred(let source) = snapshot else { return own }
        return own + [source]
    }

    var journalBytes: Int { entries.reduce(0) { $0 + $1.payload.count } }

    /// Adds the records that commit the whole log; the snapshot must be durable first.
    func add(to batch: inout JournalBatch) {
        let commit = entries.last?.index ?? metadata.index
        let state = JournalState(term: term, votedFor: 0, commitIndex: commit)
        batch.states.append(JournalGroupState(group: group, state: state))
        if metadata.index > .zero {
            batch.markers.append(
                SnapshotMarker(
                    group: group,
                    index: metadata.index,
                    term: metadata.term,
                    replacesLog: replacesLog
                )
            )
        }
        if truncates {
            batch.truncations.append(
                JournalTruncation(group: group, index: metadata.index, term: metadata.term)
            )
            batch.damageStatuses.append(DamageStatus(group: group, isIntact: true))
        }
        batch.entries += entries.map {
            JournalEntry(
                group: group,
                index: $0.index,
                term: $0.term,
                kind: $0.kind.rawValue,
                payload: $0.payload
            )
        }
    }
}
