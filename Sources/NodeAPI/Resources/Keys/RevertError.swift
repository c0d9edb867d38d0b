internal import MartletHost

/// Why keys cannot be reverted.
public enum RevertError: Error, Sendable, Equatable {
    case systemKeyspace
    case mirror
    case denied
    case futureTime
    case futureRevision(Int64, current: Int64)
    case reversed(to: Int64, from: Int64)
    case compacted(oldest: Int64)

    /// Any of these revisions may have been current at the time.
    case undated(ClosedRange<Int64>)

    /// These keys were written or deleted after the last revision to undo.
    case changed(count: Int, names: [String], after: Int64)

    /// The plan has a risk that it lacked when it was approved.
    case outdated

    public var cause: String {
        switch self {
        case .systemKeyspace:
            "a service keeps its state in this keyspace, and would reuse identifiers such as schema IDs"
        case .mirror: "the keyspace is a mirror's read-only target"
        case .denied: "permission denied: you may not write all keys that have changed"
        case .futureTime: "the time is in the future by the node's clock"
        case .futureRevision(let revision, let current):
            "revision \(revision) is in the future: the keyspace is at revision \(current)"
        case .reversed(let to, let from): "the target, revision \(to), is after revision \(from)"
        case .compacted(let oldest):
            "the history before revision \(oldest) was compacted, or replaced by a restore"
        case .undated(let revisions) where revisions.count == 1:
            "the keyspace's record of times starts later, at revision \(revisions.lowerBound)"
        case .undated(let revisions):
            "the keyspace has no record of when revisions \(revisions.lowerBound) to "
                + "\(revisions.upperBound) were current"
        case .changed(let count, let names, let revision):
            "nothing was reverted: \(Count.of(count, "key")) changed after revision \(revision), "
                + "such as \(names.map { "'\($0)'" }.joined(separator: ", "))"
        case .outdated: "nothing was reverted: a lease ended after the plan was made"
        }
    }

    public var fix: String {
        switch self {
        case .systemKeyspace: "use the service's own commands, or restore a backup"
        case .mirror: "revert the keys in the source, or promote the mirror first"
        case .denied: "choose a narrower prefix, or log in as another user"
        case .futureTime: "check the time zone, or give an age such as 10m"
        case .futureRevision, .reversed, .undated: "give a revision from a key's history"
        case .compacted(let oldest): "revert to revision \(oldest) or later, or restore a backup"
        case .changed:
            "revert from the current revision to undo those changes too, or keep them (--skip-changed)"
        case .outdated: "repeat the command to see the new plan"
        }
    }
}
