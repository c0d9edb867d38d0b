public import MartletBytes
public import MartletCacheScripts
public import MartletController
public import MartletModel
internal import MartletRESPWire

/// What a coordinator needs to know about the cluster and about its caller.
public protocol CoordinatorContext {
    var ownership: CacheOwnership { get }
    var commitLimits: CommitLimits { get }

    /// The limits of a batch that `commitsAtOnce`.
    var largeCommitLimits: CommitLimits { get }
    var entryBytesMax: Int { get }
    var scripts: ScriptEngine { get }

    /// Whether the tenant has used up its share of this node's time.
    var isThrottled: Bool { get }

    /// The prefixes whose keys are out of the unit's reach.
    var durablePrefixes: [ByteSlice] { get }

    func site(of key: CacheKey) -> Site
    func isWriteBack(_ key: CacheKey) -> Bool
    func firstPrefix(inKeyspaceOf prefix: Int) -> Int

    /// What the caller's ACLs allow on the key.
    func permissions(on key: CacheKey) -> Command.Access

    /// Why a script may not run the command on the key; nil if it may.
    func denial(of command: Command, _ access: Command.Access, on key: CacheKey) -> CommandError?
    func mayList(_ key: CacheKey) -> Bool

    /// Sets the memory that the unit holds for copies of keys, or returns false if there is not as much.
    func hold(_ byteCount: Int) -> Bool
}

/// Executes one unit whose keys are at several sites, by two-phase locking (docs/design/cache.md).
///
/// It does no I/O. The host sends the batches that `advance` returns, and passes their results to the next
/// call. Once there is an `outcome`, the results of the last batches are not needed.
public final class Coordinator {
    public enum Outcome: Equatable {
        /// One for each operation.
        case replies([ByteSlice])
        case failed(CommandError)

        /// Nothing was written, so the unit can be tried again, unless its `readPartitions` are lost.
        case rejected

        /// Some writes may have been executed, or an expired lock may have dropped their keys.
        case unknown
    }

    private enum Phase {
        case starting

        /// A unit without writes first tries to lock and read on all nodes at once.
        case tryingToRead

        /// Giving up the locks of that attempt, or those on some keys in order to lock all.
        case unlocking

        /// The nodes are locked one at a time in ascending order, which rules out deadlocks.
        case locking(remaining: ArraySlice<Exchange.Part>)
        case checking
        case fetching(Workspace)
        case announcing
        case preparing(CommitPlan)
        case executingBacked(CommitPlan)

        /// An owner whose lock expired before a joint commit may have cached the former values again.
        case confirmingLocks
        case executingVolatile

        /// The unit has written nothing, and ends with this outcome if no lock has dropped keys either.
        case aborting(Outcome)
    }

    /// No write begins later than this after the start, when the first lock may be about to expire.
    fileprivate static let preparationNanoseconds = LockTable.holdNanoseconds * 7 / 10

    /// Locks that were all granted within this time have been held together, as none expires sooner.
    private static let overlapNanoseconds = LockTable.graceNanoseconds / 2

    public private(set) var outcome: Outcome?

    /// What a rejected unit that may write has read; empty if it was too quick to have stalled a node.
    public private(set) var readPartitions = ReadPartitions()

    private let context: any CoordinatorContext
    private let template: Batch
    private let id: LockID
    private let startedAt: Instant
    private let checks: [Operation]

    /// Present if an operation needs several keys at once, so that their values must come here.
    private let workspace: Workspace?

    /// What the owners execute: the unit's operations, or the writes that the workspace has computed.
    private var operations: [Operation]
    private var backedReplies: ArraySlice<ByteSlice> = []
    private var phase = Phase.starting
    private var exchange = Exchange()
    private var lockedNodes: [NodeID] = []

    /// For each node that drops volatile keys if its lock expires, one of those keys.
    private var keysAtRisk: [NodeID: CacheKey] = [:]

    /// Whether the writes are known and their owners have locked them, so that all can drop their keys.
    private var isPrepared = false
    private var hasWritten = false
    private var ownersSurcharge = Surcharge.zero

    /// Takes a batch of one unit, in which the checks of watched keys come first.
    public init(
        _ unit: [Operation],
        of batch: Batch,
        id: LockID,
        in context: any CoordinatorContext,
        at now: Instant
    ) {
        self.context = context
        self.id = id
        template = batch
        startedAt = now
        let checks = Array(unit.prefix { $0.command == .checkversion })
        let operations = Array(unit[checks.count...])
        (self.checks, self.operations) = (checks, operations)
        let needsValues = operations.contains { $0.key == nil && !$0.isOnPartition }
        workspace =
            needsValues ? Workspace(operations, of: batch, seed: id.number, in: context) : nil
    }

