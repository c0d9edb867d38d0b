internal import MartletController
internal import MartletHost
internal import MartletModel

/// Undoes the changes to some keys between two revisions, in one new revision or not at all (docs/design/keyspace.md).
///
/// The two revisions define the work, so a repetition changes nothing.
public struct KeyRevert: Sendable {
    public enum Target: Sendable, Equatable {
        case revision(Int64)

        /// Since 1970.
        case time(milliseconds: Int64)

        /// Before the present by the node's clock.
        case age(milliseconds: Int64)
    }

    /// The changed keys that an error names, and the bytes of each name.
    private static let namedKeysMax = 5
    private static let nameBytesMax = 100

    public let scope: KeyScope
    public let keyspace: String

    /// The revision whose values return.
    public let toRevision: Int64

    /// The last revision that is undone; a key that has changed after it is never overwritten.
    public let fromRevision: Int64

    /// The time that the target was rounded down to; nil if it is a revision.
    public let time: Int64?

    /// What a run would do if nothing else were written.
    public private(set) var expected = RevertTally()

    private var request: RevertRequest

    /// Plans a revert, and changes nothing; without `from`, it undoes every change up to now.
    ///
    /// With `skipsChanged`, keys that changed after `from` are left out, instead of refusing it. With
    /// `dropsEndedLeases`, a key whose lease has ended returns without one.
    ///
    /// - Throws: `RevertError`, or the store's error.
    public init(
        _ scope: KeyScope,
        in keyspace: String,
        to target: Target,
        from: Int64? = nil,
        skipsChanged: Bool = false,
        dropsEndedLeases: Bool = false,
        reading store: some HistoryStore
    ) async throws {
        self.scope = scope
        self.keyspace = keyspace
        guard !KeyspaceName.isSystem(keyspace) else { throw RevertError.systemKeyspace }
        let state = try await store.read(scope.request(target.query))
        guard !state.isMirror else { throw RevertError.mirror }
        (toRevision, fromRevision) = (try target.revision(in: state), from ?? state.revision)
        time = if case .revision = target { nil } else { state.dated?.time }
        request = RevertRequest(
            key: scope.start,
            rangeEnd: scope.end,
            toRevision: toRevision,
            fromRevision: fromRevision,
            isDryRun: true,
            skipsChanged: skipsChanged,
            dropsEndedLeases: dropsEndedLeases
        )
        try checkRevisions(against: state)
        expected = try await send(request, to: store)
    }

    /// Carries out the plan, whose risks the caller must have accepted.
    ///
    /// - Throws: `RevertError` if nothing was written, or the store's error.
    public func run(in store: some HistoryStore) async throws -> RevertTally {
        guard expected.writeCount > 0 else { return expected }
        var request = request
        request.isDryRun = false
        request.skipsEndedLeases = expected[.leaseEnded] > 0
        request.changesLeasedKeys = expected.response.leasedCount > 0
        let done = try await send(request, to: store)
        guard !done.response.isRefused else { throw RevertError.outdated }
        return done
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
        if expected.response.leasedCount > 0 {
            plan.add(
                .loss,
                "leased-keys",
                "this changes \(Count.of(Int(expected.response.leasedCount), "key")) with a live lease, which "
                    + "can take a lock from its holder or revive a released one",
                fix: "choose a prefix without locks, elections and registrations"
            )
        }
        return plan
    }

    private func send(
        _ request: RevertRequest,
        to store: some HistoryStore
    ) async throws -> RevertTally {
        let response = try await store.revert(request)
        guard let changed = response.changed, !request.skipsChanged else {
            return RevertTally(response: response)
        }
        let names = changed.first.prefix(Self.namedKeysMax).map {
            $0[0..<min($0.count, Self.nameBytesMax)].text
        }
        throw RevertError.changed(count: Int(changed.count), names: names, after: fromRevision)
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
    fileprivate var query: HistoryRequest.Query {
        switch self {
        case .revision: .time(TimeQuery(milliseconds: 0, isAge: true))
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
