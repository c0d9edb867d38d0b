public import MartletModel

/// One entry of one group's log.
public struct JournalEntry: Sendable, Equatable {
    public var group: GroupID
    public var index: LogIndex
    public var term: Term
    public var kind: UInt8
    public var payload: ByteSlice

    /// The payload's CRC-32C if the caller already knows it, which avoids computing it again.
    public var payloadChecksum: UInt32?

    public init(
        group: GroupID,
        index: LogIndex,
        term: Term,
        kind: UInt8,
        payload: ByteSlice,
        payloadChecksum: UInt32? = nil
    ) {
        self.group = group
        self.index = index
        self.term = term
        self.kind = kind
        self.payload = payload
        self.payloadChecksum = payloadChecksum
    }
}

/// A group's Raft hard state (thesis §3.8).
public struct JournalState: Sendable, Equatable {
    public var term: Term

    /// The replica that received the vote in `term`, or zero if none did.
    public var votedFor: UInt64

    public var commitIndex: LogIndex

    public init(term: Term, votedFor: UInt64, commitIndex: LogIndex) {
        self.term = term
        self.votedFor = votedFor
        self.commitIndex = commitIndex
    }
}

public struct JournalGroupState: Sendable, Equatable {
    public var group: GroupID
    public var state: JournalState

    public init(group: GroupID, state: JournalState) {
        self.group = group
        self.state = state
    }
}

/// A record that a durable snapshot covers a group's entries through `index`.
public struct SnapshotMarker: Sendable, Equatable {
    public var group: GroupID
    public var index: LogIndex
    public var term: Term

    /// Whether the snapshot replaces a conflicting log, voiding all entries written before the
    /// marker.
    public var replacesLog: Bool

    public init(group: GroupID, index: LogIndex, term: Term, replacesLog: Bool = false) {
        self.group = group
        self.index = index
        self.term = term
        self.replacesLog = replacesLog
    }
}

/// A record that truncates a group's log after `index`, because later entries are lost or suspect.
///
/// The group is damaged until a `DamageStatus` records its repair. A truncation at index zero discards
/// the whole log and its snapshots.
public struct JournalTruncation: Sendable, Equatable {
    public var group: GroupID
    public var index: LogIndex
    public var term: Term

    public init(group: GroupID, index: LogIndex, term: Term) {
        self.group = group
        self.index = index
        self.term = term
    }

    /// The snapshot marker at the position of the truncation, or nil at index zero.
    var marker: SnapshotMarker? {
        index > .zero ? SnapshotMarker(group: group, index: index, term: term) : nil
    }
}

/// A record of whether a group is intact or must be repaired from its peers.
public struct DamageStatus: Sendable, Equatable {
    public var group: GroupID
    public var isIntact: Bool

    public init(group: GroupID, isIntact: Bool) {
        self.group = group
        self.isIntact = isIntact
    }
}

/// A back pointer to the previous batch that mentions a group.
///
/// If the link skips a damaged range, the group lost nothing in that range.
struct JournalLink: Sendable, Equatable {
    var group: GroupID

    /// The number of a batch; zero if there was none, `JournalLimits.brokenLink` if it is not known.
    var previous: UInt64

    /// Whether the link may be part of that batch; asserted on writing.
    func isValid(inBatch number: UInt64) -> Bool {
        previous < number || previous == JournalLimits.brokenLink
    }
}

/// A set of records that the journal writes atomically.
///
/// Records apply in this order: links, states, markers, truncations, damage statuses, entries. An entry overwrites
/// its group's log from its index on. A marker discards a log that conflicts with it or ends before
/// it, and discards any log if `replacesLog` is set.
public struct JournalBatch: Sendable, Equatable {
    public var states: [JournalGroupState] = []
    public var markers: [SnapshotMarker] = []
    public var truncations: [JournalTruncation] = []
    public var damageStatuses: [DamageStatus] = []
    public var entries: [JournalEntry] = []

    /// Whether the node writes so much that small payloads are worth referring to; it is not stored.
    public var isUnderLoad = false

    /// The links of a decoded batch; the journal generates them when it writes.
    var links: [JournalLink] = []

    public init() {}

    public var isEmpty: Bool {
        states.isEmpty && markers.isEmpty && entries.isEmpty && truncations.isEmpty
            && damageStatuses.isEmpty
    }

    /// The distinct groups that have records in this batch, in ascending order.
    var groups: [GroupID] {
        var found: [GroupID] = []
        func record(_ group: GroupID) { if found.last != group { found.append(group) } }
        for state in states { record(state.group) }
        for marker in markers { record(marker.group) }
        for truncation in truncations { record(truncation.group) }
        for status in damageStatuses { record(status.group) }
        for entry in entries { record(entry.group) }
        guard found.count > 1 else { return found }
        found.sort()
        var groups: [GroupID] = []
        for group in found where groups.last != group { groups.append(group) }
        return groups
    }

    /// Adds the marker of a snapshot that came from the leader and replaced the group's log.
    ///
    /// The group's entries already in this batch are removed. Markers apply before entries, so
    /// recovery would otherwise treat them as following the snapshot.
    public mutating func install(_ marker: SnapshotMarker) {
        entries.removeAll { $0.group == marker.group }
        markers.append(marker)
    }
}

/// A group's state as recovered from the journal.
public struct RecoveredGroup: Sendable, Equatable {
    public var group: GroupID
    public var state: JournalState?
    public var marker: SnapshotMarker?

    /// The part of the log that was read, without gaps; it can begin before or after the marker.
    public var entries: [JournalEntry]

    /// Whether durable entries, a term or a vote may have been lost; the recovered data is valid.
    public internal(set) var isDamaged = false

    public init(
        group: GroupID,
        state: JournalState? = nil,
        marker: SnapshotMarker? = nil,
        entries: [JournalEntry] = []
    ) {
        self.group = group
        self.state = state
        self.marker = marker
        self.entries = entries
    }

    /// Creates a damaged group for which no records survive.
    public init(lost group: GroupID) {
        self.init(group: group)
        isDamaged = true
    }
}