    public var surcharge: Surcharge {
        guard let workspace else { return ownersSurcharge }
        return workspace.surcharge.covering(
            storedBytes: ownersSurcharge.writtenBytes,
            by: workspace.operations
        )
    }

    /// Takes the results of the previous batches in their order, which at first are none.
    public func advance(
        with results: [BatchResult],
        at now: Instant,
        milliseconds: Int64
    ) -> [(node: NodeID, batch: Batch)] {
        precondition(outcome == nil, "the transaction is over")
        for (part, result) in zip(exchange.parts, results) { trackLock(of: part, after: result) }
        for result in results { ownersSurcharge.add(result.surcharge) }
        let isAnswered = exchange.receive(results)
        if case .tryingToRead = phase, !results.contains(.unknown),
            !isAnswered || mayHaveStalled(at: now)
        {
            unlock()
        } else if !isAnswered, case .aborting = phase {
            finish(.unknown)
        } else if !isAnswered {
            mayHaveWritten ? finish(.unknown) : abort(.rejected, at: now)
        } else if case .fetching(let workspace) = phase,
            !context.hold(workspace.heldBytes + exchange.replyBytes)
        {
            abort(.failed(.noRoomForCopies), at: now)
        }
        while outcome == nil, exchange.parts.isEmpty {
            do throws(CommandError) {
                try proceed(at: now, milliseconds: milliseconds)
            } catch {
                mayHaveWritten
                    ? finish(.failed(error.partial)) : abort(.failed(error), at: now)
            }
        }
        return exchange.batches(like: template, under: id)
    }

    private var mayHaveWritten: Bool { hasWritten || exchange.hasWritten }

    /// Whether a lock may have expired, or a node may have stalled for long enough to lose its lease.
    private func mayHaveStalled(at now: Instant) -> Bool {
        now >= startedAt + Self.overlapNanoseconds
    }

    private func trackLock(of part: Exchange.Part, after result: BatchResult) {
        let node = part.site.node
        switch (part.action, result) {
        case (.finish, .replies):
            lockedNodes.removeAll { $0 == node }
            keysAtRisk[node] = nil
        case (.acquire, .replies), (.announce, .replies), (.announce, .unknown):
            guard keysAtRisk[node] == nil else { return }
            for position in part.pending where exchange.operations[position].isWrite {
                guard let key = exchange.operations[position].key,
                    context.site(of: key).prefix == nil
                else { continue }
                keysAtRisk[node] = key
                return
            }
        default: break
        }
    }

    /// Begins the phase that follows a complete exchange.
    private func proceed(at now: Instant, milliseconds: Int64) throws(CommandError) {
        let isLate = now >= startedAt + Self.preparationNanoseconds
        switch phase {
        case .starting:
            guard workspace == nil || !operations.contains(where: \.isOnPartition) else {
                throw .allKeysBesideScript
            }
            if !tryToRead() { lock() }
        case .tryingToRead: finish(.replies(exchange.replies))
        case .unlocking: lock()
        case .locking(var remaining):
            guard let part = remaining.popFirst() else { return read(checks, as: .checking) }
            lockedNodes.append(part.site.node)
            (exchange.parts, phase) = ([part], .locking(remaining: remaining))
        case .checking:
            if let error = exchange.firstError { throw error }
            guard !exchange.replies.contains(.failedCheck) else {
                return finish(.replies(exchange.replies + operations.map { _ in .failedCheck }))
            }
            guard !isLate else { return abort(.rejected, at: now) }
            isPrepared = workspace == nil
            guard let workspace else { return try prepareCommits(mayJoin: true) }
            try fetch(for: workspace)
        case .fetching(let workspace):
            if let error = exchange.firstError { throw error }
            if workspace.mayWrite { readPartitions.add(exchange.operations, in: context) }
            guard !isLate else { return try giveUp(at: now) }
            // Many units can get this far before the first of them has been charged for its script.
            let isCostly = workspace.isCostly || exchange.replyBytes > Batch.softReplyBytes
            guard isCostly || !context.isThrottled else { return abort(.rejected, at: now) }
            try compute(in: workspace, milliseconds: milliseconds)
        case .announcing:
            isPrepared = true
            try isLate ? giveUp(at: now) : prepareCommits(mayJoin: true)
        case .preparing(let plan):
            if let error = exchange.firstError { throw error }
            guard !isLate else { return try giveUp(at: now) }
            (exchange, phase) = (plan.commits, .executingBacked(plan))
        case .executingBacked(let plan): try conclude(plan, at: now)
        case .confirmingLocks: executeVolatile()
        case .executingVolatile:
            if workspace != nil, let error = exchange.firstError { throw error }
            if hasWritten, let rejection = exchange.rejection { throw rejection }
            finish(.replies(checks.map { _ in .passedCheck } + (workspace?.replies ?? replies())))
        case .aborting(let outcome):
            guard !keysAtRisk.isEmpty else { return finish(outcome) }
            // A lock can still expire between its confirmation and a plain release.
            exchange = confirmationOfLocks(as: .finish)
        }
    }

