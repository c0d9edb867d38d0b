internal import MartletModel

/// The waiters of one group's proposals, found again by sequence number without hashing.
///
/// Sequences are given in order and answered nearly in order, so a window over an array serves.
struct ProposalTracker {
    private struct Slot {
        var waiter: Waiter
        var deadline: Tick
        var isOpen: Bool
        var durability: Durability
        var whereabouts = Whereabouts.here

        /// Whether it left this shard's hands: then nobody can say that it will not be applied.
        var wasSent: Bool {
            if case .here = whereabouts { false } else { true }
        }
    }

    private enum Whereabouts {
        /// In this shard's hands, and in no log.
        case here

        /// In the log of this term's leader, or on its way there: in none of another term.
        case sent(Term, ByteSlice)

        /// A snapshot may have brought its effect.
        case unknown
    }

    /// A command that no log has, nor will have.
    struct Lost: Equatable {
        var sequence: UInt64
        var payload: ByteSlice
    }

    private var slots: [Slot] = []

    /// The position in `slots` of the oldest sequence that may still be open.
    private var head = 0

    /// The sequence of `slots[head]`.
    private var firstSequence: UInt64

    private(set) var openCount = 0

    /// Of those that are open, how many are to be answered before the disks have them.
    private var openReplicatedCount = 0

    /// Whether a waiter asked for `Durability.replicated` and has no answer yet.
    var hasUnsyncedWaiters: Bool { openReplicatedCount > 0 }

    init(firstSequence: UInt64) { self.firstSequence = firstSequence }

    var nextSequence: UInt64 { firstSequence + UInt64(slots.count - head) }

    /// Gives out the next sequence number.
    mutating func open(
        _ waiter: Waiter,
        deadline: Tick,
        once durability: Durability = .synced
    ) -> UInt64 {
        let sequence = nextSequence
        slots.append(
            Slot(waiter: waiter, deadline: deadline, isOpen: true, durability: durability)
        )
        openCount += 1
        if durability == .replicated { openReplicatedCount += 1 }
        return sequence
    }

    /// Closes a sequence; nil if it is not one of ours or was answered before.
    mutating func close(_ sequence: UInt64) -> Waiter? {
        guard sequence >= firstSequence, sequence < nextSequence else { return nil }
        let index = head + Int(sequence - firstSequence)
        guard slots[index].isOpen else { return nil }
        shut(index)
        let waiter = slots[index].waiter
        dropClosed()
        return waiter
    }

    /// Closes a sequence whose waiter does not wait for the disks; nil if there is none.
    mutating func closeReplicated(_ sequence: UInt64) -> Waiter? {
        guard isOpen(sequence),
            slots[head + Int(sequence - firstSequence)].durability == .replicated
        else { return nil }
        return close(sequence)
    }

    private mutating func shut(_ index: Int) {
        slots[index].isOpen = false
        slots[index].whereabouts = .unknown
        openCount -= 1
        if slots[index].durability == .replicated { openReplicatedCount -= 1 }
    }

    func isOpen(_ sequence: UInt64) -> Bool {
        guard sequence >= firstSequence, sequence < nextSequence else { return false }
        return slots[head + Int(sequence - firstSequence)].isOpen
    }

    /// The last proposal, if it is open and belongs to `waiter`.
    func newest(of waiter: Waiter) -> (sequence: UInt64, deadline: Tick, durability: Durability)? {
        guard let slot = slots.last, slot.isOpen, slot.waiter == waiter else { return nil }
        return (nextSequence - 1, slot.deadline, slot.durability)
    }

    /// The sequence of the latest open proposal of `waiter`; the search is linear.
    func sequence(of waiter: Waiter) -> UInt64? {
        slots[head...].lastIndex { $0.isOpen && $0.waiter == waiter }
            .map { firstSequence + UInt64($0 - head) }
    }

    /// Until when somebody waits for the outcome; nil if nobody does.
    func deadline(of sequence: UInt64) -> Tick? {
        isOpen(sequence) ? slots[head + Int(sequence - firstSequence)].deadline : nil
    }

    /// It is in the log of the term's leader, or on its way there.
    mutating func noteSent(_ sequence: UInt64, in term: Term, _ payload: ByteSlice) {
        guard sequence >= firstSequence, sequence < nextSequence else { return }
        slots[head + Int(sequence - firstSequence)].whereabouts = .sent(term, payload)
    }

    /// A snapshot takes the place of entries, and nobody tells which commands were among them.
    mutating func noteSnapshot() {
        for index in slots[head...].indices {
            if case .sent = slots[index].whereabouts { slots[index].whereabouts = .unknown }
        }
    }

    /// What somebody waits for and was sent to leaders of earlier terms only.
    ///
    /// Once an entry of `term` is applied, none of these will be: in a log terms never fall.
    func lost(before term: Term) -> [Lost] {
        slots[head...].enumerated().compactMap { offset, slot in
            guard slot.isOpen, slot.waiter != .none,
                case .sent(let sent, let payload) = slot.whereabouts, sent < term
            else { return nil }
            return Lost(sequence: firstSequence + UInt64(offset), payload: payload)
        }
    }

    /// Closes those whose deadline has passed.
    ///
    /// Deadlines rise with the sequence, but for what came back from a leader that is none: that may have to
    /// wait for the one before it.
    mutating func expire(at now: Tick, _ body: (_ waiter: Waiter, _ wasSent: Bool) -> Void) {
        while head < slots.count, !slots[head].isOpen || slots[head].deadline <= now {
            if slots[head].isOpen {
                body(slots[head].waiter, slots[head].wasSent)
                shut(head)
            }
            head += 1
            firstSequence += 1
        }
        compact()
    }

    private mutating func dropClosed() {
        while head < slots.count, !slots[head].isOpen {
            head += 1
            firstSequence += 1
        }
        compact()
    }

    /// Amortized: moves what is left only once as much was dropped.
    private mutating func compact() {
        guard head > 1024, head * 2 >= slots.count else { return }
        slots.removeFirst(head)
        head = 0
    }
}
