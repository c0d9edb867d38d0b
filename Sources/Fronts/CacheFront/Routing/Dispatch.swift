internal import MartletBytes
internal import MartletCacheStore
internal import MartletController
internal import MartletModel
internal import MartletRESPWire

/// Authorizes a round's unanswered steps, and groups them into one batch for each site.
///
/// A *unit* is a command, or all of a transaction. One that needs a coordinator, or that lists or
/// flushes backed keys, runs alone: after the units before it and before those after it. A script may turn
/// out to use any key, so only units of its own batch, which stops at such a script, can follow it.
struct Dispatch {
    /// What executes a group; `prefix` is a position among the tenant's durable prefixes.
    enum Route: Equatable {
        case site(Site)
        case coordinator
        case partition(Int, prefix: Int)

        /// A unit on several partitions, with the first of them.
        case spanning(Int, prefix: Int)
        case durableListing

        var runsAlone: Bool {
            switch self {
            case .site, .partition: false
            case .coordinator, .spanning, .durableListing: true
            }
        }
    }

    struct Group {
        let route: Route
        fileprivate(set) var steps: [Int] = []
        fileprivate var units: [Int] = []
        fileprivate var body = BatchBody()
        fileprivate var lastUnit = -1
        fileprivate var commitsAtOnce = false

        /// Whether executing the steps twice could differ from executing them once.
        fileprivate(set) var hasWrites = false
    }

    private enum Mode {
        /// The steps of each site are atomic.
        case bySite

        /// Each step stands alone.
        case byStep

        case coordinated
    }

    private(set) var groups: [Group] = []
    private let round: Round
    private let routing: Routing
    private let access: SessionAccess
    private let limits: CommitLimits

    /// Whether owners may let the round's scripts use undeclared keys.
    private let isUnrestricted: Bool

    /// The site of each step of the current unit; nil if it has no single one.
    private var sites: [Site?] = []

    /// Fails all steps of a unit if any may not run; the cache must have members.
    init(_ round: Round, by routing: Routing, for access: SessionAccess, on front: CacheFront) {
        self.round = round
        self.routing = routing
        self.access = access
        limits = front.node.commitLimits
        isUnrestricted = round.hasScripts && access.isUnrestricted
        let durable = DurableRouter(round: round, rules: routing.rules, access: access)
        var pending = durable.answerIdleListings(among: round.unansweredSteps())[...]
        var scriptSite: Site?
        while let first = pending.first {
            let unit = round.unit(leading: pending)
            pending = pending.dropFirst(unit.count)
            do throws(CommandError) {
                try authorizeOnCache(unit)
                if let routes = try durable.routes(of: unit) {
                    if !routes[0].runsAlone || groups.isEmpty { add(unit, to: routes) }
                    if routes[0].runsAlone { return }
                    continue
                }
                guard round.readPartitions[first]?.areLost(in: routing.ownership) != true else {
                    throw .lostReads
                }
                sites.removeAll(keepingCapacity: true)
                for index in unit { sites.append(try authorizedSite(of: round.steps[index])) }
                let mode = mode(of: unit)
                try authorizeClearing(in: unit)
                try authorizeDurableClearing(after: unit, by: durable)
                if let scriptSite, sites.contains(where: { $0 != scriptSite }) { return }
                if round.steps[first].command.signature.target == .script { scriptSite = sites[0] }
                let runsAlone = mode == .coordinated || coversBackedKeys(round.steps[first])
                if !runsAlone || groups.isEmpty { add(unit, as: mode) }
                if runsAlone { return }
            } catch {
                let rest = pending.prefix { round.steps[$0].call == round.steps[first].call }
                pending = pending.dropFirst(rest.count)
                round.fail(unit + rest, with: error)
            }
        }
    }

    func batch(of group: Group, version: RESPVersion) -> Batch {
        var batch = Batch(
            tenant: access.identity.tenant,
            version: version,
            epoch: routing.ownership.epoch,
            rules: routing.rules.fingerprint,
            units: group.units,
            body: group.body.bytes
        )
        batch.commitsAtOnce = group.commitsAtOnce
        switch group.route {
        case .partition(let index, let position), .spanning(let index, let position):
            let prefix = routing.rules.durable[position].prefix
            batch.durable = DurableStep(.execute, in: prefix.partition(index))
            batch.durable?.isOverQuota = group.hasWrites && access.isOverStorageQuota
            guard round.hasScripts else { break }
            let permitted = access.prefixes(permitting: group.hasWrites ? [.read, .write] : .read)
            batch.durable?.reach = DurableStep.Reach(in: prefix, permitted: permitted)
        case .site, .coordinator, .durableListing: batch.isUnrestricted = isUnrestricted
        }
        return batch
    }

