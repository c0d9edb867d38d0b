internal import MartletController
internal import MartletEnvironment
internal import MartletEtcdWire
internal import MartletFormats
public import MartletKeyspace
public import MartletModel
public import MartletRaftCore
public import MartletStorage

/// A keyspace's state on this node, with the watchers that follow it here.
public final class KeyspaceMachine: ReplicatedStateMachine {
    public private(set) var keyspace: Keyspace
    public var watches = WatchHub()

    /// Counts what was applied here; fronts add what they read.
    public var counters = KeyspaceCounters()

    private unowned let service: KeyspaceService
    private var leases = LeaseExpiry()
    private var quota = QuotaWatch()
    private var history = RevisionAges()
    private var clock = ClockRecorder()
    private var release = TombstoneRelease()

    /// Nil unless the keyspace was opened with `awaitsNewRevision`.
    private var restored: RestoredRevision?

    /// Nil if the node has no budget for keys.
    private var account: MemoryAccount?
    private var pendingWrites: PendingWrites?

    /// Whether a command was applied since the watchers were last notified.
    private var hasChanges = false

    /// When the watches' retained changes are dropped; nil while they are kept for a silent member.
    private var retainedUntil: Tick? = .zero

    let values: ReplicaValues
    private var nextLayoutProposal = Tick.zero

    /// Nil if a check could do nothing.
    private var nextHistoryCheck: Tick?
    private var pause: ApplyPause
    public let responseMemory: ResponseMemory

    /// Compactions that are answered once their history is swept, and so no longer counts for the quota.
    private var physicalCompactions: [(waiter: Waiter, response: KeyspaceResponse)] = []

    /// The compacted changes that one turn frees: a few milliseconds of work at most.
    private static let changesSweptPerTurn = 500

    init(_ stored: KeyspaceReplica, service: KeyspaceService) {
        keyspace = stored.keyspace
        restored = stored.keyspace.awaitsNewRevision ? RestoredRevision() : nil
        values = ReplicaValues(stored, service: service)
        pause = ApplyPause(service)
        responseMemory = ResponseMemory(service)
        watches.pace.loadedBytesMax = service.settings.values.responseBytesMax
        self.service = service
    }

    /// Whether authentication is enabled, so that the keyspace rejects anonymous requests.
    public var isGuarded: Bool { keyspace.access.isEnabled }

    public var hasUsers: Bool { keyspace.access.hasUsers }

    /// Whether an unfinished import makes the keyspace reject reads and writes.
    ///
    /// A mirror's first snapshot counts from before its download, and also in a keyspace with users.
    public var isImporting: Bool {
        inspect {
            $0.isImporting || $0.isMirror && $0.revision == .initial && $0.contentImportID == nil
        }
    }

    public var viewByteCount: Int { account?.view?.byteCount ?? 0 }

    public var time: GroupTime? { keyspace.time }

    public func apply(_ committed: CommittedCommand, in replica: Replica) {
        let header = committed.header
        // A command that does not decode is skipped, on every replica alike.
        guard var command = try? KeyspaceCommand(header.kind, decoding: committed.body) else {
            return refuse(committed.waiter, .malformedCommand)
        }
        let byteCount = committed.body.count
        if byteCount > KeyspaceCommand.sharedBytesMax {
            command.detachSmallPuts(byteCount: byteCount)
        }
        let waiter = pause.waiter(of: committed)
        let result: Result<KeyspaceResponse, KeyspaceError>
        let before = inspect { ($0.isImporting, $0.revision, $0.leaseCount) }
        if let outcome = pause.outcome {
            let isLarge =
                command.mayReplaceHistory
                || keyspace.keyCount - outcome.keyspace.keyCount > service.settings.values.keysMax
            if isLarge {
                replaceKeyspace(with: outcome.keyspace)
            } else {
                keyspace = outcome.keyspace
            }
            result = outcome.result
        } else if let stage = prepare(command, committed, hasWaiter: waiter != nil, in: replica) {
            return pause.hold(committed, at: stage, in: replica)
        } else {
            result = keyspace.apply(
                command,
                at: header.time,
                by: header.login,
                within: header.prefixes,
                returnsValues: waiter != nil
            )
        }
        pause.didApply()
        didApply(command, committed, before: before, in: replica)
        if case .success(let response) = result { counters.count(command, response) }
        guard let waiter else { return }
        if header.kind == .compact, case .compact(let request) = command, request.physical,
            case .success(let response) = result,
            keyspace.isCompacting || needsRelease(replica)
        {
            return physicalCompactions.append((waiter, response))
        }
        service.output.complete(waiter, with: result)
    }

