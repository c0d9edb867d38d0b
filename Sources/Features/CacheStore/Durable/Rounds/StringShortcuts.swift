internal import MartletFormats
internal import MartletKeyspace
internal import MartletModel

/// Executes `GET`, `MGET` and a plain `SET` directly on the rows, where their keys need no special care.
struct StringShortcuts {
    let keys: DurableKeys

    /// Returns false, having changed no row, if the `Executor` must run the operation.
    func execute(_ operation: Operation, mayStore: Bool, reply: inout RESPWriter) -> Bool {
        switch operation.command {
        case .get:
            guard let key = operation.key else { return false }
            return read(CollectionOfOne(key), reply: &reply)
        case .mget:
            reply.array(operation.keyCount)
            return read(operation.uses.lazy.map { $0.key }, reply: &reply)
        case .set where mayStore && operation.request.count == 3:
            guard let key = operation.key, overwrite(key, with: operation.request[2]) else {
                return false
            }
            reply.ok()
            return true
        default: return false
        }
    }

    private func read(_ names: some Collection<CacheKey>, reply: inout RESPWriter) -> Bool {
        let rows = keys.rows
        var hits = 0
        for key in names {
            let (row, metadataRow) = RowTag.rows(of: key)
            guard key.bytes.count <= CacheKey.bytesMax, !keys.isLocked(row),
                reply.count < Batch.softReplyBytes
            else { return false }
            guard let found = rows[row] else {
                reply.null()
                continue
            }
            if let metadata = rows[metadataRow].map(keys.metadata),
                metadata.type != .string || metadata.isExpired(at: keys.now)
            {
                return false
            }
            reply.bulk(rows.value(of: found))
            hits += 1
        }
        guard rows.failure == nil else { return true }
        keys.ownCounts.hits += hits
        keys.ownCounts.misses += names.count - hits
        return true
    }

    /// It need not look for the former string.
    private func overwrite(_ key: CacheKey, with value: ByteSlice) -> Bool {
        guard key.bytes.count <= CacheKey.bytesMax, value.count <= Store.valueBytesMax else {
            return false
        }
        let (row, metadataRow) = RowTag.rows(of: key)
        guard !keys.isLocked(row), keys.rows[metadataRow] == nil else { return false }
        keys.rows.set(row, to: value)
        return true
    }
}
