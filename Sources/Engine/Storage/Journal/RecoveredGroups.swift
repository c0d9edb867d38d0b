internal import MartletEnvironment
internal import MartletModel

/// A batch has a valid checksum but cannot be decrypted, decoded or appended without a gap.
struct RecoveryGap: Error {
    var description: String
}

/// The state of all groups after the batches replayed so far.
struct RecoveredGroups {
    private var groups: [GroupID: ScannedGroup] = [:]

    /// The number of each group's latest batch, or `JournalLimits.brokenLink` if it is unknown.
    private(set) var lastBatches: [GroupID: UInt64] = [:]

    /// The groups not seen since the damage, each with its earlier `isDamaged` value.
    ///
    /// A group's next link shows whether the damage affected it.
    private var interrupted: [GroupID: Bool] = [:]

    /// The suspended groups as they would be if the journal began with a file after the damage.
    ///
    /// A file's first batch repeats every state, marker and damage status, so earlier files matter only
    /// for their entries. Once a snapshot covers those, the group has lost nothing (docs/design/groups.md).
    private var successors: [GroupID: ScannedGroup] = [:]

    /// Whether lost batches may have held records of groups not seen yet.
    private(set) var mayLackGroups = false

    /// Suspends every group after a gap, which may have held entries, terms and votes of any of
    /// them.
    mutating func suspend() {
        mayLackGroups = true
        successors = [:]
        for id in groups.keys.sorted() {
            if let group = groups[id], !group.isSuspended { interrupted[id] = group.isDamaged }
            groups[id]?.isDamaged = true
            groups[id]?.isSuspended = true
        }
    }

    /// Resumes a suspended group if its link points to the last batch that was read for it.
    private mutating func resume(_ link: JournalLink) {
        let wasDamaged = interrupted.removeValue(forKey: link.group)
        guard link.previous == lastBatches[link.group] ?? 0 else {
            // All earlier records of the group are lost. Mark it now, because its next link will be
            // valid.
            if mayLackGroups, groups[link.group] == nil {
                groups[link.group] = Self.new(link.group, true)
            }
            return
        }
        if groups[link.group] == nil {
            groups[link.group] = ScannedGroup(group: link.group)
        } else if let wasDamaged {
            groups[link.group]?.isSuspended = false
            groups[link.group]?.isDamaged = wasDamaged
        }
    }

    /// Marks the latest batch of every suspended group as unknown.
    mutating func breakLinks() {
        for id in groups.keys.sorted() where groups[id]?.isSuspended ?? false {
            lastBatches[id] = JournalLimits.brokenLink
        }
    }

    func isIntact(_ group: GroupID) -> Bool { !(groups[group]?.isDamaged ?? true) }

    /// Marks every group without a truncation as damaged, because a required part of the journal is
    /// missing.
    mutating func loseStart() {
        for id in groups.keys.sorted() where !(groups[id]?.isTruncated ?? true) {
            groups[id]?.isDamaged = true
        }
    }

    mutating func apply(
        _ batch: JournalBatch,
        number: UInt64,
        startsFile: Bool = false
    ) throws(RecoveryGap) {
        for link in batch.links {
            guard link.isValid(inBatch: number) else {
                throw RecoveryGap(description: "group \(link.group) links to a later batch")
            }
            resume(link)
        }
        for link in batch.links { lastBatches[link.group] = number }
        for id in batch.states.map(\.group)
        where startsFile && mayLackGroups && successors[id] == nil {
            if groups[id]?.isSuspended ?? true { successors[id] = ScannedGroup(group: id) }
        }
        for state in batch.states { change(state.group) { $0.apply(state.state) } }
        for marker in batch.markers { change(marker.group) { $0.apply(marker) } }
        for truncation in batch.truncations {
            let hasState = batch.states.contains { $0.group == truncation.group }
            successors[truncation.group] = nil
            change(truncation.group) { $0.apply(truncation, hasState: hasState) }
        }
        for status in batch.damageStatuses { change(status.group) { $0.apply(status) } }
        let isDamaged = mayLackGroups
        for (ordinal, entry) in batch.entries.enumerated() {
            let position = RecordPosition(batch: number, ordinal: ordinal)
            try groups[entry.group, default: Self.new(entry.group, isDamaged)].apply(
                entry,
                at: position
            )
            guard !successors.isEmpty else { continue }
            do throws(RecoveryGap) {
                try successors[entry.group]?.apply(entry, at: position)
            } catch {
                successors[entry.group] = nil
            }
        }
        let candidates = successors.isEmpty ? [] : batch.groups
        for id in candidates { promoteSuccessor(of: id) }
    }