    private func didApply(
        _ command: KeyspaceCommand,
        _ committed: CommittedCommand,
        before: (isImporting: Bool, revision: Revision, leaseCount: Int),
        in replica: Replica
    ) {
        let (header, service) = (committed.header, service)
        let (wasImporting, revision, leaseCount) = before
        service.pins.noteApplied(byteCount: committed.body.count)
        hasChanges = true
        if values.usesFiles { values.didApply(command, byteCount: committed.body.count) }
        if header.kind == .useValueFiles { values.join(keyspace, in: replica) }
        // Watchers catch up with imported history at their own pace, as after a snapshot.
        let isReplaced =
            (header.kind == .replaceKeyspace || header.kind == .mirrorImport)
            && keyspace.revision != revision && command.mayReplaceHistory
        let isImported = isReplaced || wasImporting && !keyspace.isImporting
        if isImported {
            watches.reset(to: keyspace)
            account?.view?.reset()
        }
        date(committed, after: revision, isImported: isImported, in: replica)
        if isImported || header.kind == .changeAccess { account?.measureAccess(of: keyspace) }
        if let limit = service.settings.quotaBytes, inspect({ $0.byteCount }) > limit,
            service.quotaBytes(of: replica.id) != nil
        {
            quota.noteExcess(after: header.kind, alarms: keyspace.alarms)
        }
        if header.kind == .expireLeases {
            counters.leasesExpired += UInt64(leaseCount - keyspace.leaseCount)
            leases.didApplyExpiry(of: keyspace, in: replica, service.engine)
        }
    }

    /// Updates the timeline for a command that was applied at revision `previous`.
    private func date(
        _ committed: CommittedCommand,
        after previous: Revision,
        isImported: Bool,
        in replica: Replica
    ) {
        let (revision, term) = (inspect { $0.revision }, committed.term)
        if revision != previous {
            keyspace.dateRevision(in: term)
            guard service.wallClock != nil else { return }
            // Imported revisions were written elsewhere, at unknown times.
            if isImported { clock = ClockRecorder() }
            let now = service.engine.context.now
            clock.noteWrite(after: isImported ? revision : previous, in: term, of: replica, at: now)
        } else if committed.header.kind == .recordClock,
            let reading = try? TimelineCodec.reading(from: committed.body)
        {
            keyspace.apply(reading, in: term)
            clock.didApply(reading)
        }
    }

    /// Lends the keyspace to `body`, which must not use this machine's ``keyspace``.
    ///
    /// Calling a method on ``keyspace`` copies it first, which retains each of its tables.
    public func inspect<Value, Failure: Error>(
        _ body: (Keyspace) throws(Failure) -> Value
    ) throws(Failure) -> Value {
        func lend(_ keyspace: inout Keyspace) throws(Failure) -> Value { try body(keyspace) }
        return try lend(&keyspace)
    }

    public func reserveSpace(for payload: ByteSlice, in replica: Replica) -> Refusal? {
        // A client's retries must not be charged to the budget for keys.
        if PendingWrites.counts(payload), pause.isBacklogged || pendingWrites?.hasRoom == false {
            return .tooManyRequests
        }
        return account?.admit(payload) == false ? .memoryFull : nil
    }

    /// Takes memory from the reserve for the command that is proposed next; false if there is too little.
    public func takeReserve(_ byteCount: Int) -> Bool { account?.takeReserve(byteCount) != false }

