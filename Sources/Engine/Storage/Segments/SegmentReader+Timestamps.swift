public import MartletEnvironment
public import MartletModel
internal import MartletStreams

// Manifests and indexes hold the largest `maxTimestamp` of the batch headers, so they miss batches that
// were stored with that field unset. Lookups therefore also read the places where such batches can match
// if timestamps rise with offsets: blocks without a timestamp, and the block before each candidate.
extension SegmentReader {
    /// Returns the first batch that ends at or after `offset` and has a record at or after `timestamp`.
    public func firstBatch(
        notBefore timestamp: Int64,
        from offset: Offset
    ) throws(StorageError) -> StoredBatch? {
        var skipped: SegmentState?
        for state in manifest.segments where state.endOffset > offset {
            guard try maxTimestamp(of: state) >= timestamp else {
                skipped = state
                continue
            }
            if let skipped, let batch = try firstBatch(in: skipped, timestamp, offset) {
                return batch
            }
            if let batch = try firstBatch(in: state, timestamp, offset) { return batch }
            skipped = nil
        }
        guard let skipped else { return nil }
        return try firstBatch(in: skipped, timestamp, offset)
    }

    /// Returns the first batch with the largest timestamp among those that end at or after `offset`.
    ///
    /// The search runs backwards, because the last segment usually has it.
    public func latestBatch(from offset: Offset) throws(StorageError) -> StoredBatch? {
        var latest: StoredBatch?
        // The last block is always read. After that, only real timestamps can win.
        var threshold = Int64.min
        for state in manifest.segments.reversed()
        where state.endOffset > offset && state.maxTimestamp >= threshold {
            for block in try index(of: state).blocks.reversed()
            where block.maxTimestamp >= threshold {
                for stored in try batches(of: block, in: state).reversed()
                where stored.lastOffset >= offset {
                    let batch = stored.resolvingMaxTimestamp()
                    guard batch.maxTimestamp >= threshold else { continue }
                    latest = batch
                    threshold = max(0, batch.maxTimestamp)
                }
            }
        }
        return latest
    }

    /// The manifest's timestamp for a segment or, if it has none, that of the segment's last block.
    private func maxTimestamp(of state: SegmentState) throws(StorageError) -> Int64 {
        guard state.maxTimestamp < 0, let last = try index(of: state).blocks.last else {
            return state.maxTimestamp
        }
        return try batches(of: last, in: state).map { $0.resolvingMaxTimestamp().maxTimestamp }
            .max() ?? -1
    }

    private func firstBatch(
        in state: SegmentState,
        _ timestamp: Int64,
        _ offset: Offset
    ) throws(StorageError) -> StoredBatch? {
        let index = try self.index(of: state)
        let blocks = index.blocks
        func isCandidate(_ number: Int) -> Bool {
            number == blocks.count || blocks[number].maxTimestamp >= timestamp
                || blocks[number].maxTimestamp < 0
        }
        for number in blocks.indices[index.block(of: offset)...]
        where isCandidate(number) || isCandidate(number + 1) {
            for stored in try batches(of: blocks[number], in: state)
            where stored.lastOffset >= offset {
                let batch = stored.resolvingMaxTimestamp()
                if batch.maxTimestamp >= timestamp { return batch }
            }
        }
        return nil
    }
}