    private mutating func change(_ id: GroupID, _ body: (inout ScannedGroup) -> Void) {
        let isDamaged = mayLackGroups
        body(&groups[id, default: Self.new(id, isDamaged)])
        if var successor = successors.removeValue(forKey: id) {
            body(&successor)
            successors[id] = successor
        }
    }

    /// Without an entry after the damage, it is unknown whether the lost batches had any beyond the marker.
    private mutating func promoteSuccessor(of id: GroupID) {
        guard groups[id]?.isSuspended == true else { return successors[id] = nil }
        guard let successor = successors[id], !successor.isDamaged, let marker = successor.marker,
            let first = successor.log.firstIndex, first <= marker.index.next
        else { return }
        (groups[id], successors[id], interrupted[id]) = (successor, nil, nil)
    }

    private static func new(_ id: GroupID, _ isDamaged: Bool) -> ScannedGroup {
        var group = ScannedGroup(group: id)
        group.isDamaged = isDamaged
        group.isSuspended = isDamaged
        return group
    }

    /// Returns the groups in ascending order, checking for a gap between each marker and its log.
    ///
    /// A gap throws `StorageError.damaged`, unless `toleratesDamage` is set or the group is already
    /// damaged. In that case the log is discarded.
    func checked(
        in directory: String,
        toleratesDamage: Bool
    ) throws(StorageError) -> [ScannedGroup] {
        var sorted = groups.values.sorted { $0.group < $1.group }
        for position in sorted.indices {
            sorted[position].joinLog()
            let group = sorted[position]
            guard let first = group.log.firstIndex else { continue }
            let covered = group.marker?.index ?? .zero
            guard first.number <= covered.number + 1 else {
                if toleratesDamage || group.isDamaged {
                    sorted[position].isDamaged = true
                    sorted[position].log = LogOutline()
                    continue
                }
                throw .damaged(
                    path: directory,
                    offset: 0,
                    reason:
                        "group \(group.group) has a gap: its log starts at \(first), and its "
                        + "snapshot ends at \(covered)"
                )
            }
        }
        return sorted
    }
}

/// A log set aside because it lacks the entry that a later truncation refers to.
///
/// The entries in between were either released after a snapshot or lost.
struct DetachedLog {
    /// The index of the truncation, which a later marker must cover.
    var end: LogIndex
    var log: LogOutline
    var commitIndex: LogIndex
}

/// The state of one group after the batches replayed so far.
struct ScannedGroup {
    let group: GroupID
    var state: JournalState?
    var marker: SnapshotMarker?
    var log = LogOutline()

    /// See `RecoveredGroup.isDamaged`.
    var isDamaged = false

    /// Whether damage lies between the log and the group's later records, which are then ignored: they
    /// may follow entries that are lost.
    var isSuspended = false

    /// Whether a truncation record has been replayed for this group.
    var isTruncated = false

    /// The log before a truncation that does not follow it; `log` begins after the truncation.
    var detached: DetachedLog?

    var isDropped: Bool { marker?.index == SnapshotMarker.indexOfDropped }