    public func validate(_ payload: ByteSlice, in replica: Replica) -> Refusal? {
        if restored != nil { raiseRestoredRevision(in: replica) }
        let isThrottled =
            pause.isBacklogged || values.rejectsWrites && KeyspaceCommand.mayGrow(payload)
        guard !isThrottled else { return .tooManyRequests }
        guard PendingWrites.counts(payload), replica.isLeader else { return nil }
        let isRejected =
            pendingWrites?.reserve(payload.count, until: replica.raft.lastIndex.next) == false
        return isRejected ? .tooManyRequests : nil
    }

    public func mayThrottle(_ payload: ByteSlice) -> Bool { KeyspaceCommand.mayGrow(payload) }

    /// A replica that waits for a repair keeps appending, since its group may need it for a majority.
    public func accepts(_ append: AppendEntries, in replica: Replica) -> Bool {
        guard !append.entries.isEmpty, stalledValue == nil else { return true }
        return !pause.isBacklogged && hasRoom(for: append, in: replica)
    }

    public var canLead: Bool { stalledValue == nil }

    public func snapshot() -> any MachineSnapshot { values.beginSave(of: keyspace) }

    public func restore(from snapshot: any MachineSnapshot, in replica: Replica) -> Bool {
        guard let stored = snapshot as? KeyspaceReplica else { return false }
        let restored = stored.keyspace
        self.restored = restored.awaitsNewRevision ? RestoredRevision() : nil
        pause.abandon()
        replica.raft.resumeApply()
        replaceKeyspace(with: restored)
        values.didRestore(stored, in: replica)
        watches.reset(to: restored)
        hasChanges = true
        clock = ClockRecorder()
        account?.measureAccess(of: restored)
        account?.view?.reset()
        return true
    }

    public func isIdle(in replica: Replica) -> Bool {
        let context = service.engine.context
        return !hasChanges && !inspect({ $0.isCompacting }) && !watches.hasBacklog
            && !quota.isExceeded
            && account?.isSettled != false && clock.isIdle && !watches.awaitsValues
            && pause.isIdle && values.storage.isIdle(at: context.tick) && !needsFiles(replica)
            && leaseDeadline(in: replica) != context.now
            && watches.pinned.isEmpty && !(replica.isLeader && needsRelease(replica))
    }

    public func nextDeadline(in replica: Replica) -> Instant? {
        let context = service.engine.context
        let retention = watches.retained.isEmpty ? nil : retainedUntil
        let ticks = [values.storage.saveAt, retention, nextHistoryCheck]
        let local = ticks.compactMap { $0 }.min().map(context.earliestTime)
        return [local, leaseDeadline(in: replica)].compactMap { $0 }.min()
    }

    private func leaseDeadline(in replica: Replica) -> Instant? {
        guard replica.isLeader else { return nil }
        let (leases, service) = (leases, service)
        return inspect { leases.deadline($0, in: replica, service) }
    }

    public var keepsTimeAsleep: Bool { inspect { $0.nextExpiry != nil } }

    public var hasWatchers: Bool { watches.watchCount > 0 }

    public func didLoseLeadership(_ replica: Replica) { leases.resetCheckpoints() }

    public func didOpen(_ replica: Replica) {
        service.register(self, for: replica)
        account = service.openAccount(of: replica.id, keyspace)
        pendingWrites = service.memory.map {
            PendingWrites($0, service.plane.cluster, of: replica.id)
        }
        values.join(keyspace, in: replica)
    }

    public func willClose(_ replica: Replica, failingWith refusal: Refusal) {
        pause.abandon()
        answerCompactions()
        values.close()
        service.handoffAllowance.release(replica.slot)
        account.take()?.close()
        pendingWrites?.releaseAll()
        service.register(nil, for: replica)
    }

    private func raiseRestoredRevision(in replica: Replica) {
        guard keyspace.awaitsNewRevision else { return restored = nil }
        restored?.raise(keyspace.revision, in: replica, service)
    }

    public func willStep(_ replica: Replica) {
        if restored != nil { raiseRestoredRevision(in: replica) }
        if pause.mayResume(with: values) { replica.raft.resumeApply() }
        if leases.hasBacklog { leases.proposeExpiry(of: keyspace, in: replica, service.engine) }
    }

