internal import MartletFormats
public import MartletKeyspace
public import MartletModel

// A backup settles the transactions that its cut has found in progress, because a restore brings the
// partitions back one by one, and each could settle with another that is not restored yet.
extension Keyspace {
    /// The transactions that this partition has committed as their primary; nil if a row is unreadable.
    ///
    /// Other participants may still have them prepared.
    public func committedTransactions() -> [ByteSlice]? {
        try? transactionRecords().filter(\.record.isCommitted).map(\.name)
    }

    /// This partition without transactions in progress: those in `committed` are applied, and others aborted.
    ///
    /// It is nil if a row is unreadable.
    public func settled(committing committed: [ByteSlice]) -> Keyspace? {
        guard let records = try? transactionRecords() else { return nil }
        var result = self
        for (name, record) in records {
            var changes: [RowWrites.Change] = []
            let stagedKey = RowTag.stagedWrites.key(name)
            if !record.isCommitted, committed.contains(name) {
                guard let row = rowTable.row(stagedKey), let staged = try? rowTable.value(of: row),
                    let writes = try? RowCodec.decode(staged, needsRoom: false)
                else { return nil }
                changes = writes.changes
            }
            changes += [(RowTag.transaction.key(name), nil), (stagedKey, nil)]
            let writes = RowWrites(base: result.revision, changes: changes, needsRoom: false)
            guard case .success = result.apply(.writeRows(writes), at: time, returnsValues: false)
            else { return nil }
        }
        return result
    }

    private func transactionRecords() throws -> [(name: ByteSlice, record: StagedTransaction)] {
        let (table, keys) = (rowTable, RowTag.transaction.keys)
        let ranks = table.rank(of: keys.lowerBound)..<table.rank(of: keys.upperBound)
        return try table.rows(at: ranks).map { row in
            let name = row.key.dropping(1)
            var reader = ByteReader(name)
            let id = try LockID(from: &reader)
            return (name, try StagedTransaction(id, decoding: table.value(of: row)))
        }
    }
}
