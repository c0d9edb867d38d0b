internal import MartletCacheStore
internal import MartletController
internal import MartletFormats
internal import MartletModel

/// Authorizes a round's next commands, and groups them into one batch for each partition.
///
/// A *unit* is a command, or all of a transaction. Units take effect in order, so only those of one prefix
/// are sent together. One that waits, lists or spans partitions runs alone.
final class Dispatch {
    enum Route: Equatable {
        case memory(NodeID)
        case partition(Int, of: DurablePrefix)

        /// A unit on several partitions, with the first of them.
        case spanning(Int, of: DurablePrefix)
        case everyHome
        case everyNode

        var prefix: DurablePrefix? {
            switch self {
            case .partition(_, let prefix), .spanning(_, let prefix): prefix
            case .memory, .everyHome, .everyNode: nil
            }
        }
    }

    final class Group {
        let route: Route
        fileprivate(set) var calls: [Int] = []
        var batch: Batch

        /// The number of operations of each call, if the calls are divided by key.
        fileprivate(set) var partCounts: [Int]?

        /// Whether executing the batch twice could differ from executing it once.
        fileprivate(set) var hasWrites = false

        fileprivate init(_ batch: Batch, to route: Route) {
            (self.batch, self.route) = (batch, route)
        }
    }

    private(set) var groups: [Group] = []
    private let round: Round
    private let routing: Routing
    private let access: SessionAccess
    private let template: Batch

    /// Fails all calls of a unit if any may not run; the cache must have members.
    init(_ round: Round, by routing: Routing, for access: SessionAccess, like template: Batch) {
        (self.round, self.routing, self.access, self.template) = (round, routing, access, template)
        var pending = round.unansweredCalls()[...]
        while let first = pending.first {
            let unit = round.isTransaction ? pending : pending.prefix(1)
            pending = pending.dropFirst(unit.count)
            do throws(CommandError) {
                let route = try route(of: unit)
                let runsAlone = round.calls[first].blocking != nil || !isShared(route)
                guard groups.isEmpty || !runsAlone && groups[0].route.prefix == route.prefix else {
                    return
                }
                try add(unit, to: route, before: pending.count)
                if runsAlone { return }
            } catch {
                round.fail(unit, with: error)
            }
        }
    }

    /// Whether other units can share the batch; a node of 0.2.0 takes the keys of one prefix at a time.
    private func isShared(_ route: Route) -> Bool {
        switch route {
        case .memory: !routing.hasOldMembers
        case .partition: true
        case .spanning, .everyHome, .everyNode: false
        }
    }

    private func operation(_ index: Int) -> Operation {
        guard let operation = round.attempt(at: index) else {
            preconditionFailure("the call is answered here")
        }
        return operation
    }

    /// The login and the ACLs may have changed since the unit was queued.
    private func route(of unit: ArraySlice<Int>) throws(CommandError) -> Route {
        if let rejection = access.rejection { throw rejection }
        var (route, database) = (Route?.none, UInt8(0))
        for index in unit {
            let operation = operation(index)
            let command = operation.command
            if let key = operation.key {
                let own = try self.route(
                    of: key,
                    command.access(for: operation.request),
                    in: command
                )
                route = try Self.joined(route ?? own, own)
                continue
            }
            if let denial = access.denialOnCache(of: command) { throw denial }
            if command == .partscript { return .everyNode }
            if command.signature.target == .partitions {
                if operation.isWrite { try authorizeFlush(operation) }
                guard round.isTransaction else { return .everyHome }
            }
            database = operation.database
            if let own = try self.route(ofKeysOf: operation) {
                route = try Self.joined(route ?? own, own)
            }
        }
        return route
            ?? self.route(
                of: CacheKey(.empty, database: database),
                in: routing.rules.home(of: .empty, in: database)
            )
    }

    /// Nil if the operation names no key.
    private func route(ofKeysOf operation: Operation) throws(CommandError) -> Route? {
        var (route, slot) = (Route?.none, Int?.none)
        for (key, var needs) in operation.uses {
            // The home checks each command of a script.
            if operation.isScript, template.isFinalized {
                let rule = routing.rules.home(of: key.bytes, in: key.database).backedRule
                needs.formIntersection(access.permitted(on: key.bytes, under: rule))
            }
            let own = try self.route(of: key, needs, in: operation.command)
            route = try Self.joined(route ?? own, own)
            // Keys that only happen to share a partition would make the error depend on their names.
            guard !operation.isDivisible, own.prefix?.partitionCount ?? 1 > 1 else { continue }
            let ownSlot = HashSlot.of(key.bytes)
            guard exchange(&slot, with: ownSlot) ?? ownSlot == ownSlot else { throw .crossSlot }
        }
        return route
    }

