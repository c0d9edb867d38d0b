internal import Bytes
internal import Keyspace
internal import Model
internal import RaftCore

extension Shard {
    /// Expires overdue leases, and periodically logs the time so that a new leader continues from it.
    func passTickForLeases(_ group: Group) {
        guard let nextExpiry = keyspaceWithLeaseDuty(group)?.keyspace.nextExpiry else { return }
        if nextExpiry <= group.time.stamp(in: group.raft.term, at: now) {
            if !isExpiryInFlight(in: group) { expireLeases(in: group) }
        } else if group.leases.isTimeDue(at: tick, every: settings.advanceTimeTicks) {
            propose(.advanceTime, body: .empty, to: group.id, for: .none)
        }
    }

    /// Proposes one batch of overdue leases for expiry, if this node leads and there are any.
    func expireLeases(in group: Group) {
        group.leases.expiry = .idle
        let expired = keyspaceWithLeaseDuty(group)?.keyspace.expiredLeases(
            at: group.time.stamp(in: group.raft.term, at: now),
            limit: Limits.leasesExpiredPerCommandMax,
            keysMax: Limits.keysExpiredPerCommandMax
        )
        guard let expired, !expired.isEmpty else { return }
        group.leases.expiry = .proposed(sequence: group.proposals.nextSequence, in: group.raft.term)
        let openCount = group.proposals.openCount
        propose(.expireLeases, body: LeaseListCodec.encode(expired), to: group.id, for: .none)
        // An overloaded leader rejects the proposal; the next tick retries.
        if group.proposals.openCount == openCount { group.leases.expiry = .idle }
    }

    /// Schedules the next batch for the next turn, so that the tick rate does not limit mass expiry.
    func expiryApplied(in group: Group) {
        group.leases.expiry = .idle
        guard let machine = keyspaceWithLeaseDuty(group), let next = machine.keyspace.nextExpiry,
            next <= machine.keyspace.time, let place = place(of: group.id)
        else { return }
        group.leases.expiry = .backlog
        touch(place)
    }

    /// The group's keyspace, if this node is the one to expire its leases.
    private func keyspaceWithLeaseDuty(_ group: Group) -> KeyspaceMachine? {
        guard group.isLeader, case .keyspace(let machine) = group.machine,
            !machine.keyspace.alarms.isCorrupt
        else { return nil }
        return machine
    }

    private func isExpiryInFlight(in group: Group) -> Bool {
        guard case .proposed(let sequence, let term) = group.leases.expiry else { return false }
        #if MARTLET_MUTANTS
        if settings.mutant == .expiryIsProposedOnce { return true }
        #endif
        return term == group.raft.term && group.proposals.isOpen(sequence)
    }
}

/// The state of a leader's lease expiry and time logging.
struct LeaseWatch {
    enum Expiry: Equatable {
        case idle

        /// One batch is in flight; a second would name the same leases.
        case proposed(sequence: UInt64, in: Term)

        /// The last batch left overdue leases behind.
        case backlog
    }

    var expiry = Expiry.idle
    private var timeWrittenAt = Tick.zero

    mutating func isTimeDue(at now: Tick, every ticks: Int) -> Bool {
        guard now >= timeWrittenAt + ticks else { return false }
        timeWrittenAt = now
        return true
    }
}
