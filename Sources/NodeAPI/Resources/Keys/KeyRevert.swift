internal import MartletBytes
internal import MartletController
internal import MartletKeyspaceModel
internal import MartletUserInput

/// Undoes the changes to some keys between two revisions, by writing new revisions (ADR 95).
///
/// The two revisions define the work, so it needs constant memory and can be repeated after a failure.
public struct KeyRevert: Sendable {
    public enum Target: Sendable, Equatable {
        case revision(Int64)

        /// Since 1970.
        case time(milliseconds: Int64)

        /// Before the present by the node's clock.
        case age(milliseconds: Int64)
    }

    /// The keys in which mirrors and the cache keep checkpoints and fences, which must not go back.
    private static let reservedPrefixes: [ByteSlice] = [
        "__martlet_mirror/", "__martlet_cache_fence",
    ]

    public let scope: KeyScope
    public let keyspace: String

    /// The revision whose values return.
    public let toRevision: Int64

    /// The last revision that is undone; a key that has changed after it is a conflict.
    public let fromRevision: Int64

    /// The time that the target was rounded down to; nil if it is a revision.
    public let time: Int64?

    /// Whether a key whose lease has ended returns without one.
    public let dropsEndedLeases: Bool

    /// What a run would do if nothing else were written.
    public private(set) var expected = RevertTally()

    /// Plans a revert, and changes nothing; without `from`, it undoes every change up to now.
    ///
    /// - Throws: `RevertError`, or the store's error.
    public init(
        _ scope: KeyScope,
        in keyspace: String,
        to target: Target,
        from: Int64? = nil,
        dropsEndedLeases: Bool = false,
        reading store: some HistoryStore
    ) async throws {
        self.scope = scope
        self.keyspace = keyspace
        self.dropsEndedLeases = dropsEndedLeases
        guard !KeyspaceName.isSystem(keyspace) else { throw RevertError.systemKeyspace }
        let state = try await store.read(scope.request(target.query))
        guard !state.isMirror else { throw RevertError.mirror }
        (toRevision, fromRevision) = (try target.revision(in: state), from ?? state.revision)
        time = state.dated?.time
        try checkRevisions(against: state)
        var request = firstPage(keysOnly: true)
        while !request.key.isEmpty {
            let page = try await store.read(request)
            guard !page.isWriteDenied else { throw RevertError.denied }
            for difference in page.differences { expected.add(difference, action(for: difference)) }
            request.key = page.nextKey
        }
    }

    public var plan: LossPlan {
        var plan = LossPlan("revert \(scope) in keyspace \(keyspace) to revision \(toRevision)")
        func keys(_ action: RevertAction) -> String { Count.of(expected[action], "key") }
        if expected.writeCount > 0 {
            plan.effects.append(
                "this recreates \(keys(.recreate)), overwrites \(keys(.overwrite)) and deletes "
                    + "\(keys(.delete)) to return to revision \(toRevision)"
            )
        }
        if expected[.conflict] > 0 {
            plan.effects.append(
                "this skips \(keys(.conflict)) that changed after revision \(fromRevision)"
            )
        }
        if expected[.leaseEnded] > 0 {
            plan.add(
                .loss,
                "ended-leases",
                "this skips \(keys(.leaseEnded)) whose lease has ended",
                fix: "drop the ended leases (--drop-ended-leases), so that those keys never expire"
            )
        }
        if expected.leasedCount > 0 {
            plan.add(
                .loss,
                "leased-keys",
                "this changes \(Count.of(expected.leasedCount, "key")) with a live lease, which "
                    + "can take a lock from its holder or revive a released one",
                fix: "choose a prefix without locks, elections and registrations"
            )
        }
        return plan
    }

    func firstPage(keysOnly: Bool) -> HistoryRequest {
        let query = DifferencesQuery(earlier: toRevision, later: fromRevision)
        return scope.request(.differences(query), keysOnly: keysOnly)
    }

    /// Nil if the key is reserved, or is already as it should be.
    func action(for difference: KeyDifference) -> RevertAction? {
        let key = difference.key
        if Self.reservedPrefixes.contains(where: { key[0..<min(key.count, $0.count)] == $0 }) {
            return nil
        }
        if difference.hasSameValue, difference.currentLease == difference.liveLease { return nil }
        if difference.hasChangedSince { return .conflict }
        if difference.hasLeaseEnded, !dropsEndedLeases { return .leaseEnded }
        guard difference.existed else { return .delete }
        return difference.currentRevision == 0 ? .recreate : .overwrite
    }

    private func checkRevisions(against state: HistoryResponse) throws(RevertError) {
        let latest = max(toRevision, fromRevision)
        guard latest <= state.revision else {
            throw .futureRevision(latest, current: state.revision)
        }
        guard toRevision <= fromRevision else {
            throw .reversed(to: toRevision, from: fromRevision)
        }
        guard toRevision >= state.oldestRevision else {
            throw .compacted(oldest: state.oldestRevision)
        }
    }
}

extension KeyRevert.Target {
    fileprivate var query: HistoryRequest.Query? {
        switch self {
        case .revision: nil
        case .time(let milliseconds): .time(TimeQuery(milliseconds: milliseconds))
        case .age(let milliseconds): .time(TimeQuery(milliseconds: milliseconds, isAge: true))
        }
    }

    fileprivate func revision(in state: HistoryResponse) throws(RevertError) -> Int64 {
        if case .revision(let revision) = self { return revision }
        guard let dated = state.dated else { throw .futureTime }
        guard dated.undatedThrough != 0 else { return dated.revision }
        let first = max(dated.revision, state.oldestRevision)
        guard first <= dated.undatedThrough else { throw .compacted(oldest: state.oldestRevision) }
        throw .undated(first...dated.undatedThrough)
    }
}

extension KeyDifference {
    /// The lease that the key returns with; 0 for none.
    var liveLease: Int64 { hasLeaseEnded ? 0 : lease }
}
