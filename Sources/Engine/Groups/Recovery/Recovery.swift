internal import MartletController
public import MartletEnvironment
public import MartletModel
public import MartletRaftCore
public import MartletStorage

/// A group that a node holds from its first start on.
public struct GroupSeed: Sendable {
    public var id: GroupID
    public var source: SnapshotSource
    public var configuration: GroupConfiguration

    /// `source` is the empty state.
    public init(id: GroupID, source: SnapshotSource, configuration: GroupConfiguration) {
        self.id = id
        self.source = source
        self.configuration = configuration
    }

    /// The groups of a new cluster, all on the same nodes: its metadata, and keyspaces with nothing in
    /// them.
    public static func ofNewCluster(
        _ configuration: GroupConfiguration,
        keyspaces: [GroupID] = [.defaultKeyspace],
        machines: [MachineRegistration] = []
    ) -> [GroupSeed] {
        let control = GroupSeed(
            id: .control,
            source: .control(MetadataImage()),
            configuration: configuration
        )
        return [control]
            + keyspaces.map {
                GroupSeed(
                    id: $0,
                    source: .keyspace(KeyspaceReplica()),
                    configuration: configuration
                )
            }
            + machines.map {
                GroupSeed(
                    id: $0.group,
                    source: .encoded(EncodedSnapshot()),
                    configuration: configuration
                )
            }
    }
}

/// A group's replica as its disk remembers it.
public struct RecoveredReplica: Sendable {
    public var id: GroupID

    /// The state machine at the snapshot.
    public var source: SnapshotSource

    public var restored: RestoredReplica

    /// Of the snapshot's file; zero if there is none.
    var snapshotBytes: Int

    /// Whether more was on the disk once: it follows without a voice until it is repaired.
    public let isDamaged: Bool

    /// Set if the damage is only a lost snapshot; `restored` then lacks the log that follows it.
    public internal(set) var intactLog: IntactLog?

    init(
        id: GroupID,
        source: SnapshotSource,
        restored: RestoredReplica,
        snapshotBytes: Int = 0,
        isDamaged: Bool = false
    ) {
        self.id = id
        self.source = source
        self.restored = restored
        self.snapshotBytes = snapshotBytes
        self.isDamaged = isDamaged
    }

    /// A group that nothing was ever written of.
    public init(new seed: GroupSeed) {
        self.init(
            id: seed.id,
            source: seed.source,
            restored: RestoredReplica(
                hardState: .initial,
                snapshot: SnapshotMetadata(
                    index: .zero,
                    term: .zero,
                    configuration: seed.configuration
                ),
                entries: []
            )
        )
    }
}

/// Why a node cannot start from its disk.
public enum RecoveryError: Error, Sendable, Equatable {
    case storage(StorageError)

    /// The journal begins behind the snapshot's end: entries between are missing.
    case gap(GroupID, snapshot: LogIndex, firstEntry: LogIndex)

    /// The journal says that a snapshot was taken, and it is not there.
    case snapshotMissing(GroupID, LogIndex)

    case snapshotMalformed(GroupID, String)

    /// The group is damaged, and there is no peer that could have what it lacks.
    case unrepairable(GroupID)
}

extension RecoveryError: CustomStringConvertible {
    public var description: String {
        switch self {
        case .storage(let error): "\(error)"
        case .gap(let group, let snapshot, let firstEntry):
            "group \(group) is missing log entries: its snapshot ends at index \(snapshot), and "
                + "the journal starts at \(firstEntry)"
        case .snapshotMissing(let group, let index):
            "the snapshot of group \(group) at index \(index) is missing"
        case .snapshotMalformed(let group, let reason):
            "the snapshot of group \(group) is invalid: \(reason)"
        case .unrepairable(let group):
            "group \(group) is damaged, and no other node has a copy to repair it from"
        }
    }
}

/// Puts snapshots and journal together again, group by group.
public enum Recovery {
    public static func replicas(
        of seeds: [GroupSeed],
        journal: [RecoveredGroup],
        snapshots: [LoadedSnapshot],
        on disk: DiskCondition = .sound
    ) throws(RecoveryError) -> [RecoveredReplica] {
        var replicas: [RecoveredReplica] = []
        for seed in seeds.sorted(by: { $0.id < $1.id }) {
            let found = HeldReplica(
                logged: journal.first { $0.group == seed.id },
                snapshot: snapshots.first { $0.group == seed.id }
            )
            replicas.append(
                try replica(
                    of: seed,
                    found,
                    mayBeLost: disk.isJournalDamaged,
                    hasPeers: disk.hasPeers
                )
            )
        }
        return replicas
    }

