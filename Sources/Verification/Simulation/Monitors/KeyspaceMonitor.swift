internal import MartletCheckers
internal import MartletController
internal import MartletEtcdWire
internal import MartletGroups
internal import MartletKeyspace
internal import MartletModel
internal import MartletStorage

/// Compares the replicas of the clients' keyspaces after every turn, and checks their histories at the
/// end of the run.
final class KeyspaceMonitor: SimulationComponent, TurnObserver {
    private struct LeaseKey: Hashable {
        var group: GroupID
        var lease: Int64
    }

    /// The client number under which automatic compactions appear in a history.
    private static let autoCompactionClient = UInt32.max

    let context: SimulationContext
    let all: [ObservedKeyspace]
    private let raft: RaftMonitor
    private let catalog: GroupCatalog
    /// The log index of the last renewal that a leader wrote of each lease.
    private var renewals: [LeaseKey: LogIndex] = [:]

    init(raft: RaftMonitor, catalog: GroupCatalog) {
        context = catalog.context
        self.raft = raft
        self.catalog = catalog
        all = [nil, ObservedKeyspace.secondName].prefix(context.options.keyspaces).map {
            ObservedKeyspace(name: $0)
        }
    }

    /// Learns the group of the second keyspace as soon as any node has applied its creation.
    func turnComputed(_ effects: ShardEffects, on host: ShardHost) {
        for observed in all where observed.group == nil && host.observed.hasNewMetadata {
            guard let name = observed.name, let record = host.shard.metadata?.keyspace(named: name)
            else { continue }
            observed.group = record.group
            catalog.addClientKeyspace(record)
            raft.began(record.group, with: record.founders)
        }
    }

    func turnEnded(_ effects: ShardEffects, on host: ShardHost) throws(Violation) {
        for observed in all {
            guard let group = observed.group, host.owns(group),
                let machine = host.shard.keyspace(group),
                let index = host.shard.status(group)?.appliedIndex,
                host.observed.advance(group, to: index)
            else { continue }
            try observed.record(machine.keyspace, at: now)
            try observed.compare(machine.keyspace, at: index, on: host.node.id)
        }
    }

    /// Inspects the commands that leaders propose by themselves.
    func wrote(_ batch: JournalBatch, on shard: Shard) throws(Violation) {
        for entry in batch.entries {
            guard let observed = all.first(where: { $0.group == entry.group }),
                let status = shard.status(entry.group),
                let header = try? CommandHeader(decoding: entry.payload)
            else { continue }
            let body = CommandHeader.body(of: entry.payload)
            switch header.kind {
            case .expireHistory: try wroteAutoCompaction(body, observed, shard, status)
            case .leaseKeepAlive where status.isLeader:
                guard let request = try? LeaseKeepAliveRequest(decoding: body) else { continue }
                renewals[LeaseKey(group: entry.group, lease: request.id)] = entry.index
            case .expireLeases where status.isLeader: wroteExpiry(body, in: entry.group, status)
            default: continue
            }
        }
    }

    /// Counts an expiry that is proposed while a renewal of the lease is in the log but not applied.
    private func wroteExpiry(_ body: ByteSlice, in group: GroupID, _ status: GroupStatus) {
        var reader = ByteReader(body)
        while let lease: Int64 = try? reader.integer() {
            if renewals[LeaseKey(group: group, lease: lease)] ?? .zero > status.appliedIndex {
                return mark(.renewalMetExpiry)
            }
        }
    }

    /// Adds an automatic compaction to the history as a call without a response, and checks on the
    /// leader that it keeps what the retention setting requires.
    ///
    /// A follower may write the entry first, and it may commit although the leader never writes it.
    private func wroteAutoCompaction(
        _ body: ByteSlice,
        _ observed: ObservedKeyspace,
        _ shard: Shard,
        _ status: GroupStatus
    ) throws(Violation) {
        guard let retention = options.shard.historyRetention,
            let group = observed.group, let current = shard.keyspace(group)?.keyspace.revision,
            let request = try? CompactionRequest(decoding: body)
        else { return }
        observed.history.operations.append(
            Operation(client: Self.autoCompactionClient, request: .compact(request), invoked: now)
        )
        guard status.isLeader else { return }
        mark(.historyExpired)
        let isExpired =
            switch retention {
            case .revisions(let count): request.revision + Int64(count) <= current.number
            case .period(let nanoseconds):
                // The leader's clock may run faster than virtual time.
                observed.history.changes.contains {
                    $0.revision == request.revision
                        && $0.seenAt + nanoseconds * 1_000_000 / options.clockRates.upperBound
                            <= now
                }
            }
        guard isExpired else {
            throw Violation(
                .historyRetention,
                "history is compacted to \(request.revision) of \(current), despite \(retention)"
            )
        }
    }

    /// Checks locks, strict serializability, permissions and leases on the complete histories.
    func checkHistories() throws(Violation) {
        for observed in all {
            try LockChecker(observed.history, guarded: KeyInterval(prefix: "guarded/")).check()
            let findings = try KeyspaceChecker.check(observed.history)
            markCoverage(of: findings, in: observed)
            try checkAccess(observed)
            try checkLeases(observed, ends: findings.leaseEnds)
        }
    }

    private func checkAccess(_ observed: ObservedKeyspace) throws(Violation) {
        if let time = observed.guardedSince {
            mark(.authenticationEnabled)
            let served = observed.history.operations.count {
                $0.caller == .guest && $0.invoked > time && $0.response != nil
            }
            mark(.guestServed, served)
        }
        try AccessChecker(
            observed.history,
            guardedSince: observed.guardedSince,
            guestKeys: options.guestKeys
        ).check()
    }

    private func checkLeases(_ observed: ObservedKeyspace, ends: [LeaseEnd]) throws(Violation) {
        // If clocks can jump, a lease may end at any time.
        let fastest =
            options.has(.clockLeaps) ? 1_000_000_000_000 : options.clockRates.upperBound / 1_000
        let checker = LeaseChecker(observed.history, ends: ends, clockFastestPermille: fastest)
        try checker.check()
        guard let bound = options.leaseLatenessMax else { return }
        // The last trial kills the leader, after every lease has ended.
        let lastEnd = ends.last?.seenAt ?? 0
        let election = raft.elections.last { $0.group == observed.group && $0.time < lastEnd }
        let count = try checker.checkLateness(atMost: bound, stableSince: election?.time ?? 0)
        mark(.leaseEndedOnTime, count)
    }

    private func markCoverage(of findings: KeyspaceChecker.Findings, in observed: ObservedKeyspace)
    {
        mark(.leaseEnded, findings.leaseEnds.count)
        mark(.unansweredWriteApplied, findings.unansweredWrites)
        for (end, next) in zip(findings.leaseEnds, findings.leaseEnds.dropFirst())
        where next.revision == end.revision + 1 && next.seenAt == end.seenAt {
            mark(.leasesEndedTogether)
        }
        for end in findings.leaseEnds
        where end.leases.contains(where: { sawElection($0, before: end.seenAt, in: observed) }) {
            mark(.leaseOutlivedLeader)
        }
    }

    /// Whether a leader was elected between the lease's grant and the given time.
    private func sawElection(
        _ lease: Int64,
        before end: UInt64,
        in observed: ObservedKeyspace
    ) -> Bool {
        let grant = observed.history.operations.first {
            if case .leaseGrant(let request) = $0.request { request.id == lease } else { false }
        }
        guard let granted = grant?.returned else { return false }
        return raft.elections.contains {
            $0.group == observed.group && $0.time > granted && $0.time < end
        }
    }
}
