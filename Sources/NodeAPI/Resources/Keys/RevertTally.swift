public import MartletModel

/// What a revert does with a key; the raw values appear in JSON.
public enum RevertAction: String, Sendable, CaseIterable, Codable {
    case recreate, overwrite, delete

    /// Not written, because it was changed after the revisions that are undone.
    case conflict

    /// Not written, because it would have expired.
    case leaseEnded = "lease_ended"
}

/// The keys of a revert, counted by action.
public struct RevertTally: Sendable {
    var response = RevertResponse()

    public subscript(action: RevertAction) -> Int { Int(sample(of: action)?.count ?? 0) }

    public var writeCount: Int { self[.recreate] + self[.overwrite] + self[.delete] }

    public var count: Int { writeCount + self[.conflict] + self[.leaseEnded] }

    /// The first keys of each action, in key order.
    public var examples: [(key: ByteSlice, action: RevertAction)] {
        RevertAction.allCases.flatMap { action in
            (sample(of: action)?.first ?? []).map { (key: $0, action: action) }
        }.sorted { $0.key < $1.key }
    }

    /// The revisions of the revert that undoes this one; nil if it wrote nothing.
    public var undoRevisions: (to: Int64, from: Int64)? {
        response.revision > 0 ? (response.revision - 1, response.revision) : nil
    }

    private func sample(of action: RevertAction) -> KeySample? {
        switch action {
        case .recreate: response.recreated
        case .overwrite: response.overwritten
        case .delete: response.deleted
        case .conflict: response.changed
        case .leaseEnded: response.leaseEnded
        }
    }
}
