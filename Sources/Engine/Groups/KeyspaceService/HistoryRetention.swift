internal import MartletKeyspace
internal import MartletModel

/// The history that a keyspace keeps, like etcd's `--auto-compaction-retention`.
public enum HistoryRetention: Sendable, Equatable {
    /// Every revision that was current within the period, and up to a tenth more.
    case period(nanoseconds: UInt64)

    /// That many of the latest revisions, and up to a tenth more.
    case revisions(Int)
}

/// A `HistoryRetention` in ticks.
enum HistoryPolicy {
    case period(ticks: Int)
    case revisions(Int)

    /// The interval between checks of the number of revisions: 5 seconds.
    private static let ticksBetweenRevisionCounts = 100

    init(_ retention: HistoryRetention, tickNanoseconds: UInt64) {
        switch retention {
        case .period(let nanoseconds):
            let (ticks, rest) = nanoseconds.quotientAndRemainder(dividingBy: tickNanoseconds)
            self = .period(ticks: Int(ticks + min(1, rest)))
        case .revisions(let count): self = .revisions(count)
        }
    }

    /// The interval at which each keyspace is checked.
    private var roundTicks: Int {
        switch self {
        case .period(let ticks): max(1, ticks / 10)
        case .revisions: Self.ticksBetweenRevisionCounts
        }
    }

    /// The first tick from `tick` on at which a keyspace is checked; keyspaces take turns.
    func nextCheck(of group: GroupID, from tick: Tick) -> Tick {
        let round = UInt64(roundTicks)
        let phase = (group.number &- GroupID.defaultKeyspace.number) % round
        return tick + Int((phase + round - tick.number % round) % round)
    }

    /// Whether a check could do anything without a further write.
    func needsCheck(_ keyspace: borrowing Keyspace, _ ages: RevisionAges, isLeader: Bool) -> Bool {
        let (revision, compacted) = (keyspace.revision, keyspace.compactRevision)
        guard revision > max(compacted, .initial) else { return false }
        switch self {
        case .period: return isLeader || ages.latest != revision
        case .revisions(let count):
            return isLeader && revision.number - compacted.number - Int64(count) > count / 10
        }
    }

    /// The revision up to which the keyspace may be compacted; nil if that is not worth a command yet.
    func expiredRevision(
        of keyspace: Keyspace,
        _ ages: inout RevisionAges,
        at now: Tick
    ) -> Revision? {
        switch self {
        case .period(let ticks): return ages.note(keyspace.revision, at: now, keeping: ticks)
        case .revisions(let count):
            let revision = keyspace.revision.number - Int64(count)
            return revision - keyspace.compactRevision.number > count / 10
                ? Revision(revision) : nil
        }
    }
}

/// The ticks at which about a dozen revisions of a keyspace were current.
struct RevisionAges {
    private var marks: [(revision: Revision, notedAt: Tick)] = []

    var latest: Revision? { marks.last?.revision }

    /// Records the current revision, and returns the one that was current `ticks` ago.
    mutating func note(_ revision: Revision, at now: Tick, keeping ticks: Int) -> Revision? {
        if marks.last?.revision != revision { marks.append((revision, now)) }
        guard let old = marks.lastIndex(where: { $0.notedAt + ticks <= now }) else { return nil }
        marks.removeFirst(old)
        return marks[0].revision
    }
}
