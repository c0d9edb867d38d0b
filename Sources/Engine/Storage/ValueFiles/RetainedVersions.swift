internal import MartletKeyspace

/// The versions of one history that no compaction has removed, in position order.
struct RetainedVersions: Sequence, IteratorProtocol {
    private let keyspace: Keyspace
    private var cursor: ChangePosition?
    private var end: ChangePosition?
    private var filter: PositionSet.Iterator?
    private var page: ArraySlice<IndexRecord> = []

    init(of keyspace: Keyspace, from start: ChangePosition) {
        self.keyspace = keyspace
        cursor = start
    }

    init(of keyspace: Keyspace, among positions: PositionSet) {
        self.init(of: keyspace, from: positions.bounds.lowerBound)
        end = positions.bounds.upperBound
        filter = positions.makeIterator()
    }

    mutating func next() -> IndexRecord? {
        while true {
            while let version = page.popFirst() {
                if filter?.seek(to: version.record.position) ?? true { return version }
            }
            guard let start = cursor else { return nil }
            let found = keyspace.indexRecords(
                from: start,
                to: end,
                limit: ValueFileLimits.recordsPerPage
            )
            (page, cursor) = (found.records[...], found.next)
        }
    }

    /// Whether there are any, with at least this size in total.
    func reaches(_ byteCount: Int) -> Bool {
        var total = 0
        return contains {
            total += $0.versionBytes
            return total >= byteCount
        }
    }
}
