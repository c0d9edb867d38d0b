public import MartletBytes
internal import MartletKeyspaceModel

/// What a revert does with a key; the raw values appear in JSON.
public enum RevertAction: String, Sendable, CaseIterable, Encodable {
    case recreate, overwrite, delete

    /// Skipped, because it was changed after the revisions that are undone.
    case conflict

    /// Skipped, because it would have expired.
    case leaseEnded = "lease_ended"

    public var isWrite: Bool { self != .conflict && self != .leaseEnded }
}

/// The keys of a revert, counted by action.
public struct RevertTally: Sendable {
    private static let examplesPerAction = 20

    /// The first keys of each action, in key order.
    public private(set) var examples: [(key: ByteSlice, action: RevertAction)] = []

    /// The written keys that have or get a live lease.
    private(set) var leasedCount = 0
    private var counts: [RevertAction: Int] = [:]

    public subscript(action: RevertAction) -> Int { counts[action] ?? 0 }

    public var writeCount: Int { self[.recreate] + self[.overwrite] + self[.delete] }

    public var count: Int { counts.values.reduce(0, +) }

    mutating func add(_ difference: KeyDifference, _ action: RevertAction?) {
        guard let action else { return }
        if self[action] < Self.examplesPerAction {
            examples.append((difference.key.compacted, action))
        }
        counts[action, default: 0] += 1
        if action.isWrite, difference.liveLease != 0 || difference.currentLease != 0 {
            leasedCount += 1
        }
    }
}
