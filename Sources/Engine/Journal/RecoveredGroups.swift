internal import MartletBytes
internal import MartletEnvironment
internal import MartletModel

/// Entries are missing where batches are whole: the journal was not written by us.
struct RecoveryGap: Error {
    var description: String
}

/// All groups as the batches read so far leave them.
struct RecoveredGroups {
    private var groups: [GroupID: ScannedGroup] = [:]

    /// The last batch that held something of each group; a broken link where that is not known.
    private(set) var lastBatches: [GroupID: UInt64] = [:]

    /// Groups of which nothing was read since the damage, and whether they were damaged before: the
    /// next link says whether it has touched them.
    private var interrupted: [GroupID: Bool] = [:]

    /// Whether something is lost of groups that were not heard of yet.
    private(set) var mayLackGroups = false

    /// Batches are lost between those read so far and those to come.
    ///
    /// They may have held entries, terms and votes of any group.
    mutating func suspend() {
        mayLackGroups = true
        for id in groups.keys.sorted() {
            if let group = groups[id], !group.isSuspended { interrupted[id] = group.isDamaged }
            groups[id]?.isDamaged = true
            groups[id]?.isSuspended = true
        }
    }

    /// The group goes on over damage if its link leads to what was read of it last.
    private mutating func resume(_ link: JournalLink, isChecked: Bool) {
        let wasDamaged = interrupted.removeValue(forKey: link.group)
        guard link.previous == lastBatches[link.group] ?? 0 || !isChecked else {
            // What is lost held all that there was of the group; the next link leads to this batch.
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

    /// Nobody knows which batch held something of these last.
    mutating func breakLinks() {
        for id in groups.keys.sorted() where groups[id]?.isSuspended ?? false {
            lastBatches[id] = Limits.brokenLink
        }
    }

    func isWhole(_ group: GroupID) -> Bool { !(groups[group]?.isDamaged ?? true) }

    /// What came before the first batch is lost, though it was needed.
    mutating func loseStart() {
        for id in groups.keys.sorted() where !(groups[id]?.isCut ?? true) {
            groups[id]?.isDamaged = true
        }
    }

    mutating func apply(
        _ batch: JournalBatch,
        number: UInt64,
        checksLinks: Bool = true
    ) throws(RecoveryGap) {
        for link in batch.links { resume(link, isChecked: checksLinks) }
        // Without links, in a file of an older format, nothing says what damage has spared.
        for group in batch.groups where batch.links.isEmpty { interrupted[group] = nil }
        for group in batch.links.isEmpty ? batch.groups : batch.links.map(\.group) {
            lastBatches[group] = number
        }
        for state in batch.states { change(state.group) { $0.apply(state.state) } }
        for mark in batch.marks { change(mark.group) { $0.apply(mark) } }
        for cut in batch.cuts {
            let hasState = batch.states.contains { $0.group == cut.group }
            change(cut.group) { $0.apply(cut, hasState: hasState) }
        }
        for standing in batch.standings { change(standing.group) { $0.apply(standing) } }
        let isDamaged = mayLackGroups
        for (ordinal, entry) in batch.entries.enumerated() {
            try groups[entry.group, default: Self.new(entry.group, isDamaged)]
                .apply(entry, at: RecordPosition(batch: number, ordinal: ordinal))
        }
    }

    private mutating func change(_ id: GroupID, _ body: (inout ScannedGroup) -> Void) {
        let isDamaged = mayLackGroups
        body(&groups[id, default: Self.new(id, isDamaged)])
    }

    private static func new(_ id: GroupID, _ isDamaged: Bool) -> ScannedGroup {
        var group = ScannedGroup(group: id)
        group.isDamaged = isDamaged
        group.isSuspended = isDamaged
        return group
    }

    /// Sorted by group, each checked to begin where its mark ends, or before; one that does not has
    /// lost its beginning.
    func checked(
        in directory: String,
        toleratesDamage: Bool
    ) throws(StorageError) -> [ScannedGroup] {
        var sorted = groups.values.sorted { $0.group < $1.group }
        for place in sorted.indices {
            sorted[place].joinLog()
            let group = sorted[place]
            guard let first = group.log.firstIndex else { continue }
            let covered = group.mark?.index ?? .zero
            guard first.number <= covered.number + 1 else {
                if toleratesDamage || group.isDamaged {
                    sorted[place].isDamaged = true
                    sorted[place].log = LogOutline()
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

/// A log before a cut that leads elsewhere: files with what lay between are gone, as a snapshot covers
/// it, or lost.
struct DetachedLog {
    /// Where the cut was; a mark must reach as far.
    var end: LogIndex
    var log: LogOutline
    var commitIndex: LogIndex
}

/// One group as the batches read so far leave it.
struct ScannedGroup {
    let group: GroupID
    var state: JournalState?
    var mark: JournalMark?
    var log = LogOutline()

    /// See `RecoveredGroup.isDamaged`.
    var isDamaged = false

    /// Whether damage lies between the log and the group's later records, which are then ignored: they
    /// may follow entries that are lost.
    var isSuspended = false

    /// Whether a cut says what the damage left.
    var isCut = false

    /// The log before a cut that does not follow it; `log` begins after the cut.
    var detached: DetachedLog?

    var isDropped: Bool { mark?.index == JournalMark.indexOfDropped }

    /// The group without its entries.
    var recovered: RecoveredGroup {
        var recovered = RecoveredGroup(group: group, state: state, mark: mark)
        recovered.isDamaged = isDamaged
        return recovered
    }

    fileprivate mutating func apply(_ mark: JournalMark) {
        if isDropped, mark.index < JournalMark.indexOfDropped {
            // It is here again, and nothing from before is its own.
            log = LogOutline()
            state = nil
            detached = nil
            self.mark = mark
            return
        }
        // Each file repeats the marks of its time: only a newer one says something.
        if let old = self.mark, old.index >= mark.index { return }
        self.mark = mark
        if let detached, mark.replacesLog || mark.index.next >= startOfLog(behind: detached) {
            self.detached = nil
        }
        if mark.replacesLog { log = LogOutline() }
        guard let first = log.firstIndex else { return }
        let isAgreed = log.term(at: mark.index) == mark.term
        // Behind a snapshot that was installed over it, a log that differs means nothing. A mark
        // before the first entry is an older one, and a newer one has let the entries between go.
        if !isAgreed, mark.index >= first { log = LogOutline() }
    }

    /// Behind damage it speaks of a log that is not read: entries before the damage may have been
    /// replaced by such as are lost, so no more of them are known to be committed than before.
    fileprivate mutating func apply(_ state: JournalState) {
        let committed = self.state?.commitIndex ?? .zero
        self.state = state
        if isSuspended { self.state?.commitIndex = min(committed, state.commitIndex) }
    }

    /// Behind damage the last term and vote may be lost, so a cut counts there only if they are said
    /// anew with it.
    ///
    /// A cut need not lead to what was read before it: the file with its entry goes as soon as a later
    /// snapshot covers it. The mark of that snapshot stands behind the cut.
    fileprivate mutating func apply(_ cut: JournalCut, hasState: Bool) {
        isCut = true
        isDamaged = true
        guard hasState || !isSuspended else { return }
        isSuspended = false
        let covered = mark?.index ?? .zero
        if cut.index < covered || cut.index == .zero {
            mark = cut.mark
            log = LogOutline()
            detached = nil
        } else if cut.index == covered || log.term(at: cut.index) == cut.term {
            log.truncate(after: cut.index)
        } else if let before = detached?.log, before.term(at: cut.index) == cut.term {
            log = before
            log.truncate(after: cut.index)
            detached = nil
        } else {
            let committed = state?.commitIndex ?? .zero
            detached = DetachedLog(
                end: cut.index,
                log: detached?.log ?? log,
                commitIndex: min(committed, detached?.commitIndex ?? committed)
            )
            log = LogOutline()
        }
    }

    /// The first entry, or where it would be.
    private func startOfLog(behind before: DetachedLog) -> LogIndex {
        log.firstIndex ?? before.end.next
    }

    /// No mark covers what lies between the log and what it was cut from: that is lost.
    fileprivate mutating func joinLog() {
        guard let detached else { return }
        self.detached = nil
        guard (mark?.index ?? .zero).next < startOfLog(behind: detached) else { return }
        log = detached.log
        state?.commitIndex = detached.commitIndex
        isSuspended = true
        isDamaged = true
    }

    fileprivate mutating func apply(_ standing: JournalStanding) {
        isDamaged = isSuspended || !standing.isWhole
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
