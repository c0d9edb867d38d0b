public import MartletModel

// A revert undoes the changes to a range between two revisions, in one new revision (docs/design/keyspace.md).
extension Keyspace {
    /// Finds what a revert would do now, and fails as the command would.
    ///
    /// Unless it exceeds `bytesMax`, it reads every value that would return, so that no revert is
    /// proposed that needs a lost value.
    public func plan(
        _ request: RevertRequest,
        by login: Login,
        bytesMax: Int
    ) throws(KeyspaceError) -> RevertResponse {
        let plan = try RevertPlan(request, in: self, by: login)
        if plan.response.cost <= bytesMax {
            for case .put(let old, _) in plan.writes { _ = try history.value(of: old) }
        }
        return plan.response
    }

    /// Plans the revert again, because other writes may have preceded it in the log.
    mutating func revert(
        _ command: RevertCommand,
        by login: Login
    ) throws(KeyspaceError) -> RevertResponse {
        let plan = try RevertPlan(command.request ?? RevertRequest(), in: self, by: login)
        var response = plan.response
        guard !response.isRefused, !plan.writes.isEmpty else { return response }
        guard response.cost <= command.cost else { throw .requestTooLarge }
        var writes = Writes(after: revision, returnsValues: false)
        writes.isCopyingBytes = true
        for write in plan.writes {
            switch write {
            case .put(let old, let lease):
                _ = try put(PutRequest(key: old.key, lease: lease.number), valueOf: old, &writes)
            case .delete(let current): delete(current, &writes)
            }
        }
        finish(writes)
        response.revision = revision.number
        return response
    }
}

/// The writes of a revert, which depend only on readable revisions and so not on a replica's sweep.
private struct RevertPlan {
    enum Write {
        case put(KeyVersion, LeaseID)
        case delete(KeyVersion)
    }

    /// The keys in which mirrors and the cache keep checkpoints and fences, which must not go back.
    private static let reservedPrefixes: [ByteSlice] = [
        "__martlet_mirror/", "__martlet_cache_fence",
    ]

    private(set) var writes: [Write] = []
    private(set) var response = RevertResponse()
    private let request: RevertRequest

    init(_ request: RevertRequest, in keyspace: Keyspace, by login: Login) throws(KeyspaceError) {
        self.request = request
        let range = RangeRequest(key: request.key, rangeEnd: request.rangeEnd)
        try Keyspace.check(range)
        try keyspace.authorize(range, by: login)
        guard !keyspace.isMirror else { throw .readOnly }
        guard request.toRevision >= max(keyspace.compactRevision, .initial).number else {
            throw .compacted
        }
        guard request.toRevision <= request.fromRevision,
            request.fromRevision <= keyspace.revision.number
        else { throw .futureRevision }
        let keys = KeyRange(key: request.key, rangeEnd: request.rangeEnd)
        try keyspace.history.newest.tryVisit(keys) { (newest) throws(KeyspaceError) in
            if newest.position.revision.number > request.toRevision, !Self.isReserved(newest.key) {
                try add(newest, in: keyspace)
            }
            return true
        }
        try authorize(try keyspace.permit(for: login), keyspace.leaseTable)
        if keyspace.alarms.isCorrupt { throw .corrupt }
        if keyspace.alarms.isShortOfSpace, response.cost > 0 { throw .noSpace }
        response.isRefused =
            response.changed != nil && !request.skipsChanged
            || response.leaseEnded != nil && !request.skipsEndedLeases
            || response.leasedCount > 0 && !request.changesLeasedKeys
    }

    private static func isReserved(_ key: ByteSlice) -> Bool {
        reservedPrefixes.contains { key[0..<min(key.count, $0.count)] == $0 }
    }

    private mutating func add(_ newest: KeyVersion, in keyspace: Keyspace) throws(KeyspaceError) {
        let history = keyspace.history
        func live(at revision: Int64) -> KeyVersion? {
            history.version(newest, at: Revision(revision)).flatMap { $0.isLive ? $0 : nil }
        }
        let (old, undone) = (live(at: request.toRevision), live(at: request.fromRevision))
        let current = newest.isLive ? newest : nil
        let hasChanged = newest.position.revision.number > request.fromRevision
        let oldLease = old?.lease ?? .none
        if undone?.lease ?? .none == oldLease, try history.haveSameValue(old, undone) { return }
        let lease = keyspace.leaseTable.contains(oldLease) ? oldLease : .none
        let currentLease = current?.lease ?? .none
        if currentLease == lease, try history.haveSameValue(old, current) { return }
        guard !hasChanged else { return Self.count(newest, in: &response.changed) }
        guard lease == oldLease || request.dropsEndedLeases else {
            return Self.count(newest, in: &response.leaseEnded)
        }
        if lease != .none || currentLease != .none { response.leasedCount += 1 }
        guard let old else {
            writes.append(.delete(newest))
            return Self.count(newest, in: &response.deleted)
        }
        writes.append(.put(old, lease))
        if current == nil {
            Self.count(newest, in: &response.recreated)
        } else {
            Self.count(newest, in: &response.overwritten)
        }
        let valueBytes = old.value.byteCount
        response.cost += Int64(KeyspaceLimits.putCostBytes + old.key.count + valueBytes)
        if history.residency.isEvictable(byteCount: valueBytes) {
            response.fileBytes += Int64(valueBytes)
        }
    }

    private static func count(_ version: KeyVersion, in sample: inout KeySample?) {
        var keys = sample.take() ?? KeySample()
        keys.count += 1
        if keys.first.count < KeyspaceLimits.sampledKeysMax { keys.first.append(version.key) }
        sample = keys
    }

    private func authorize(_ permit: Permit, _ leases: LeaseTable) throws(KeyspaceError) {
        guard !permit.isUnlimited else { return }
        var rights = RequestRights(permit, leases)
        do throws(AccessRefusal) {
            for write in writes {
                switch write {
                case .put(let old, let lease):
                    try rights.check(PutRequest(key: old.key, lease: lease.number))
                case .delete(let current): try permit.checkWrite(current.key)
                }
            }
        } catch {
            throw .access(error)
        }
    }
}
