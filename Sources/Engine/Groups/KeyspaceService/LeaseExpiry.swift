internal import MartletKeyspace
internal import MartletModel
internal import MartletRaftCore
internal import MartletStorage

/// A leader's duty to expire a keyspace's leases, one batch at a time.
struct LeaseExpiry {
    private enum State: Equatable {
        case idle

        /// One batch is in flight; a second would name the same leases.
        case proposed(sequence: UInt64, in: Term)

        /// The last batch left overdue leases behind.
        case backlog
    }

    /// The leases in one batch, so that an entry stays small.
    static let leasesPerBatchMax = 1_000

    /// The keys in one batch, which is applied at once.
    ///
    /// A single lease may have more.
    static let keysPerBatchMax = 2_000

    private var state = State.idle
    private var checkpoints = TimeCheckpoints()

    var hasBacklog: Bool { state == .backlog }

    /// When the next expiry or checkpoint is due; nil if this replica has neither to do.
    func deadline(
        _ keyspace: borrowing Keyspace,
        in replica: Replica,
        _ service: KeyspaceService
    ) -> Instant? {
        guard replica.isLeader, let expiry = keyspace.nextExpiry else { return nil }
        let now = service.engine.context.now
        guard service.letsLeasesSleep else { return now }
        guard Self.isResponsible(keyspace, replica) else { return nil }
        let next = min(expiry, checkpoints.deadline(after: keyspace.time, in: replica, service))
        // The timestamp is rounded down by up to a millisecond.
        let milliseconds = next.number - replica.timestamp(at: now).number - 1
        return now + UInt64(max(0, milliseconds)) * 1_000_000
    }

    mutating func tick(
        _ keyspace: borrowing Keyspace,
        in replica: Replica,
        _ service: KeyspaceService
    ) {
        let engine = service.engine
        guard Self.isResponsible(keyspace, replica), let next = keyspace.nextExpiry else {
            return resetCheckpoints()
        }
        if next <= replica.timestamp(at: engine.context.now) {
            if !isInFlight(replica, engine) { proposeExpiry(of: keyspace, in: replica, engine) }
        } else {
            checkpoints.tick(after: keyspace.time, in: replica, service)
        }
    }

    mutating func resetCheckpoints() { checkpoints = TimeCheckpoints() }

    mutating func proposeExpiry(
        of keyspace: borrowing Keyspace,
        in replica: Replica,
        _ engine: ReplicationEngine
    ) {
        state = .idle
        guard Self.isResponsible(keyspace, replica) else { return }
        let expired = keyspace.expiredLeases(
            at: replica.timestamp(at: engine.context.now),
            limit: Self.leasesPerBatchMax,
            keysMax: Self.keysPerBatchMax
        )
        guard !expired.isEmpty else { return }
        let body = LeaseListCodec.encode(expired)
        // An overloaded leader rejects the proposal; the next tick retries.
        guard let sequence = engine.proposals.propose(.expireLeases, body: body, in: replica) else {
            return
        }
        state = .proposed(sequence: sequence, in: replica.raft.term)
    }

    /// Schedules the next batch for the next turn, so that the tick rate does not limit mass expiry.
    mutating func didApplyExpiry(
        of keyspace: borrowing Keyspace,
        in replica: Replica,
        _ engine: ReplicationEngine
    ) {
        state = .idle
        guard Self.isResponsible(keyspace, replica), let next = keyspace.nextExpiry,
            next <= keyspace.time
        else { return }
        state = .backlog
        engine.replicas.touch(replica)
    }

    private static func isResponsible(_ keyspace: borrowing Keyspace, _ replica: Replica) -> Bool {
        guard replica.isLeader else { return false }
        return !keyspace.alarms.isCorrupt
    }

    private func isInFlight(_ replica: Replica, _ engine: ReplicationEngine) -> Bool {
        guard case .proposed(let sequence, let term) = state else { return false }
        return term == replica.raft.term && engine.proposals.isPending(sequence, in: replica)
    }
}
