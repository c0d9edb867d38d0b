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
    var roundTicks: Int {
        switch self {
        case .period(let ticks): max(1, ticks / 10)
        case .revisions: Self.ticksBetweenRevisionCounts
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

    /// Records the current revision, and returns the one that was current `ticks` ago.
    mutating func note(_ revision: Revision, at now: Tick, keeping ticks: Int) -> Revision? {
        if marks.last?.revision != revision { marks.append((revision, now)) }
        guard let old = marks.lastIndex(where: { $0.notedAt + ticks <= now }) else { return nil }
        marks.removeFirst(old)
        return marks[0].revision
    }
}