    /// The group without its entries.
    var recovered: RecoveredGroup {
        var recovered = RecoveredGroup(group: group, state: state, marker: marker)
        recovered.isDamaged = isDamaged
        return recovered
    }

    fileprivate mutating func apply(_ marker: SnapshotMarker) {
        if isDropped, marker.index < SnapshotMarker.indexOfDropped {
            // The group was recreated, so its earlier records are void.
            log = LogOutline()
            state = nil
            detached = nil
            self.marker = marker
            return
        }
        // Every file repeats the current markers, so ignore any that is not newer.
        if let old = self.marker, old.index >= marker.index { return }
        self.marker = marker
        if let detached, marker.replacesLog || marker.index.next >= startOfLog(behind: detached) {
            self.detached = nil
        }
        if marker.replacesLog { log = LogOutline() }
        guard let first = log.firstIndex else { return }
        let isAgreed = log.term(at: marker.index) == marker.term
        // An installed snapshot voids a conflicting log. A marker before the first entry is merely
        // old: a later marker released the entries in between.
        if !isAgreed, marker.index >= first { log = LogOutline() }
    }

    /// Applies a state record, without advancing the commit index of a suspended group.
    ///
    /// Lost entries may have overwritten the recovered ones, so the new index may not refer to
    /// them.
    fileprivate mutating func apply(_ state: JournalState) {
        let committed = self.state?.commitIndex ?? .zero
        self.state = state
        if isSuspended { self.state?.commitIndex = min(committed, state.commitIndex) }
    }

    /// Applies a truncation; a suspended group resumes only if the same batch restates its term and vote.
    ///
    /// The entry at the truncation may be missing because a later snapshot released its file. The log is
    /// then detached until that snapshot's marker is replayed.
    fileprivate mutating func apply(_ truncation: JournalTruncation, hasState: Bool) {
        isTruncated = true
        isDamaged = true
        guard hasState || !isSuspended else { return }
        isSuspended = false
        let covered = marker?.index ?? .zero
        if truncation.index < covered || truncation.index == .zero {
            marker = truncation.marker
            log = LogOutline()
            detached = nil
        } else if truncation.index == covered || log.term(at: truncation.index) == truncation.term {
            log.truncate(after: truncation.index)
        } else if let before = detached?.log, before.term(at: truncation.index) == truncation.term {
            log = before
            log.truncate(after: truncation.index)
            detached = nil
        } else {
            let committed = state?.commitIndex ?? .zero
            detached = DetachedLog(
                end: truncation.index,
                log: detached?.log ?? log,
                commitIndex: min(committed, detached?.commitIndex ?? committed)
            )
            log = LogOutline()
        }
    }

    /// Returns the index of the first entry, or the index after the truncation if the log is empty.
    private func startOfLog(behind before: DetachedLog) -> LogIndex {
        log.firstIndex ?? before.end.next
    }

    /// Falls back to the detached log and marks the group as damaged if no marker covers the gap.
    fileprivate mutating func joinLog() {
        guard let detached else { return }
        self.detached = nil
        guard (marker?.index ?? .zero).next < startOfLog(behind: detached) else { return }
        log = detached.log
        state?.commitIndex = detached.commitIndex
        isSuspended = true
        isDamaged = true
    }

    fileprivate mutating func apply(_ status: DamageStatus) {
        isDamaged = isSuspended || !status.isIntact
    }

    fileprivate mutating func apply(
        _ entry: JournalEntry,
        at position: RecordPosition
    ) throws(RecoveryGap) {
        guard !isSuspended else { return log.skipRecord() }
        if let first = log.firstIndex, let last = log.lastIndex {
            if entry.index <= first {
                log = LogOutline()
            } else if entry.index <= last {
                log.truncate(after: entry.index.previous)
            } else if entry.index != last.next {
                throw RecoveryGap(
                    description:
                        "group \(group) has a gap between entries \(last) and \(entry.index)"
                )
            }
        }
        log.append(entry, at: position)
    }
}
