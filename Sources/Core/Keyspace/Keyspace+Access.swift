public import MartletModel

/// Enforces etcd's authorization rules; denials throw `KeyspaceError.access`.
///
/// Commands are checked when applied, so all replicas agree. Reads are checked against the state
/// that they read.
extension Keyspace {
    /// Returns the login's permissions, which are unlimited while authentication is disabled.
    public func permit(for login: Login) throws(KeyspaceError) -> Permit {
        try Self.check { () throws(AccessRefusal) in try access.permit(for: login) }
    }

    /// Requires the `root` role if authentication is enabled.
    public func authorizeAll(by login: Login) throws(KeyspaceError) {
        let permit = try permit(for: login)
        try Self.check { () throws(AccessRefusal) in try permit.checkAll() }
    }

    public func authorize(_ request: RangeRequest, by login: Login) throws(KeyspaceError) {
        let permit = try permit(for: login)
        try Self.check { () throws(AccessRefusal) in
            try permit.checkRead(request.key, request.rangeEnd)
        }
    }

    /// Requires permission for every compare and for both branches.
    public func authorize(_ request: TxnRequest, by login: Login) throws(KeyspaceError) {
        try authorize(.txn(request), by: login)
    }

    /// Requires read permission for each event, since it may have been revoked after the watch
    /// began.
    public func authorize(_ events: [Event], by login: Login) throws(KeyspaceError) {
        let permit = try permit(for: login)
        guard !permit.isUnlimited else { return }
        try Self.check { () throws(AccessRefusal) in
            for event in events { try permit.checkRead(event.kv?.key ?? .empty) }
        }
    }

    /// Requires read permission for every key of the lease.
    public func authorizeKeys(of lease: LeaseID, by login: Login) throws(KeyspaceError) {
        let permit = try permit(for: login)
        try Self.check { () throws(AccessRefusal) in
            try permit.checkRead(allOf: leaseTable.nextKey(of: lease))
        }
    }

    /// Rejects a renewal unless the login may write every key of the lease (etcd's `checkLeaseRenew`).
    public func authorizeRenewal(of lease: LeaseID, by login: Login) throws(KeyspaceError) {
        let permit = try permit(for: login)
        try Self.check { () throws(AccessRefusal) in
            try permit.checkWrite(allOf: leaseTable.nextKey(of: lease))
        }
    }

    /// Rejects a lease listing unless the login may read every leased key (etcd's `checkLeaseLeases`).
    public func authorizeLeaseList(by login: Login) throws(KeyspaceError) {
        let permit = try permit(for: login)
        guard !permit.isUnlimited else { return }
        try Self.check { () throws(AccessRefusal) in
            for lease in leases { try permit.checkRead(allOf: leaseTable.nextKey(of: lease)) }
        }
    }

    /// Applies the rules for a user's transaction to a permit that comes from elsewhere.
    public func authorize(_ request: TxnRequest, with permit: Permit) throws(KeyspaceError) {
        var rights = RequestRights(permit, leaseTable)
        try Self.check { () throws(AccessRefusal) in try rights.check(request) }
    }

    /// Requires such a permit to cover every key of the lease.
    public func authorize(
        _ lease: LeaseID,
        with permit: Permit,
        isWrite: Bool
    ) throws(KeyspaceError) {
        let keys = leaseTable.nextKey(of: lease)
        try Self.check { () throws(AccessRefusal) in
            if isWrite {
                try permit.checkWrite(allOf: keys)
            } else {
                try permit.checkRead(allOf: keys)
            }
        }
    }

    func authorizeLeases(
        of command: KeyspaceCommand,
        within prefixes: [ByteSlice]
    ) throws(KeyspaceError) {
        let permit = Permit(readable: [], writable: prefixes)
        for lease in command.namedLeases { try authorize(lease, with: permit, isWrite: true) }
    }

    /// The server proposes some commands itself.
    ///
    /// Renewals are authorized before they are proposed: existing logs hold anonymous renewals, which
    /// must replay with the same result.
    func authorize(_ command: KeyspaceCommand, by login: Login) throws(KeyspaceError) {
        switch command {
        case .expireLeases, .expireHistory, .advanceTime, .useValueFiles, .alarm, .leaseKeepAlive,
            .writeRows:
            return
        // A keyspace with users rejects every import, but answers the repeated end of its own.
        // A replacement is authorized before it is proposed.
        case .importKeyspace, .restoreKeyspace, .replaceKeyspace: return
        // Its plan checks the keys that it writes.
        case .revert: return
        case .put, .deleteRange, .txn, .compact, .leaseGrant, .leaseRevoke, .changeAccess,
            .mirrorTxn, .mirrorImport:
            break
        }
        let permit = try permit(for: login)
        guard !permit.isUnlimited else { return }
        var rights = RequestRights(permit, leaseTable)
        try Self.check { () throws(AccessRefusal) in
            switch command {
            case .put(let request): try rights.check(request)
            case .deleteRange(let request): try rights.check(request)
            case .txn(let request): try rights.check(request)
            case .leaseRevoke(let request): try rights.check(LeaseID(request.id))
            case .compact, .changeAccess, .mirrorTxn, .mirrorImport: try permit.checkAll()
            case .leaseGrant, .expireLeases, .expireHistory, .advanceTime, .useValueFiles, .alarm,
                .leaseKeepAlive, .importKeyspace, .restoreKeyspace, .replaceKeyspace, .writeRows,
                .revert:
                return
            }
        }
    }

    mutating func changeAccess(_ change: AccessChange) throws(KeyspaceError) -> ResponseHeader {
        try Self.check { () throws(AccessRefusal) in try access.apply(change) }
        return header
    }

    /// Takes the next record of a snapshot's users and roles.
    public mutating func restore(_ record: AccessRecord) throws(KeyspaceError) {
        do throws(AccessRefusal) {
            try access.restore(record)
        } catch {
            throw .malformedSnapshot
        }
    }

    private static func check<Value>(
        _ body: () throws(AccessRefusal) -> Value
    ) throws(KeyspaceError) -> Value {
        do throws(AccessRefusal) {
            return try body()
        } catch {
            throw .access(error)
        }
    }
}
