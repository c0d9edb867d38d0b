internal import MartletAccess
public import MartletBytes
internal import MartletControlPlane
internal import MartletController
internal import MartletEtcdWire
public import MartletKeyspace
internal import MartletKeyspaceModel
internal import MartletKeyspaceWire
public import MartletModel
internal import MartletRaftCore
public import MartletReplication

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

    /// Nil if the node has no budget for keys.
    private var account: MemoryAccount?

    /// The snapshot after which the log was last trimmed.
    private var trimmedIndex = LogIndex.zero

    /// Whether a command was applied since the watchers were last notified.
    private var hasChanges = false

    /// When the watches' retained changes are dropped.
    private var retainedUntil = Tick.zero

    /// The compacted changes that one tick frees: a few milliseconds of work at most.
    private static let changesSweptPerTick = 500

    init(_ keyspace: Keyspace, service: KeyspaceService) {
        self.keyspace = keyspace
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
        let (header, service) = (committed.header, service)
        // Watchers get the events that a compaction is about to discard.
        if header.kind == .compact || header.kind == .expireHistory {
            collectWatchEvents()
            retainChanges(compactedBy: committed.body, in: replica)
            account?.view?.follow(keyspace)
        }
        // A command that does not decode is skipped, on every replica alike.
        guard var command = try? KeyspaceCommand(header.kind, decoding: committed.body) else {
            if let waiter = committed.waiter {
                service.engine.context.refuse(waiter, .malformedCommand)
            }
            return
        }
        let byteCount = committed.body.count
        if byteCount > KeyspaceCommand.sharedBytesMax {
            command.detachSmallPuts(byteCount: byteCount)
        }
        service.logs?.noteApplied(byteCount: byteCount)
        hasChanges = true
        let leaseCount = header.kind == .expireLeases ? keyspace.leaseCount : 0
        let (wasImporting, revision) = inspect { ($0.isImporting, $0.revision) }
        let result = keyspace.apply(command, at: header.time, by: header.login)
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
        if case .success(let response) = result { counters.count(command, response) }
        if let limit = service.settings.quotaBytes, inspect({ $0.byteCount }) > limit {
            quota.noteExcess(after: header.kind, alarms: keyspace.alarms)
        }
        if header.kind == .expireLeases {
            counters.leasesExpired += UInt64(leaseCount - keyspace.leaseCount)
            leases.didApplyExpiry(of: keyspace, in: replica, service.engine)
        }
        if let waiter = committed.waiter { service.output.complete(waiter, with: result) }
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

    /// Lends the keyspace to `body`, which must not use this machine.
    ///
    /// Calling a method on ``keyspace`` copies it first, which retains each of its tables.
    public func inspect<Value, Failure: Error>(
        _ body: (Keyspace) throws(Failure) -> Value
    ) throws(Failure) -> Value {
        func lend(_ keyspace: inout Keyspace) throws(Failure) -> Value { try body(keyspace) }
        return try lend(&keyspace)
    }

    public func reserveSpace(for payload: ByteSlice, in replica: Replica) -> Refusal? {
        // The rest of the disk reserve is for small keyspaces, deletions and cleaning.
        if service.plane.monitor.isMajorityOutOfSpace(in: replica), keyspace.valueLayout != nil,
            KeyspaceCommand.mayGrow(payload)
        {
            return .storageFull
        }
        return account?.admit(payload) == false ? .memoryFull : nil
    }

    public func snapshot() -> any MachineSnapshot { keyspace }

    public func restore(from snapshot: any MachineSnapshot, in replica: Replica) -> Bool {
        guard let restored = snapshot as? Keyspace else { return false }
        keyspace = restored
        watches.reset(to: restored)
        hasChanges = true
        clock = ClockRecorder()
        account?.measureAccess(of: restored)
        account?.view?.reset()
        return true
    }

    /// A leader with leases is never idle, because they expire by its clock.
    public func isIdle(in replica: Replica) -> Bool {
        !keyspace.isCompacting && !hasChanges && !watches.hasBacklog && !quota.isExceeded
            && !(replica.isLeader && keyspace.nextExpiry != nil) && account?.isSettled != false
            && watches.retained.isEmpty && clock.isIdle
    }

    public func didOpen(_ replica: Replica) {
        service.register(self, for: replica)
        account = service.openAccount(of: replica.id, keyspace)
    }

    public func willClose(_ replica: Replica, failingWith refusal: Refusal) {
        account.take()?.close()
        service.register(nil, for: replica)
    }

    public func willStep(_ replica: Replica) {
        if leases.hasBacklog { leases.proposeExpiry(of: keyspace, in: replica, service.engine) }
    }

    public func didStep(_ replica: Replica) {
        account?.didStep(keyspace, in: replica)
        if replica.raft.snapshot.index != trimmedIndex {
            trimmedIndex = replica.raft.snapshot.index
            service.logs?.trimLog(
                of: replica,
                keyspaceBytes: keyspace.byteCount,
                keyspaceCount: service.count
            )
        }
        guard hasChanges || watches.hasBacklog else { return }
        hasChanges = false
        collectWatchEvents()
        if watches.hasBacklog { service.engine.replicas.touch(replica) }
    }

    public func tick(_ replica: Replica) {
        let engine = service.engine
        leases.tick(keyspace, in: replica, engine, logEvery: service.settings.advanceTimeTicks)
        let retryTicks = engine.context.settings.requestTimeoutTicks
        if quota.isAlarmDue(keyspace.alarms, at: engine.context.tick, retryTicks: retryTicks) {
            let member = engine.context.node.number
            let alarm = AlarmRequest(action: .activate, memberID: member, alarm: .noSpace)
            engine.proposals.propose(.alarm, body: alarm.encoded, in: replica)
        }
        if keyspace.isCompacting { keyspace.sweep(limit: Self.changesSweptPerTick) }
        if engine.context.tick >= retainedUntil { watches.retained = RetainedChanges() }
        clock.tick(recorded: inspect { $0.timeline.clock }, in: replica, service)
        account?.tick(keyspace)
    }

    /// Every replica records the age of revisions, so that a new leader continues where the last one was.
    func expireHistory(_ policy: HistoryPolicy, in replica: Replica) {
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

    /// Only a keyspace on a subset of the members has watches that change their replica.
    private func retainChanges(compactedBy body: ByteSlice, in replica: Replica) {
        guard replica.placement.replicas != nil,
            let request = try? CompactionRequest(decoding: body)
        else { return }
        let context = service.engine.context
        watches.retained.extend(through: Revision(request.revision), of: keyspace)
        retainedUntil = context.tick + context.settings.requestTimeoutTicks
    }

    private func collectWatchEvents() {
        watches.collect(from: keyspace, into: &service.output.watchDeliveries)
    }
}

extension Keyspace: MachineSnapshot {}

extension KeyspaceCommand {
    fileprivate var mayReplaceHistory: Bool {
        switch self {
        case .replaceKeyspace(let request), .mirrorImport(let request):
            request.step != nil || request.revisionFloor != nil
        default: false
        }
    }
}
