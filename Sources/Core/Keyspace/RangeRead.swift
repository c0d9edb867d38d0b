public import MartletModel

extension Keyspace {
    /// Serves a range with all of etcd's options, at the latest revision or an older one.
    public func range(_ request: RangeRequest) throws(KeyspaceError) -> RangeResponse {
        try Self.check(request)
        return try range(request, seeing: revision)
    }

    /// Serves a range, or returns nil if that visits more than `stepsMax` keys, including
    /// tombstones.
    public func range(
        _ request: RangeRequest,
        stepsMax: Int
    ) throws(KeyspaceError) -> RangeResponse? {
        try Self.check(request)
        var budget = StepBudget(stepsMax)
        let response = try range(request, seeing: revision, &budget)
        return budget.isExceeded ? nil : response
    }

    /// Serves a range in the middle of a transaction that has written up to `visible`.
    func range(
        _ request: RangeRequest,
        seeing visible: Revision
    ) throws(KeyspaceError) -> RangeResponse {
        var budget = StepBudget.unlimited
        return try range(request, seeing: visible, &budget)
    }

    /// The revision that a request reads at.
    func revisionToRead(
        by request: RangeRequest,
        seeing visible: Revision
    ) throws(KeyspaceError) -> Revision {
        guard request.revision <= visible.number else { throw .futureRevision }
        let revision = request.revision <= 0 ? visible : Revision(request.revision)
        guard revision >= compactRevision else { throw .compacted }
        return revision
    }

    private func range(
        _ request: RangeRequest,
        seeing visible: Revision,
        _ budget: inout StepBudget
    ) throws(KeyspaceError) -> RangeResponse {
        let revision = try revisionToRead(by: request, seeing: visible)
        var response = RangeResponse(header: ResponseHeader(revision: visible.number))
        guard !request.rangeEnd.isEmpty else {
            try read(request, at: revision, into: &response)
            return response
        }
        guard !request.countOnly else {
            let range = KeyRange(key: request.key, rangeEnd: request.rangeEnd)
            response.count = count(range, at: revision, seeing: visible, &budget)
            return response
        }
        let selected = try select(request, at: revision, seeing: visible, &budget)
        guard !budget.isExceeded else { return response }
        response.count = selected.count
        response.more = selected.more
        response.kvs.reserveCapacity(selected.versions.count)
        for version in selected.versions {
            response.kvs.append(try history.keyValue(of: version, keysOnly: request.keysOnly))
        }
        return response
    }

    /// Returns the filtered, sorted and limited versions; empty for a count-only request.
    func select(
        _ request: RangeRequest,
        at revision: Revision,
        seeing visible: Revision,
        _ budget: inout StepBudget
    ) throws(KeyspaceError) -> (versions: [KeyVersion], count: Int64, more: Bool) {
        var versions: [KeyVersion] = []
        guard !request.countOnly else { return (versions, 0, false) }
        let count = collect(
            KeyRange(key: request.key, rangeEnd: request.rangeEnd),
            at: revision,
            seeing: visible,
            limit: fetchLimit(of: request),
            &budget,
            into: &versions
        )
        if request.isFiltered { versions.removeAll { !request.admits($0) } }
        try request.sort(&versions, of: history)
        guard request.limit > 0, Int64(versions.count) > request.limit else {
            return (versions, count, false)
        }
        versions.removeSubrange(Int(request.limit)...)
        return (versions, count, true)
    }

    /// Reads one key: the most frequent request of all, for which no list is needed.
    private func read(
        _ request: RangeRequest,
        at revision: Revision,
        into response: inout RangeResponse
    ) throws(KeyspaceError) {
        guard let version = history.version(of: request.key, at: revision), !version.isTombstone
        else { return }
        response.count = 1
        guard !request.countOnly, request.admits(version) else { return }
        response.kvs = [try history.keyValue(of: version, keysOnly: request.keysOnly)]
    }