    /// Ends a unit that is too late to write; one that is slow by itself would only be so again.
    private func giveUp(at now: Instant) throws(CommandError) {
        guard workspace?.isSlow != true else { throw .tooSlow }
        abort(.rejected, at: now)
    }

    /// Ends a unit that has written nothing.
    ///
    /// An expired lock has dropped the keys that the unit was going to write. That is a part of its effect,
    /// which a second attempt would take for the state before it, so the owners first confirm their locks.
    private func abort(_ outcome: Outcome, at now: Instant) {
        guard mayHaveStalled(at: now) else {
            readPartitions = ReadPartitions()
            return finish(outcome)
        }
        (exchange, phase) = (confirmationOfLocks(as: .announce), .aborting(outcome))
    }

    /// Batches that the nodes with keys at risk reject if they no longer hold their locks.
    private func confirmationOfLocks(as action: Batch.LockAction) -> Exchange {
        let keys = keysAtRisk.sorted { $0.key < $1.key }.map(\.value)
        return Exchange(keys.map { Operation(.exists, $0) }, as: action, site: site)
    }

    /// Gives up the locks in order to take others; unlike `release`, `finish` fails if one has expired.
    private func unlock() {
        (exchange, phase) = (confirmationOfLocks(as: .finish), .unlocking)
        exchange.parts += notices(of: .release, to: lockedNodes.filter { keysAtRisk[$0] == nil })
    }

    /// What an operation needs locked, as operations without values.
    private func claims(of operation: Operation) -> [Operation] {
        guard !operation.isOnPartition else { return [operation] }
        return operation.uses(permittedIn: context).map {
            Operation($0.access.contains(.write) ? .del : .exists, $0.key)
        }
    }

    /// Returns false unless the unit only reads, and needs one batch for each node.
    private func tryToRead() -> Bool {
        guard workspace == nil, checks.isEmpty, !operations.contains(where: \.isWrite) else {
            return false
        }
        let reads = Exchange(operations, as: .tryRead, site: site)
        let prefixes = Set(reads.parts.map(\.site.prefix))
        guard prefixes == [nil] || prefixes.count == 1 && context.commitLimits.allows(operations)
        else { return false }
        (exchange, phase, lockedNodes) = (reads, .tryingToRead, reads.parts.map(\.site.node))
        return true
    }

    private func lock() {
        let wanted: [Operation] =
            workspace?.locksAllKeys == true
            ? context.ownership.samplePartitions.map { Operation(.partflush, partition: $0) }
            : (checks + operations).flatMap(claims)
        lockedNodes = []
        exchange = Exchange(wanted, as: .acquire) { Site(node: site(of: $0).node, prefix: nil) }
        phase = .locking(remaining: exchange.parts.sorted { $0.site.node < $1.site.node }[...])
        exchange.parts = []
    }

    private func read(_ reads: [Operation], as next: Phase) {
        (exchange, phase) = (Exchange(reads, as: .execute, site: site), next)
        for index in exchange.parts.indices { exchange.parts[index].isDivisible = true }
    }

    private func fetch(for workspace: Workspace) throws(CommandError) {
        let reads = workspace.wantedReads()
        guard context.hold(workspace.heldBytes) else { throw .noRoomForCopies }
        read(reads, as: .fetching(workspace))
    }

