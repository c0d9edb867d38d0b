internal import MartletClientCore
internal import MartletController
internal import MartletEnvironment
internal import MartletEtcdWire
internal import MartletModel
internal import MartletOperations
internal import MartletResilience
internal import MartletResources
internal import MartletServiceModel

/// Reads and changes the flag sets of a caller's tenant; it checks no ACLs.
///
/// Every read is linearizable. A change is one transaction that writes the set and its history, on
/// condition that the set is still the one from which the change was computed.
struct FlagStore: Sendable {
    struct Change: Sendable {
        let condition: ChangeCondition
        var comment: String?
        var isDryRun = false

        /// Precedes the list of what changed in the history.
        var note = ""
    }

    struct Outcome: Sendable {
        let version: FlagSetVersion
        let isChanged: Bool
    }

    let views: ViewCache<FlagView>

    static func missing(_ name: String) -> APIError {
        APIError(.notFound, "there is no flag set \(name)")
    }

    func view(for caller: Caller) async throws -> FlagView {
        try await views.current(for: caller).view
    }

    func current(_ name: String, for caller: Caller) async throws -> FlagView.Current {
        guard let current = try await view(for: caller).sets[name] else { throw Self.missing(name) }
        return current
    }

    /// A version from the history, and its tag.
    func version(
        _ number: Int64,
        of name: String,
        for caller: Caller
    ) async throws -> (FlagSet, EntityTag) {
        let request = RangeRequest(key: FlagRecord.Key.version(name, number).bytes)
        let response = try await views.keyspace.read(for: caller) {
            try await $0.call(request)
        }
        guard let value = response?.kvs.first?.value else {
            throw APIError(.notFound, "the history of flag set \(name) has no version \(number)")
        }
        do throws(FlagFormatError) {
            return (try FlagRecord.decode(value), EntityTag(of: value))
        } catch {
            throw APIError(.conflict, "version \(number) of flag set \(name) is invalid: \(error)")
        }
    }

    /// Returns the set, or nil if there is none, as soon as its tag is not `known` or `wait` has passed.
    func next(
        _ name: String,
        known: String?,
        wait: Duration,
        for caller: Caller
    ) async throws -> FlagView.Current? {
        let isNew: @Sendable (ViewSnapshot<FlagView>) -> Bool = {
            !($0.view.sets[name]?.tag ?? .absent).isListed(in: known)
        }
        let start = try await views.current(for: caller)
        guard !isNew(start), wait > .zero,
            let later = await views.first(of: caller.identity.tenant, within: wait, where: isNew)
        else { return start.view.sets[name] }
        // The cache may still show a keyspace that has been dropped.
        guard later.incarnation == start.incarnation else {
            return try await view(for: caller).sets[name]
        }
        return later.view.sets[name]
    }

    /// Stores the definition that `edit` makes of the current set, unless it is the same.
    func apply(
        _ change: Change,
        to name: String,
        for caller: Caller,
        _ edit: (FlagView.Current?) throws -> FlagDefinition
    ) async throws -> Outcome {
        try await Retry.run(attempts: FlagSetLimits.changeAttempts, after: Self.contended(name)) {
            let (view, lineage) = try await viewToChange(for: caller)
            let current = view.sets[name]
            try change.condition.check(name, in: view)
            let definition = try await caller.compute { try edit(current) }
            let old = try? current?.decoded.get()
            // Comparing values is cheap, but only the texts tell 0.0 from -0.0, or Unicode forms apart.
            if let old, old.definition.document == definition.document,
                old.definition.document.json() == definition.document.json()
            {
                return Outcome(version: old.version, isChanged: false)
            }
            guard current != nil || view.sets.count < FlagSetLimits.setsMax else {
                throw APIError(
                    .conflict,
                    "a tenant can have \(FlagSetLimits.setsMax) flag sets: delete one first"
                )
            }
            let version = FlagSetVersion(
                name: name,
                number: max(view.lastNumber(of: name), lineage?.floor ?? 0) + 1,
                timeMilliseconds: Runtime.wallMilliseconds,
                user: caller.identity.user,
                changes: change.note + definition.changes(since: old?.definition),
                comment: change.comment,
                flagCount: definition.keys.count
            )
            let outcome = Outcome(version: version, isChanged: true)
            if change.isDryRun { return outcome }
            let value = FlagRecord.encode(FlagSet(version: version, definition: definition))
            var operations = [FlagRecord.Key.current(name), .version(name, version.number)].map {
                RequestOp(request: .requestPut(PutRequest(key: $0.bytes, value: value)))
            }
            if let expired = view.newestExpired(of: name, adding: value.count) {
                operations.append(Self.deleteHistory(of: name, through: expired))
            }
            try await commit(operations, to: name, seen: current, in: lineage, for: caller)
            return outcome
        }
    }

    func planDeletion(
        of name: String,
        if condition: ChangeCondition,
        for caller: Caller
    ) async throws -> LossPlan {
        let view = try await view(for: caller)
        guard view.sets[name] != nil else { throw Self.missing(name) }
        try condition.check(name, in: view)
        return LossPlan(
            "delete flag set \(name)",
            effects: [
                "its flags and its history up to version \(view.lastNumber(of: name)) are permanently deleted",
                "applications fall back to their own defaults",
            ]
        )
    }

    /// Deletes a set and its history.
    func delete(_ name: String, if condition: ChangeCondition, for caller: Caller) async throws {
        try await Retry.run(attempts: FlagSetLimits.changeAttempts, after: Self.contended(name)) {
            let (view, lineage) = try await viewToChange(for: caller)
            guard let current = view.sets[name] else { throw Self.missing(name) }
            try condition.check(name, in: view)
            let operations = [
                RequestOp(
                    request: .requestDeleteRange(
                        DeleteRangeRequest(key: FlagRecord.Key.current(name).bytes)
                    )
                ),
                Self.deleteHistory(of: name, through: view.lastNumber(of: name)),
            ]
            try await commit(
                operations,
                to: name,
                seen: current,
                in: lineage,
                isDeletion: true,
                for: caller
            )
        }
    }

    private func viewToChange(for caller: Caller) async throws -> (FlagView, Lineage?) {
        let snapshot = try await views.current(for: caller)
        let lineage = try await views.keyspace.lineage(of: snapshot, in: caller.identity.tenant)
        return (snapshot.view, lineage)
    }

    private func commit(
        _ operations: [RequestOp],
        to name: String,
        seen: FlagView.Current?,
        in lineage: Lineage?,
        isDeletion: Bool = false,
        for caller: Caller
    ) async throws {
        let isUnchanged = Compare(
            result: .equal,
            target: .mod,
            key: FlagRecord.Key.current(name).bytes,
            targetUnion: .modRevision(seen?.modRevision ?? 0)
        )
        let transaction = TxnRequest(compare: [isUnchanged], success: operations)
        let isCommitted = try await views.keyspace.commit(
            lineage?.recorded(in: transaction) ?? transaction,
            isDeletion: isDeletion,
            for: caller
        )
        guard isCommitted else { throw Self.contended(name) }
    }

    private static func deleteHistory(of name: String, through number: Int64) -> RequestOp {
        let range = DeleteRangeRequest(
            key: FlagRecord.Key.version(name, 0).bytes,
            rangeEnd: FlagRecord.Key.version(name, number + 1).bytes
        )
        return RequestOp(request: .requestDeleteRange(range))
    }

    private static func contended(_ name: String) -> APIError {
        APIError(
            .conflict,
            "other clients keep changing flag set \(name); nothing was changed, so try again"
        )
    }
}