    /// The login and the ACLs may have changed since the unit was queued.
    private func authorizeOnCache(_ unit: ArraySlice<Int>) throws(CommandError) {
        if let rejection = access.rejection { throw rejection }
        guard !access.isUnrestricted else { return }
        var allowed: Command?
        for index in unit where round.steps[index].key == nil {
            let command = round.steps[index].command
            if command != allowed, let denial = access.denialOnCache(of: command) { throw denial }
            allowed = command
        }
    }

    private func authorizedSite(of step: Round.Step) throws(CommandError) -> Site? {
        let (command, target) = (step.command, step.command.signature.target)
        guard target == .script || target == .compound else {
            let key = step.key.map { round.bytes[$0] }
            let site = routing.site(of: key, in: step.database, partition: step.partition)
            if let key,
                let denial = access.denial(
                    of: command,
                    step.access,
                    on: key,
                    under: routing.rule(at: site)
                )
            {
                throw denial
            }
            return site
        }
        if step.keys.isEmpty, isUnrestricted, routing.ownership.members.count == 1 {
            return routing.site(of: nil, in: step.database, partition: step.partition)
        }
        var (common, isShared) = (Site?.none, true)
        for (range, needs) in step.keys {
            let key = round.bytes[range]
            let site = routing.site(
                of: key,
                in: step.database,
                partition: CacheKey.partition(of: key)
            )
            let rule = routing.rule(at: site)
            if target == .script {
                // An owner trusts a script with its keys, while a coordinator checks each command.
                if !access.allowsAnyCommand(needs, on: key, under: rule) { isShared = false }
            } else if let denial = access.denial(of: command, needs, on: key, under: rule) {
                throw denial
            }
            if site != common ?? site { isShared = false }
            common = site
        }
        return isShared ? common : nil
    }

    private func coversBackedKeys(_ step: Round.Step) -> Bool {
        !routing.rules.backings.isEmpty && step.command.coversBackedKeys(in: step.database)
    }

    /// A flush deletes stored keys after the rest of its unit, which therefore must not use them.
    private func authorizeClearing(in unit: ArraySlice<Int>) throws(CommandError) {
        func covers(_ needs: Command.Access) -> Bool {
            unit.contains { round.steps[$0].access == needs && coversBackedKeys(round.steps[$0]) }
        }
        guard round.hasFlush, covers(.write) else { return }
        for backing in routing.rules.backings where backing.rule.clears {
            if let denial = access.denial(of: .del, .write, on: backing.prefix, under: backing.rule)
            {
                throw denial
            }
            if covers(.read) || sites.contains(where: { $0.flatMap(routing.rule) == backing.rule })
            {
                throw .flushBesideBackedKeys
            }
        }
    }

    /// A flush does not begin if its last step, which clears the durable prefixes, would be rejected.
    private func authorizeDurableClearing(
        after unit: ArraySlice<Int>,
        by durable: DurableRouter
    ) throws(CommandError) {
        guard round.hasFlush, let last = unit.last, case .clear? = round.durableListings[last + 1],
            round.steps[last + 1].call == round.steps[last].call, !round.isTransaction
        else { return }
        if let reply = round.steps[last + 1].reply {
            if reply.isErrorReply { throw CommandError(reply: reply) }
        } else {
            _ = try durable.routes(of: [last + 1])
        }
    }

    private func writesSeveralKeys(_ unit: ArraySlice<Int>) -> Bool {
        guard unit.count > 1 || round.steps[unit[unit.startIndex]].keys.count > 1 else {
            return false
        }
        let written = unit.flatMap { index in
            let step = round.steps[index]
            return (step.key.map { [(range: $0, access: step.access)] } ?? step.keys)
                .filter { $0.access.contains(.write) }.map { round.bytes[$0.range] }
        }
        return written.contains { $0 != written[0] }
    }

