internal import MartletBytes
internal import MartletCacheStore
internal import MartletController
internal import MartletModel
internal import MartletRESPWire

/// Groups a round's unanswered steps into one batch for each node and backed prefix.
struct Dispatch {
    struct Group {
        let owner: NodeID
        fileprivate let backing: Backing?
        fileprivate(set) var steps: [Int] = []
        fileprivate var units: [Int] = []
        fileprivate var body = ByteWriter()
        fileprivate var lastCall = -1

        /// Whether executing the steps twice could differ from executing them once.
        fileprivate(set) var hasWrites = false
    }

    private(set) var groups: [Group] = []
    private let routing: Routing

    /// `check` says why a step may not run; the other steps of its command, or transaction, then fail too.
    ///
    /// The cache must have members.
    init(
        _ pending: [Int],
        of round: Round,
        by routing: Routing,
        check: (Round.Step, _ key: ByteSlice?, PrefixRule?) -> CommandError?
    ) {
        self.routing = routing
        let bytes = round.bytes
        var backings: [Backing?] = []
        var errors: [Int: CommandError] = [:]
        for index in pending {
            let step = round.steps[index]
            let key = step.key.map { bytes[$0] }
            let backing = key.flatMap(routing.rules.backing)
            backings.append(backing)
            let call = round.isTransaction ? 0 : step.call
            if errors[call] == nil, let error = check(step, key, backing?.rule) {
                errors[call] = error
            }
        }
        if round.hasChecks, backings.contains(where: { $0 != nil }) {
            errors[0] = .watchOnBackedKey
        }
        for (index, backing) in zip(pending, backings) {
            let step = round.steps[index]
            let call = round.isTransaction ? 0 : step.call
            if let error = errors[call] {
                round.fail([index], with: error)
                continue
            }
            let group = group(of: routing.ownership.owners[step.partition].node, backing)
            // A keyspace's transactions are small, so only MULTI asks for one with several keys.
            let isDivisible = backing != nil && !round.isTransaction
            if isDivisible, groups[group].steps.count >= Limits.roundOperations { continue }
            if groups[group].lastCall == call, !isDivisible {
                groups[group].units[groups[group].units.count - 1] += 1
            } else {
                groups[group].units.append(1)
            }
            groups[group].lastCall = call
            groups[group].steps.append(index)
            groups[group].body.slice(bytes[step.request])
            if step.access.contains(.write) { groups[group].hasWrites = true }
        }
    }

    func batch(of group: Group, for tenant: TenantID, version: RESPVersion) -> Batch {
        Batch(
            tenant: tenant,
            version: version,
            epoch: routing.ownership.epoch,
            rules: routing.rules.fingerprint,
            units: group.units,
            body: group.body.slice
        )
    }

    private mutating func group(of owner: NodeID, _ backing: Backing?) -> Int {
        if let index = groups.firstIndex(where: { $0.owner == owner && $0.backing === backing }) {
            return index
        }
        groups.append(Group(owner: owner, backing: backing))
        return groups.count - 1
    }
}

extension Round {
    /// Records what became of a group's batch, and returns how many steps have failed with it.
    func receive(_ result: BatchResult, for group: Dispatch.Group) -> Int {
        switch result {
        case .replies(let lengths, let bytes):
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
        }
        return 0
    }
}

extension CommandError {
    static let unknownOutcome = CommandError(
        "CLUSTERDOWN a node failed during the command, which may or may not have been executed"
    )
    static let noOwner = CommandError(
        "CLUSTERDOWN the key's node or keyspace is unavailable; the command was not executed"
    )
    static let noLease = CommandError(
        "CLUSTERDOWN this node is not in contact with a majority; the command was not executed"
    )
    static let noMembers = CommandError(
        "CLUSTERDOWN no node holds the cache: it needs --resp, and feature level 10 on all nodes"
    )
    static let watchOnBackedKey = CommandError(
        "ERR WATCH does not work with the keys of a backed prefix: use SET with IFEQ"
    )
    static let hashOnBackedKey = CommandError("ERR a backed prefix holds only strings")
}