    public func didStep(_ replica: Replica) {
        // Until the next tick, many more keyspaces could grow.
        if hasChanges, service.memory?.usedSixteenths ?? 0 > 0, needsFiles(replica) {
            proposeLayout(in: replica)
        }
        if hasChanges || watches.hasBacklog {
            hasChanges = false
            collectWatchEvents(in: replica)
            if watches.hasBacklog { service.engine.replicas.touch(replica) }
        }
        if !pause.freezesKeyspace { freeMemory(replica) }
        account?.tableBytes = values.storage.tableBytes
        inspect { account?.didStep($0, in: replica) }
        pendingWrites?.didStep(replica, isStalled: stalledValue != nil)
    }

    public func tick(_ replica: Replica) {
        let engine = service.engine
        if replica.isLeader { leases.tick(keyspace, in: replica, service) }
        let retryTicks = engine.context.settings.requestTimeoutTicks
        if quota.isAlarmDue(keyspace.alarms, at: engine.context.tick, retryTicks: retryTicks) {
            let member = engine.context.node.number
            let alarm = AlarmRequest(action: .activate, memberID: member, alarm: .noSpace)
            engine.proposals.propose(.alarm, body: alarm.encoded, in: replica)
        }
        pause.tick(replica)
        service.expirePins(in: &watches.pinned)
        let loadRetryTicks = UInt64(max(1, engine.context.settings.storageRetryTicks))
        if engine.context.tick.number.isMultiple(of: loadRetryTicks) { watches.retryFailedLoads() }
        if needsFiles(replica) { proposeLayout(in: replica) }
        values.tick(replica)
        expireRetainedChanges(in: replica)
        if let policy = service.historyPolicy { checkHistory(policy, in: replica) }
        clock.tick(recorded: inspect { $0.timeline.clock }, in: replica, service)
        // A start ticks every replica once; those that wait follow the metadata in their turn.
        guard !replica.isAwaitingTurn || account?.isSettled == false else { return }
        inspect { account?.tick($0) }
    }

    private func checkHistory(_ policy: HistoryPolicy, in replica: Replica) {
        let tick = service.engine.context.tick
        let due = nextHistoryCheck ?? policy.nextCheck(of: replica.id, from: tick)
        if tick >= due { expireHistory(policy, in: replica) }
        let isNeeded = policy.needsCheck(keyspace, history, isLeader: replica.isLeader)
        nextHistoryCheck = isNeeded ? policy.nextCheck(of: replica.id, from: tick.next) : nil
    }

    /// Keeps them for a request timeout after the compaction, and after the last silent member's return.
    private func expireRetainedChanges(in replica: Replica) {
        guard !watches.retained.isEmpty else {
            return service.handoffAllowance.release(replica.slot)
        }
        let context = service.engine.context
        if service.hasSilentMember,
            service.handoffAllowance.claim(watches.retained.byteCount, for: replica.slot)
        {
            retainedUntil = nil
        } else if let retainedUntil {
            if context.tick >= retainedUntil { watches.retained = RetainedChanges() }
        } else {
            retainedUntil = context.requestDeadline
        }
    }

    /// Every replica records the age of revisions, so that a new leader continues where the last one was.
    private func expireHistory(_ policy: HistoryPolicy, in replica: Replica) {
        // In the trash, only the history still has the keys whose leases have expired there.
        guard service.plane.cluster.image.keyspace(of: replica.id)?.isDeleted != true else {
            return
        }
        let tick = service.engine.context.tick
        guard let revision = policy.expiredRevision(of: keyspace, &history, at: tick),
            revision > max(keyspace.compactRevision, .initial), replica.isLeader,
            !keyspace.alarms.isCorrupt
        else { return }
        let request = CompactionRequest(revision: revision.number)
        service.engine.proposals.propose(.expireHistory, body: request.encoded, in: replica)
    }

    private func collectWatchEvents(in replica: Replica) {
        watches.collect(from: keyspace, into: &service.output.watchDeliveries)
        startWatchLoads(in: replica)
    }