    /// How many keys to fetch: one more than asked for, to know whether there are more.
    ///
    /// As in etcd, a sort target without an order sorts only what the limit lets through.
    private func fetchLimit(of request: RangeRequest) -> Int {
        guard request.limit > 0, request.limit < Int.max, request.sortOrder == .none,
            !request.isFiltered
        else { return .max }
        return Int(request.limit) + 1
    }

    func count(
        _ range: KeyRange,
        at revision: Revision,
        seeing visible: Revision,
        _ budget: inout StepBudget
    ) -> Int64 {
        guard revision < visible else { return Int64(history.newest.liveCount(in: range)) }
        var count: Int64 = 0
        visit(range, at: revision, seeing: visible, &budget) { _ in
            count += 1
            return true
        }
        return count
    }

    /// Fetches up to `limit` versions and counts all there are.
    private func collect(
        _ range: KeyRange,
        at revision: Revision,
        seeing visible: Revision,
        limit: Int,
        _ budget: inout StepBudget,
        into versions: inout [KeyVersion]
    ) -> Int64 {
        var count: Int64 = 0
        let isLatest = revision >= visible
        if isLatest {
            count = Int64(history.newest.liveCount(in: range))
            guard budget.allows(min(limit, Int(count))) else { return count }
            versions.reserveCapacity(min(limit, Int(count), KeyspaceLimits.versionsReservedMax))
        }
        visit(range, at: revision, seeing: visible, &budget) { version in
            if versions.count < limit { versions.append(version) }
            if isLatest { return versions.count < limit }
            count += 1
            return true
        }
        return count
    }

    /// Visits what a reader at `revision` sees of the range, in order of the keys, until `body`
    /// returns false or the budget is exceeded.
    func visit(
        _ range: KeyRange,
        at revision: Revision,
        seeing visible: Revision,
        _ budget: inout StepBudget,
        _ body: (KeyVersion) -> Bool
    ) {
        guard revision < visible else {
            history.newest.visit(range) { newest in
                guard budget.spend() else { return false }
                return newest.isTombstone || body(newest)
            }
            return
        }
        history.newest.visit(range) { newest in
            guard budget.spend() else { return false }
            guard let version = history.version(newest, at: revision), !version.isTombstone else {
                return true
            }
            return body(version)
        }
    }
}

extension RangeRequest {
    /// Whether keys are left out by revision.
    ///
    /// Zero means no bound; a negative one is a bound.
    public var isFiltered: Bool {
        minModRevision != 0 || maxModRevision != 0 || minCreateRevision != 0
            || maxCreateRevision != 0
    }

    func admits(_ version: KeyVersion) -> Bool {
        let mod = version.position.revision.number
        let create = version.createRevision.number
        return (maxModRevision == 0 || mod <= maxModRevision)
            && (minModRevision == 0 || mod >= minModRevision)
            && (maxCreateRevision == 0 || create <= maxCreateRevision)
            && (minCreateRevision == 0 || create >= minCreateRevision)
    }

    /// Stably sorts versions that are in key order; the default direction is ascending.
    func sort(_ versions: inout [KeyVersion], of history: KeyHistory) throws(KeyspaceError) {
        let isDescending = sortOrder == .descend
        switch sortTarget {
        case .key:
            if isDescending { versions.reverse() }
        case .version: sort(&versions, isDescending) { $0.version }
        case .create: sort(&versions, isDescending) { $0.createRevision.number }
        case .mod: sort(&versions, isDescending) { $0.position.revision.number }
        case .value: try ValueOrder(history: history).sort(&versions, isDescending: isDescending)
        case .unrecognized: break
        }
    }

    private func sort(
        _ versions: inout [KeyVersion],
        _ isDescending: Bool,
        by number: (KeyVersion) -> Int64
    ) {
        versions.sort {
            let (left, right) = (number($0), number($1))
            if left == right { return $0.key < $1.key }
            return isDescending ? left > right : left < right
        }
    }
}
