public import MartletModel

extension Keyspace {
    /// Serves one page of history with bounded work; `now` is in milliseconds since 1970.
    public func read(
        _ request: HistoryRequest,
        by login: Login,
        now: Int64
    ) throws(KeyspaceError) -> HistoryResponse {
        let range = RangeRequest(key: request.key, rangeEnd: request.rangeEnd)
        try Self.check(range)
        try authorize(range, by: login)
        var page = HistoryPage(request, of: self, now: now)
        switch request.query {
        case .versions(let query):
            // A range that ends before its key does not contain it.
            try authorize(RangeRequest(key: request.key), by: login)
            try page.listVersions(query)
        case .deleted: try page.listDeleted()
        case .time(let query): page.findRevision(query)
        case nil: break
        }
        return page.response
    }
}

/// Builds a response from readable revisions only, so that it does not depend on a replica's sweep.
private struct HistoryPage {
    private(set) var response: HistoryResponse
    private let request: HistoryRequest
    private let keyspace: Keyspace
    private let oldest: Revision
    private let now: Int64
    private var stepCount = 0

    /// The bytes that were returned.
    private var byteCount = 0

    init(_ request: HistoryRequest, of keyspace: Keyspace, now: Int64) {
        self.request = request
        self.keyspace = keyspace
        self.now = now
        oldest = max(keyspace.compactRevision, .initial)
        response = HistoryResponse(
            revision: keyspace.revision.number,
            oldestRevision: oldest.number,
            isMirror: keyspace.isMirror
        )
    }

    private var isFull: Bool {
        request.limit > 0 && response.versions.count >= request.limit
            || stepCount >= KeyspaceLimits.historyStepsMax
            || byteCount >= KeyspaceLimits.historyPageBytes
    }

    mutating func findRevision(_ query: TimeQuery) {
        let given = max(0, query.milliseconds)
        let time = query.isAge ? now - min(given, now) : given
        guard time <= now else { return }
        response.dated = keyspace.timeline.revision(at: time, now: now, current: keyspace.revision)
    }

    mutating func listVersions(_ query: VersionsQuery) throws(KeyspaceError) {
        var revision = query.revision > 0 ? Revision(query.revision) : keyspace.revision
        while revision >= oldest,
            let version = keyspace.history.version(of: request.key, at: revision)
        {
            if !version.isTombstone {
                guard !isFull else { return response.nextRevision = revision.number }
                try add(version, followedBy: keyspace.history.successor(of: version))
            }
            revision = Revision(version.position.revision.number - 1)
        }
    }

    mutating func listDeleted() throws(KeyspaceError) {
        try visitKeys { (page, newest) throws(KeyspaceError) in
            let before = newest.position.revision.number - 1
            guard newest.isTombstone, before >= page.oldest.number,
                let last = page.liveVersion(newest, at: before)
            else { return }
            try page.add(last, followedBy: newest)
        }
    }

    /// Visits each key's newest version until the page is full.
    private mutating func visitKeys(
        _ body: (inout HistoryPage, KeyVersion) throws(KeyspaceError) -> Void
    ) throws(KeyspaceError) {
        let keys = keyspace.history.newest
        let range = KeyRange(key: request.key, rangeEnd: request.rangeEnd)
        try keys.tryVisit(range) { (newest) throws(KeyspaceError) in
            guard !isFull else {
                response.nextKey = newest.key
                return false
            }
            stepCount += 1
            try body(&self, newest)
            return true
        }
    }

    private func liveVersion(_ newest: KeyVersion, at revision: Int64) -> KeyVersion? {
        keyspace.history.version(newest, at: Revision(revision)).flatMap { $0.isLive ? $0 : nil }
    }

    private mutating func add(
        _ version: KeyVersion,
        followedBy next: KeyVersion?
    ) throws(KeyspaceError) {
        let pair = try keyspace.history.keyValue(of: version, keysOnly: request.keysOnly)
        var item = PastVersion(kv: pair, time: time(of: version))
        if let next, next.isTombstone {
            item.deletedRevision = next.position.revision.number
            item.deletedTime = time(of: next)
        }
        response.versions.append(item)
        stepCount += KeyspaceLimits.historyStepsPerItem
        byteCount += pair.key.count + pair.value.count
    }

    private func time(of version: KeyVersion) -> Int64 {
        keyspace.timeline.time(of: version.position.revision, now: now) ?? 0
    }
}