    private func route(
        of key: CacheKey,
        _ needs: Command.Access,
        in command: Command
    ) throws(CommandError) -> Route {
        let home = routing.rules.home(of: key.bytes, in: key.database)
        if let denial = access.denial(of: command, needs, on: key.bytes, under: home.backedRule) {
            throw denial
        }
        return route(of: key, in: home)
    }

    private func route(of key: CacheKey, in home: KeyHome) -> Route {
        guard case .durable(let prefix) = home else { return .memory(routing.owner(of: key)) }
        return .partition(
            prefix.partitionCount == 1 ? 0 : prefix.index(ofSlot: HashSlot.of(key.bytes)),
            of: prefix
        )
    }

    private static func joined(_ left: Route, _ right: Route) throws(CommandError) -> Route {
        switch (left, right) {
        case _ where left == right: return left
        case (.memory, .memory): throw .noOwner
        case (.partition(let first, let prefix), .partition(let other, _)),
            (.partition(let first, let prefix), .spanning(let other, _)),
            (.spanning(let first, let prefix), .partition(let other, _)),
            (.spanning(let first, let prefix), .spanning(let other, _)):
            guard prefix == right.prefix else { throw .severalHomes }
            return .spanning(min(first, other), of: prefix)
        default: throw .severalHomes
        }
    }

    /// A flush deletes all keys, or none.
    private func authorizeFlush(_ flush: Operation) throws(CommandError) {
        let permitted = access.prefixes(permitting: .write)
        for rule in routing.rules.all
        where rule.durable != nil || rule.isBacked {
            let (prefix, isBacked) = (ByteSlice(rule.prefix), rule.durable == nil)
            guard !isBacked || flush.command == .flushall || flush.database == 0 else { continue }
            guard rule.clears else { throw .notClearable(rule.prefix) }
            if isBacked, let denial = access.denial(of: .del, .write, on: prefix, under: rule) {
                throw denial
            }
            guard access.isUnrestricted || permitted.contains(where: prefix.hasPrefix) else {
                throw access.deny(flush.command, "cache key", "delete all keys of a prefix")
            }
        }
    }

    /// `later` is the number of calls that may follow.
    private func add(
        _ unit: ArraySlice<Int>,
        to route: Route,
        before later: Int
    ) throws(CommandError) {
        var isDivided = !template.isFinalized
        if case .spanning = route { isDivided = true }
        let parts =
            isDivided
            ? try unit.map { index throws(CommandError) in try operation(index).parts() } : nil
        let group =
            groups.first { $0.route == route } ?? addGroup(to: route, for: unit.count + later)
        let formerCount = group.batch.operations.count
        for index in unit {
            let operation = operation(index)
            group.calls.append(index)
            if parts == nil { group.batch.operations.append(operation) }
            if operation.isWrite { group.hasWrites = true }
            if operation.keyCount > 1 { group.batch.commitsAtOnce = true }
            if operation.command.reachesOtherKeys {
                group.batch.reach = access.reach(in: route.prefix, under: routing.rules)
            }
        }
        if let parts {
            group.batch.operations += parts.joined()
            group.partCounts = (group.partCounts ?? []) + parts.map(\.count)
        }
        let count = group.batch.operations.count - formerCount
        group.batch.units.append(count)
        if count > 1 { group.batch.commitsAtOnce = true }
    }

    private func addGroup(to route: Route, for callCount: Int) -> Group {
        var batch = template
        switch route {
        case .partition(let index, let prefix), .spanning(let index, let prefix):
            batch.durable = DurableStep(.execute, in: prefix.partition(index))
            batch.rules = routing.rules.layout.number
            batch.durable?.isOverQuota = access.isOverStorageQuota
        case .memory, .everyHome, .everyNode: break
        }
        let group = Group(batch, to: route)
        // Most rounds have one group.
        if groups.isEmpty {
            group.calls.reserveCapacity(callCount)
            group.batch.units.reserveCapacity(callCount)
            group.batch.operations.reserveCapacity(callCount)
        }
        groups.append(group)
        return group
    }
}

extension CommandError {
    static let noLease = CommandError(
        "CLUSTERDOWN this node is not in contact with a majority; the command was not executed"
    )
    static let noMembers = CommandError(
        "CLUSTERDOWN no node holds the cache: it needs --resp; the command was not executed"
    )

    fileprivate static func notClearable(_ prefix: String) -> CommandError {
        CommandError(
            "ERR not executed: a flush may not delete the keys under '\(prefix)': set that prefix with --clearable"
        )
    }
}