    private func mode(of unit: ArraySlice<Int>) -> Mode {
        let first = unit[unit.startIndex]
        if !round.isTransaction, case let command = round.steps[first].command {
            if command == .partkeys || command == .keyversion { return .byStep }
            if command == .partcount, coversBackedKeys(round.steps[first]) { return .byStep }
            if command.signature.target == .partition { return .bySite }
        }
        let site = sites.allSatisfy { $0 == sites[0] } ? sites[0] : nil
        guard let site, !round.stepsNeedingKeys.contains(first) else { return .coordinated }
        // If an owner rolled a script back, that would count as a change of the watched keys.
        if round.hasChecks, round.hasScripts { return .coordinated }
        // Stored keys are listed after the batch, so only a lock keeps other writes out.
        if unit.contains(where: {
            round.steps[$0].access == .read && coversBackedKeys(round.steps[$0])
        }) {
            return .coordinated
        }
        // An owner returns a transaction that turns out to be too large for one commit.
        guard site.prefix != nil, !round.isTransaction, unit.count > 1 else { return .bySite }
        let byteCount = unit.reduce(0) { $0 + round.steps[$1].request.count }
        return limits.allows(keys: unit.count, requestBytes: byteCount) ? .bySite : .coordinated
    }

    private mutating func add(_ unit: ArraySlice<Int>, as mode: Mode) {
        let routes = sites.map {
            mode == .coordinated ? .coordinator : $0.map(Route.site) ?? .coordinator
        }
        add(unit, to: routes, as: mode)
        guard case .site(let site) = routes[0], site.prefix != nil, writesSeveralKeys(unit) else {
            return
        }
        let index = group(of: routes[0])
        groups[index].commitsAtOnce = true
    }

    /// The steps of a unit that have the same route are atomic, unless the mode says otherwise.
    private mutating func add(_ unit: ArraySlice<Int>, to routes: [Route], as mode: Mode = .bySite)
    {
        for (index, route) in zip(unit, routes) {
            let (step, group) = (round.steps[index], group(of: route))
            let isBacked = if case .site(let site) = route { site.prefix != nil } else { false }
            if groups[group].lastUnit == unit.startIndex, mode != .byStep {
                groups[group].units[groups[group].units.count - 1] += 1
            } else {
                // A keyspace's transactions are small, so more would only be sent again.
                if isBacked, groups[group].steps.count >= Limits.roundOperations { continue }
                groups[group].units.append(1)
            }
            groups[group].lastUnit = unit.startIndex
            groups[group].steps.append(index)
            groups[group].body.append(encoded: round.bytes[step.request], database: step.database)
            if step.access.contains(.write) { groups[group].hasWrites = true }
        }
    }

    private mutating func group(of route: Route) -> Int {
        if let index = groups.firstIndex(where: { $0.route == route }) { return index }
        groups.append(Group(route: route))
        return groups.count - 1
    }
}

extension Round {
    /// The first unit of some steps; a listing's durable keys are one of their own.
    fileprivate func unit(leading pending: ArraySlice<Int>) -> ArraySlice<Int> {
        guard !isTransaction, let first = pending.first else { return pending }
        return pending.prefix {
            $0 == first || steps[$0].call == steps[first].call && durableListings[$0] == nil
        }
    }

    /// Records what became of a group's batch, and returns how many steps have failed with it.
    func receive(_ result: BatchResult, for group: Dispatch.Group) -> Int {
        switch result {
        case .replies(let lengths, let bytes, _):
            var position = 0
            for (step, length) in zip(group.steps, lengths) {
                answer(step, with: bytes[position..<position + length])
                position += length
            }
            deadline = nil
        case .unknown where group.hasWrites:
            fail(group.steps, with: .unknownOutcome)
            return group.steps.count
        case .rejected, .unknown: wasRejected = true
        case .needsKeys: stepsNeedingKeys.insert(group.steps[0])
        }
        return 0
    }

    /// The same for a group that has had a coordinator.
    func receive(
        outcome: Coordinator.Outcome,
        after reads: ReadPartitions,
        for group: Dispatch.Group
    ) -> Int {
        switch outcome {
        case .replies(let replies):
            for (step, reply) in zip(group.steps, replies) { answer(step, with: reply) }
            deadline = nil
        case .failed(let error): fail(group.steps, with: error)
        case .rejected:
            readPartitions[group.steps[0], default: ReadPartitions()].add(reads)
            return receive(.rejected, for: group)
        case .unknown: return receive(.unknown, for: group)
        }
        return 0
    }
}

extension CommandError {
    static let lostReads = CommandError(
        "CLUSTERDOWN a node stalled or failed, and lost keys that the command had read; "
            + "the command was not executed"
    )
    static let noLease = CommandError(
        "CLUSTERDOWN this node is not in contact with a majority; the command was not executed"
    )
    static let noMembers = CommandError(
        "CLUSTERDOWN no node holds the cache: it needs --resp"
    )
}