    private func startWatchLoads(in replica: Replica) {
        while let load = watches.takeLoad(), let host = service.host {
            let (copy, slot) = (readable(admits: false), replica.slot)
            host.offload(to: host.values.appliers) {
                load.read(from: copy)
            } completion: { service, loaded in
                service.deliver(to: slot) { machine, _ in machine.watches.finish(loaded) }
            }
        }
    }

    private func replaceKeyspace(with next: Keyspace) {
        let old = exchange(&keyspace, with: next)
        if let host = service.host { host.discard(consume old) }
    }

    private func refuse(_ waiter: Waiter?, _ refusal: Refusal) {
        if let waiter { service.engine.context.refuse(waiter, refusal) }
    }

    private func answerCompactions() {
        for (waiter, response) in exchange(&physicalCompactions, with: []) {
            service.output.complete(waiter, with: .success(response))
        }
    }
}

// Commands that cannot be applied at once.
extension KeyspaceMachine {
    /// The value that keeps this replica from applying its next command, because it cannot be read.
    public var stalledValue: ValueHandle? { pause.unreadable }

    /// A follower counts only writes that will wait for a flush, which needs no other node.
    ///
    /// Otherwise, nodes whose budgets are full of their own proposals would wait for each other.
    private func hasRoom(for append: AppendEntries, in replica: Replica) -> Bool {
        guard service.cache.isOverfull else { return true }
        let byteCount = PendingWrites.countedBytes(of: append)
        guard byteCount > 0,
            values.delaysWrite(adding: cacheGrowth(byWriteOf: byteCount, in: replica))
        else { return true }
        let last = LogIndex(append.previousIndex.number &+ UInt64(append.entries.count))
        return pendingWrites?.reserve(byteCount, until: last) != false
    }

    /// Starts what the command has to wait for; nil if it can be applied now.
    private func prepare(
        _ command: KeyspaceCommand,
        _ committed: CommittedCommand,
        hasWaiter: Bool,
        in replica: Replica
    ) -> ApplyPause.Stage? {
        let (kind, keysMax) = (committed.header.kind, service.settings.values.keysMax)
        if kind == .compact || kind == .expireHistory, !prepareCompaction(command, in: replica) {
            return .awaitingWatches
        }
        if service.cache.isOverfull, KeyspaceCommand.growthBound(of: kind, byteCount: 1) > 0 {
            let written = command.writtenBytes(byteCount: committed.body.count)
            let byteCount = cacheGrowth(byWriteOf: written, in: replica)
            if values.delaysWrite(adding: byteCount) {
                service.cache.counters.throttledCommands += 1
                return .awaitingFlush(byteCount: byteCount)
            }
        }
        guard !inspect({ $0.isQuick(command, returnsValues: hasWaiter, keysMax: keysMax) }),
            let host = service.host
        else { return nil }
        offload(command, committed, hasWaiter: hasWaiter, to: host, in: replica)
        return .running
    }

    /// Gives watchers the events that a compaction is about to discard; false until their values are read.
    private func prepareCompaction(_ command: KeyspaceCommand, in replica: Replica) -> Bool {
        guard let revision = command.compactRevision else { return true }
        collectWatchEvents(in: replica)
        // Only a keyspace on a subset of the members has watches that change their replica.
        let retains = replica.placement.replicas != nil
        let isReady = watches.prepareCompaction(at: revision, retains: retains, in: keyspace)
        startWatchLoads(in: replica)
        if retains { retainedUntil = service.engine.context.requestDeadline }
        if retains, isReady {
            service.pin(readable(admits: false), through: revision, in: &watches.pinned)
        }
        account?.view?.follow(keyspace)
        return isReady
    }

    private func offload(
        _ command: KeyspaceCommand,
        _ committed: CommittedCommand,
        hasWaiter: Bool,
        to host: OffloadHost,
        in replica: Replica
    ) {
        // In a long run of such commands, this is the only moment at which the keyspace may change.
        freeMemory(replica)
        let lost = stalledValue == nil ? [] : service.repairs.lostValues(of: replica.id)
        let source = values.makeSource(
            bytesMax: responseMemory.loadedBytesMax,
            admits: true,
            lost: lost
        )
        let job = OffloadedCommand(
            command: command,
            header: committed.header,
            keyspace: keyspace.reading(from: source),
            hasWaiter: hasWaiter
        )
        let (slot, index) = (replica.slot, committed.index)
        service.cache.counters.offloadedCommands += 1
        host.offload(to: host.values.appliers, job.run) { service, result in
            service.deliver(to: slot) { $0.pause.didRun(index, result, in: $1) }
        }
    }
}

