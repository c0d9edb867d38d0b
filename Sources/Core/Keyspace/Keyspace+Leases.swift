public import MartletModel

/// Implements leases.
///
/// Unlike in etcd, deadlines are replicated in group time and survive leader changes. The leader
/// proposes expiry, and the deadline is checked again on apply, so a keep-alive that commits first
/// wins.
extension Keyspace {
    mutating func grantLease(
        _ request: LeaseGrantRequest
    ) throws(KeyspaceError) -> LeaseGrantResponse {
        let id = LeaseID(request.id)
        // The front generates missing IDs, because applying must be deterministic.
        guard id != .none else { throw .leaseNotFound }
        guard request.ttl <= KeyspaceLimits.leaseTTLSecondsMax else { throw .leaseTTLTooLarge }
        guard !leaseTable.contains(id) else { throw .leaseExists }
        let timeToLive = max(request.ttl, KeyspaceLimits.leaseTTLSecondsMin)
        let deadline = time.adding(seconds: timeToLive)
        leaseTable.add(id, Lease(timeToLive: timeToLive, deadline: deadline))
        return LeaseGrantResponse(header: header, id: request.id, ttl: timeToLive)
    }

    mutating func revokeLease(
        _ request: LeaseRevokeRequest
    ) throws(KeyspaceError) -> LeaseRevokeResponse {
        guard revoke(LeaseID(request.id)) else { throw .leaseNotFound }
        return LeaseRevokeResponse(header: header)
    }

    /// Renews a lease; one that does not exist is answered with a time to live of zero.
    mutating func keepLeaseAlive(_ request: LeaseKeepAliveRequest) -> LeaseKeepAliveResponse {
        let timeToLive = leaseTable.renew(LeaseID(request.id), at: time)
        return LeaseKeepAliveResponse(header: header, id: request.id, ttl: timeToLive ?? 0)
    }

    /// Gives every lease its full TTL from now on.
    mutating func restartLeases() {
        for id in leases { leaseTable.renew(id, at: time) }
    }

    public var leaseCount: Int { leaseTable.leases.count }

    /// Revokes the listed leases that have expired, each in its own revision, unless a CORRUPT
    /// alarm is active.
    mutating func expireLeases(_ leases: [LeaseID]) -> KeyspaceResponse {
        guard !alarms.isCorrupt else { return .none }
        for id in leases {
            guard let lease = leaseTable.lease(id), lease.deadline <= time else { continue }
            _ = revoke(id)
        }
        return .none
    }

    /// Removes a lease and deletes its keys in their order; false if there is no such lease.
    private mutating func revoke(_ id: LeaseID) -> Bool {
        guard let lease = leaseTable.remove(id) else { return false }
        var keys: [ByteSlice] = []
        lease.keys.visit(from: nil, to: nil) { key, _ in
            keys.append(key)
            return true
        }
        var writes = Writes(after: revision, returnsValues: false)
        for key in keys {
            if let version = history.liveVersion(of: key) { delete(version, &writes) }
        }
        finish(writes)
        return true
    }
}

extension Keyspace {
    /// All leases, in the order of their identifiers.
    public var leases: [LeaseID] {
        var leases: [LeaseID] = []
        leaseTable.leases.visit(from: nil, to: nil) { id, _ in
            leases.append(id)
            return true
        }
        return leases
    }

    /// All leases in deadline order, as etcd lists them.
    public var leasesByDeadline: [LeaseID] {
        var leases: [LeaseID] = []
        leases.reserveCapacity(leaseCount)
        leaseTable.expiries.visit(from: nil, to: nil) { expiry, _ in
            leases.append(expiry.id)
            return true
        }
        return leases
    }

    public func keyCount(attachedTo id: LeaseID) -> Int {
        leaseTable.lease(id)?.keys.count ?? 0
    }

    /// Returns a lease's remaining TTL in seconds, or a TTL of −1 if it does not exist.
    public func timeToLive(
        of id: LeaseID,
        at time: GroupTime,
        keys isListingKeys: Bool
    ) -> LeaseTimeToLiveResponse {
        guard let lease = leaseTable.lease(id) else {
            return LeaseTimeToLiveResponse(header: header, id: id.number, ttl: -1)
        }
        var response = LeaseTimeToLiveResponse(
            header: header,
            id: id.number,
            ttl: followsRevisions ? lease.timeToLive : time.wholeSeconds(until: lease.deadline),
            grantedTTL: lease.timeToLive
        )
        if isListingKeys {
            lease.keys.visit(from: nil, to: nil) { key, _ in
                response.keys.append(key)
                return true
            }
        }
        return response
    }

    /// Returns up to `limit` expired leases, earliest first; only the first may exceed the total of
    /// `keysMax` keys.
    public func expiredLeases(at time: GroupTime, limit: Int, keysMax: Int = .max) -> [LeaseID] {
        var expired: [LeaseID] = []
        var keyCount = 0
        leaseTable.expiries.visit(from: nil, to: nil) { expiry, _ in
            guard expiry.deadline <= time, expired.count < limit else { return false }
            keyCount += self.keyCount(attachedTo: expiry.id)
            guard expired.isEmpty || keyCount <= keysMax else { return false }
            expired.append(expiry.id)
            return true
        }
        return expired
    }

    /// When the next lease ends.
    public var nextExpiry: GroupTime? {
        followsRevisions ? nil : leaseTable.expiries.first?.key.deadline
    }
}