    /// `mayBeLost` says that the disk has held the group, of which it may have nothing now.
    static func replica(
        of seed: GroupSeed,
        _ found: HeldReplica?,
        mayBeLost: Bool,
        hasPeers: Bool
    ) throws(RecoveryError) -> RecoveredReplica {
        try replica(
            of: seed,
            logged: found?.logged ?? lost(seed.id, mayBeLost),
            snapshot: found?.snapshot,
            hasPeers: hasPeers
        )
    }

    private static func lost(_ group: GroupID, _ isDamaged: Bool) -> RecoveredGroup? {
        isDamaged ? RecoveredGroup(lost: group) : nil
    }

    private static func replica(
        of seed: GroupSeed,
        logged: RecoveredGroup?,
        snapshot: LoadedSnapshot?,
        hasPeers: Bool
    ) throws(RecoveryError) -> RecoveredReplica {
        let metadata =
            snapshot?.metadata
            ?? SnapshotMetadata(index: .zero, term: .zero, configuration: seed.configuration)
        let log = logged?.entries ?? []
        let isDamaged = try isDamaged(logged, behind: metadata, hasPeers: hasPeers)
        let isUsable = !isDamaged || follows(log, metadata)
        let entries = isUsable ? try suffix(of: log, after: metadata, in: seed.id) : []
        var hardState = HardState.initial
        if let state = logged?.state {
            hardState = HardState(
                term: state.term,
                votedFor: state.votedFor == 0 ? nil : ReplicaID(state.votedFor),
                commitIndex: state.commitIndex
            )
        }
        hardState.term = max(hardState.term, metadata.term)
        var replica = RecoveredReplica(
            id: seed.id,
            source: snapshot?.source ?? seed.source,
            restored: RestoredReplica(hardState: hardState, snapshot: metadata, entries: entries),
            snapshotBytes: snapshot?.byteCount ?? 0,
            isDamaged: isDamaged
        )
        if isDamaged, let logged, !logged.isDamaged, let marker = logged.marker, !logged.isDropped {
            let lost = SnapshotMetadata(
                index: marker.index,
                term: marker.term,
                configuration: .unknown
            )
            replica.intactLog = IntactLog(
                snapshot: lost,
                entries: try suffix(of: log, after: lost, in: seed.id),
                hardState: hardState
            )
        }
        return replica
    }

    /// Whether more was durable than this disk has; an error for a node without peers.
    ///
    /// Who votes in the group says nothing of that: members that joined since may be lost with the
    /// entries that name them. If the snapshot that the journal speaks of is gone, an older one will do,
    /// as long as the log reaches back to it.
    private static func isDamaged(
        _ logged: RecoveredGroup?,
        behind metadata: SnapshotMetadata,
        hasPeers: Bool
    ) throws(RecoveryError) -> Bool {
        guard let logged else { return false }
        if logged.isDamaged {
            guard hasPeers else { throw .unrepairable(logged.group) }
            return true
        }
        guard let marker = logged.marker, marker.index > metadata.index else { return false }
        if let last = logged.entries.last, last.index >= marker.index,
            follows(logged.entries, metadata)
        {
            return false
        }
        guard hasPeers else { throw .snapshotMissing(logged.group, marker.index) }
        return true
    }

    /// Whether a log goes on where a snapshot ends, or before.
    private static func follows(_ log: [JournalEntry], _ metadata: SnapshotMetadata) -> Bool {
        guard let first = log.first else { return true }
        guard first.index <= metadata.index else { return first.index == metadata.index.next }
        let position = metadata.index - first.index
        return position >= log.count || log[position].term == metadata.term
    }

    /// The entries behind the snapshot; none of them if the log differs from it at its end, as a
    /// snapshot was then installed over it.
    private static func suffix(
        of logged: [JournalEntry],
        after metadata: SnapshotMetadata,
        in group: GroupID
    ) throws(RecoveryError) -> [Entry] {
        guard let first = logged.first, let last = logged.last, last.index > metadata.index else {
            return []
        }
        guard first.index.number <= metadata.index.number + 1 else {
            throw .gap(group, snapshot: metadata.index, firstEntry: first.index)
        }
        if first.index <= metadata.index, logged[metadata.index - first.index].term != metadata.term
        {
            return []
        }
        var entries: [Entry] = []
        for entry in logged where entry.index > metadata.index {
            guard let kind = Entry.Kind(rawValue: entry.kind) else {
                throw .snapshotMalformed(group, "unexpected entry kind \(entry.kind)")
            }
            guard entry.term >= entries.last?.term ?? metadata.term else {
                throw .snapshotMalformed(group, "the log's term decreases at index \(entry.index)")
            }
            entries.append(
                Entry(index: entry.index, term: entry.term, kind: kind, payload: entry.payload)
            )
        }
        return entries
    }
}
