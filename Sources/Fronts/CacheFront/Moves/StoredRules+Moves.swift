internal import MartletCacheStore
internal import MartletController
internal import MartletEnvironment
internal import MartletFormats
internal import MartletModel
internal import MartletOperations

// A request's part in a move: it plans it, stores it and waits, and a `MoveDriver` does the work.
extension StoredRules {
    private static let cleanupTime = Duration.seconds(20)
    private static let searchedPagesMax = 256

    /// The rules once the previous move has deleted its copies; throws if one, or a restore, is under way.
    func settledView() async throws -> PrefixView {
        try await requireNoRestore()
        var view = try await read().view
        if let move = view.layout.move, move.isDecided {
            _ = await views.first(of: tenant.id, within: Self.cleanupTime) {
                $0.view.layout.move?.id != move.id
            }
            view = try await read().view
        }
        guard let move = view.layout.move else { return view }
        throw APIError(
            .conflict,
            "the keys under '\(move.prefix)' are being moved: try again when that has finished"
        )
    }

    /// Nil if no key would change its home.
    func move(
        _ prefix: String,
        to rule: PrefixRule?,
        in view: PrefixView
    ) async throws -> PrefixMove? {
        // An invalid rule serves no keys, and must be replaceable.
        guard !view.rules.contains(where: { $0.isAt(prefix) && $0.problem != nil }),
            let move = PrefixMove(prefix, to: rule, among: view.rules)
        else { return nil }
        guard let pending = try await defaultRule(in: view) else { return move }
        let hasRule = move.sources.contains(where: view.rules.contains)
        if pending == .awaitsUpgrade {
            let wasServed = await caller.node.metadata()?.cache.epoch != 0
            guard hasRule || wasServed else { return nil }
            throw APIError(
                .conflict,
                "keys can change their mode or partitions only once the cluster's upgrade is finalized"
            )
        }
        // Until the empty prefix has a rule, no key is outside the others.
        guard hasRule else { return nil }
        guard
            (move.sources + move.targets).allSatisfy({ view.rules.contains($0) || $0 == rule })
                || pending.rule != nil
        else { throw APIError(.conflict, "the empty prefix has no mode yet: set that first") }
        return PrefixMove(prefix, to: rule, among: try await effective(view))
    }

    /// Whether any such key exists; true if a search of a few million keys does not tell.
    func hasKeys(_ filter: KeyFilter) async throws -> Bool {
        let pattern = ByteSlice(
            filter.prefix.array.flatMap { [UInt8(ascii: "\\"), $0] } + [UInt8(ascii: "*")]
        )
        var pagesLeft = Self.searchedPagesMax
        for database in 0..<UInt8(CacheKey.databaseCount)
        where filter.contains(filter.prefix, in: database) {
            var cursor: ByteSlice = "0"
            repeat {
                let commands: [LocalCall.Invocation] = [
                    (.select, [ByteSlice("\(database)")]),
                    (.scan, [cursor, "MATCH", pattern, "COUNT", "10000"]),
                ]
                let page = try await cache.run(
                    commands,
                    as: .maintenance(in: tenant.id),
                    from: caller.host,
                    on: caller.node
                )[1].elements
                let names = page.last?.elements.compactMap(\.bytes) ?? []
                pagesLeft -= 1
                if pagesLeft < 0 || names.contains(where: { filter.contains($0, in: database) }) {
                    return true
                }
                cursor = page.first?.bytes ?? "0"
            } while cursor != "0"
        }
        return false
    }

    /// Whether a keyspace has a key that has not expired; false if it does not exist.
    func keyspace(
        _ name: String,
        hasKeysUnder prefix: String,
        besides nested: [String]
    ) async throws -> Bool {
        guard try await caller.node.currentMetadata().keyspace(named: tenant.qualify(name)) != nil
        else { return false }
        let calls: KeyspaceCalls = try await KeyspaceCalls(name, in: tenant.id, on: caller.node)
        let exceptions: [ByteSlice] = nested.map { ByteSlice($0) }
        var cursor: ByteSlice? = ByteSlice(prefix)
        while let start = cursor {
            let page = try await calls.names(under: ByteSlice(prefix), from: start)
            let now: Int64 = node.now().milliseconds
            for entry in page.entries where !exceptions.contains(where: entry.key.hasPrefix) {
                let deadline: Int64 = ExpiryLease.deadline(of: entry.lease)
                if deadline == 0 || now <= deadline { return true }
            }
            cursor = page.next.map { exceptions.first(where: $0.hasPrefix)?.prefixEnd ?? $0 }
        }
        return false
    }

    func begin(_ move: PrefixMove, after layout: RuleLayout) async throws {
        var layout = layout
        (layout.move, layout.failure) = (move, nil)
        try await caller.confirmUnchanged()
        try await layout.store(of: tenant.id, in: views.keyspace)
    }

    /// Returns at the switch, or throws once a failed move has taken back its copies.
    func awaitEnd(of move: PrefixMove) async throws {
        // This makes the driver's node look at the rules now.
        try? await awaitNodes()
        let begun = try await read().view.layout.revision
        for await snapshot in await views.updates(of: tenant.id) {
            let (layout, rules) = (snapshot.view.layout, snapshot.view.rules)
            guard layout.revision >= begun,
                layout.move?.id != move.id || layout.move?.phase == .switched
            else { continue }
            guard rules.first(where: { $0.isAt(move.prefix) }) != move.rule else { return }
            let cause = layout.failure ?? "another request has followed"
            throw APIError(.conflict, "the keys under '\(move.prefix)' stay as they were: \(cause)")
        }
        throw APIError(
            .unavailable,
            "the keys are still being moved: see 'martlet cache prefix list'"
        )
    }
}