// Value files.
extension KeyspaceMachine: FileBackedStateMachine, ErasableStateMachine {
    /// The files of the latest durable snapshot, which hold every evicted value; a copy pins them.
    public var files: ValueManifest { values.storage.manifest }

    /// The memory of the index and of the files' block tables, which counts towards the budget for keys.
    public var memoryByteCount: Int { inspect { $0.indexByteCount } + values.storage.tableBytes }

    public var erasureProgress: ErasureProgress { values.storage.erasureProgress }

    public func beginErasure() { if values.usesFiles { values.storage.beginErasure() } }

    public func pinFiles() -> any Sendable { files }

    /// Returns a copy that reads evicted values from files, and so must be used only off the shard.
    ///
    /// - Parameters:
    ///   - bytesMax: The most that it returns from files, beyond which it throws `ValueError.tooLarge`.
    ///   - admits: Whether the values that it reads return to the cache.
    /// - Returns: A copy that pins the current files.
    public func readable(bytesMax: Int? = nil, admits: Bool = true) -> Keyspace {
        keyspace.reading(from: values.makeSource(bytesMax: bytesMax ?? .max, admits: admits))
    }

    /// Whether this replica should propose `useValueFiles`.
    func needsFiles(_ replica: Replica) -> Bool {
        !values.usesFiles && replica.isLeader
            && movesToFiles(atSize: inspect { $0.indexByteCount }, replica)
    }

    /// A write that takes a keyspace to the size for files brings all of its values into the cache.
    private func cacheGrowth(byWriteOf byteCount: Int, in replica: Replica) -> Int {
        if values.usesFiles { return byteCount }
        let size = inspect { $0.indexByteCount } + byteCount
        return movesToFiles(atSize: size, replica) ? size : 0
    }

    private func movesToFiles(atSize byteCount: Int, _ replica: Replica) -> Bool {
        guard byteCount >= service.filesFromBytes else { return false }
        // A service's view holds all values of its keyspace anyway.
        return service.plane.cluster.image.keyspace(of: replica.id).map {
            !KeyspaceName.isOfService(TenantName.localName(of: $0.name))
        } ?? (replica.id == .defaultKeyspace)
    }

    func didSave(_ files: ValueManifest) {
        values.didSave(files)
        pause.didSave()
    }

    /// Sweeps and evicts for one turn, and asks for another if there is more.
    private func freeMemory(_ replica: Replica) {
        let (engine, isAwaited) = (service.engine, !physicalCompactions.isEmpty)
        if inspect({ $0.isCompacting }) {
            keyspace.sweep(limit: Self.changesSweptPerTurn)
            engine.replicas.touch(replica)
        } else {
            if replica.isLeader || isAwaited, needsRelease(replica) {
                release.propose(after: keyspace.revision, in: replica, engine)
            }
            if isAwaited, !release.isPending(in: replica, engine) { answerCompactions() }
        }
        if values.usesFiles { values.update(&keyspace, in: replica) }
    }

    private func needsRelease(_ replica: Replica) -> Bool {
        let service = service
        return inspect { TombstoneRelease.isDue($0, of: replica.id, service) }
    }

    /// A repeated proposal has no effect.
    private func proposeLayout(in replica: Replica) {
        let context = service.engine.context
        guard context.tick >= nextLayoutProposal, let seed = service.host?.random.next() else {
            return
        }
        nextLayoutProposal = context.tick + context.settings.storageRetryTicks
        let body = InitialLayoutCodec.encode(
            seed: seed,
            inlineBytesMax: service.settings.values.inlineBytesMax
        )
        service.engine.proposals.propose(.useValueFiles, body: body, in: replica)
    }
}

extension KeyspaceReplica: MachineSnapshot {}
