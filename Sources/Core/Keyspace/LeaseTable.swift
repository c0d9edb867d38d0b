internal import MartletModel

/// All leases, by identifier and by deadline.
struct LeaseTable: Sendable {
    private(set) var leases = OrderedTree<LeaseID, Lease>()
    private(set) var expiries = OrderedTree<LeaseExpiry, Membership>()

    private(set) var byteCount = 0

    func lease(_ id: LeaseID) -> Lease? { leases.value(of: id) }

    func contains(_ id: LeaseID) -> Bool { leases.contains(id) }

    mutating func add(_ id: LeaseID, _ lease: Lease) {
        precondition(id != .none, "lease ID zero is reserved")
        leases.set(id, to: lease)
        expiries.set(LeaseExpiry(deadline: lease.deadline, id: id), to: Membership())
        byteCount += KeyspaceLimits.leaseOverheadBytes
    }

    /// Changes a lease's TTL, or adds a lease whose clock has not started.
    mutating func set(_ id: LeaseID, timeToLive: Int64) {
        guard contains(id) else { return add(id, Lease(timeToLive: timeToLive, deadline: .zero)) }
        leases.modify(id) { $0.timeToLive = timeToLive }
    }

    mutating func remove(_ id: LeaseID) -> Lease? {
        guard let lease = leases.remove(id) else { return nil }
        expiries.remove(LeaseExpiry(deadline: lease.deadline, id: id))
        byteCount -= KeyspaceLimits.leaseOverheadBytes
        return lease
    }

    /// Gives a lease its full TTL from `time` on, and returns that TTL; nil if there is no such lease.
    @discardableResult
    mutating func renew(_ id: LeaseID, at time: GroupTime) -> Int64? {
        var renewal: (timeToLive: Int64, old: GroupTime, new: GroupTime)?
        leases.modify(id) { lease in
            let deadline = time.adding(seconds: lease.timeToLive)
            renewal = (lease.timeToLive, lease.deadline, deadline)
            lease.deadline = deadline
        }
        guard let renewal else { return nil }
        expiries.remove(LeaseExpiry(deadline: renewal.old, id: id))
        expiries.set(LeaseExpiry(deadline: renewal.new, id: id), to: Membership())
        return renewal.timeToLive
    }

    /// Attaches a key; its bytes are copied, for a key may keep its lease through many requests.
    mutating func attach(_ key: ByteSlice, to id: LeaseID) {
        guard id != .none else { return }
        leases.modify(id) { $0.keys.set(key.compacted, to: Membership()) }
    }

    mutating func detach(_ key: ByteSlice, from id: LeaseID) {
        guard id != .none else { return }
        leases.modify(id) { $0.keys.remove(key) }
    }
}