    private func compute(in workspace: Workspace, milliseconds: Int64) throws(CommandError) {
        switch try workspace.run(adding: exchange, now: milliseconds) {
        case .needsReads: try fetch(for: workspace)
        case .needsAllKeys: unlock()
        case .writes(let writes):
            guard context.hold(workspace.heldBytes) else { throw .noRoomForCopies }
            operations = writes
            let announced = workspace.locksAllKeys ? writes.flatMap(claims) : []
            (exchange, phase) = (Exchange(announced, as: .announce, site: site), .announcing)
        }
    }

    /// Keyspaces go first because they can refuse, which then leaves the volatile keys as they were.
    private func prepareCommits(mayJoin: Bool) throws(CommandError) {
        let guards = checks + (workspace?.guards ?? [])
        let plan = CommitPlan(operations, guards: guards, mayJoin: mayJoin, in: context)
        (exchange, phase) = (try plan.preparation(), .preparing(plan))
    }

    private func conclude(_ plan: CommitPlan, at now: Instant) throws(CommandError) {
        guard !exchange.replies[..<plan.guardCount].contains(.failedCheck) else {
            return abort(.rejected, at: now)
        }
        if let rejection = exchange.rejection {
            // The values that commands such as APPEND produce may fit only into separate commits.
            guard rejection.isAboutCommitSize, plan.isJoint, !exchange.hasWritten else {
                throw rejection
            }
            return try prepareCommits(mayJoin: false)
        }
        if workspace != nil, let error = exchange.firstError { throw error }
        (backedReplies, hasWritten) = (exchange.replies[plan.guardCount...], exchange.hasWritten)
        guard mayHaveStalled(at: now) else { return executeVolatile() }
        exchange = Exchange(plan.foreignWrites.flatMap(claims), as: .announce, site: site)
        phase = .confirmingLocks
    }

    private func executeVolatile() {
        let volatile = operations.filter { site(of: $0).prefix == nil }
        // An owner adds the stored keys to a listing after the batch, and needs the locks until then.
        let lists = volatile.contains { $0.isOnPartition && !$0.isWrite && $0.database == 0 }
        exchange = Exchange(volatile, as: lists ? .execute : .finish, site: site)
        phase = .executingVolatile
    }

    private func replies() -> [ByteSlice] {
        var (backed, volatile) = (backedReplies, exchange.replies[...])
        return operations.map {
            site(of: $0).prefix == nil ? volatile.removeFirst() : backed.removeFirst()
        }
    }

    private func finish(_ outcome: Outcome) {
        self.outcome = outcome
        _ = context.hold(0)
        let dropsKeys =
            switch outcome {
            case .replies, .rejected: false
            case .failed: mayHaveWritten
            case .unknown: isPrepared
            }
        exchange = Exchange()
        exchange.parts = notices(of: dropsKeys ? .abandon : .release, to: lockedNodes)
    }

    private func notices(of action: Batch.LockAction, to nodes: [NodeID]) -> [Exchange.Part] {
        nodes.map { Exchange.Part(site: Site(node: $0, prefix: nil), action: action, pending: []) }
    }

    private func site(of operation: Operation) -> Site { context.site(of: operation) }
}

extension CoordinatorContext {
    func site(of operation: Operation) -> Site {
        operation.key.map { site(of: $0) }
            ?? Site(node: ownership.owners[operation.partition].node, prefix: nil)
    }
}

extension CacheOwnership {
    /// One partition of each owner, by which an operation reaches all of them.
    public var samplePartitions: [Int] {
        members.compactMap { member in owners.firstIndex { $0.node == member } }
    }
}

extension Operation {
    /// The keys with the access that the caller has; only a script can declare more than that.
    func uses(permittedIn context: any CoordinatorContext) -> [KeyAccess] {
        guard isScript else { return uses }
        return uses.compactMap { key, access in
            let permitted = access.intersection(context.permissions(on: key))
            return permitted.isEmpty ? nil : (key, permitted)
        }
    }
}

extension CommandError {
    fileprivate static let noRoomForCopies = CommandError(
        "OOM not executed: the node's buffers have no room to copy the keys: try again, or declare "
            + "all keys and give them one hash tag"
    )
    fileprivate static let tooSlow = CommandError(
        coordinatorLimit: "the command took more than "
            + "\(Coordinator.preparationNanoseconds / 1_000_000_000) s to fetch its keys from several nodes"
    )
    fileprivate static let allKeysBesideScript = CommandError(
        "ERR not executed: a transaction cannot combine KEYS, SCAN, DBSIZE or a flush with a script "
            + "or a command such as RENAME; send them separately"
    )
}
